using KvNode.Commands.Settings;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The modules of a server and the values of their <see cref="ModuleSettings"/>, as far as the server tells them.</summary>
internal sealed class ServerModules
{
    private const int ReasonLengthMax = 100;

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly List<RedisModule> _loaded = [];

    public bool IsKvNode { get; private set; }

    /// <summary>The server has a module, or has told a value.</summary>
    public bool HasAny => _loaded.Count > 0 || _values.Count > 0;

    /// <summary>The cause of the missing values, if there are any.</summary>
    public string Reason { get; private set; } = "CONFIG GET does not have them";

    /// <summary>This cluster.</summary>
    public static ServerModules Of(ClusterSettings settings)
    {
        var own = new ServerModules { IsKvNode = true };
        own._loaded.AddRange(RedisModule.All);
        foreach (var row in ModuleSettings.Rows)
        {
            own._values[row.Name] = row.TextOf(settings);
        }

        return own;
    }

    /// <summary>Asks a server on a connection of its own. A failure only leaves values unknown.</summary>
    /// <param name="isInUse">The server must have a module, even if INFO lists none.</param>
    public static ServerModules Read(ServerAddress address, bool isInUse)
    {
        var modules = new ServerModules();
        try
        {
            using var server = RespClient.Open(address, TransferLimits.ModuleSettingsTimeoutMilliseconds);
            var info = server.Ask("INFO");
            modules.IsKvNode = info.Field("kvnode_version") is not null;
            modules._loaded.AddRange(RedisModule.All.Where(module => info.ToString().Contains($"module:name={module.Name},", StringComparison.Ordinal)));
            foreach (var module in RedisModule.All.Where(module => isInUse || modules.Has(module)))
            {
                modules.ReadValues(server, module);
            }
        }
        catch (Exception e) when (e is not InvariantException)
        {
            modules.NoteFailure(SourceException.TextOf(e));
        }

        return modules;
    }

    public bool Has(RedisModule module) => _loaded.Contains(module);

    /// <returns>Null: it is not known.</returns>
    public string? ValueOf(ClusterSetting row) => _values.GetValueOrDefault(row.Name);

    private void ReadValues(RespClient server, RedisModule module)
    {
        var reply = server.Ask("CONFIG", "GET", module.Prefix + "-*");
        if (reply.IsError)
        {
            NoteFailure($"CONFIG GET: {reply}");
        }
        else if (reply.Items.Length == 0)
        {
            ReadArguments(server, module);
        }

        foreach (var row in module.Rows)
        {
            if (reply.ValueOf(row.Name) is { } text)
            {
                _values[row.Name] = ModuleSettings.Normalize(row, text);
            }
        }
    }

    /// <summary>Before Redis 8, a module has the words of its <c>loadmodule</c>, and the defaults.</summary>
    private void ReadArguments(RespClient server, RedisModule module)
    {
        var entry = Array.Find(server.Ask("MODULE", "LIST").Items, each => each.ValueOf("name") == module.Name);
        if (entry?.Items.Chunk(2).FirstOrDefault(static pair => pair[0].ToString() == "args") is not [_, var list])
        {
            return;
        }

        foreach (var row in module.Rows)
        {
            _values[row.Name] = row.TextOf(ClusterSettings.Default);
        }

        var words = list.Texts().ToArray();
        foreach (var (row, at) in module.FindSettings(words).Where(found => found.ValueAt < words.Length))
        {
            _values[row.Name] = ModuleSettings.Normalize(row, words[at]);
        }
    }

    private void NoteFailure(string text) => Reason = text[..Math.Min(text.Length, ReasonLengthMax)];
}
