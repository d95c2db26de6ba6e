using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>A server, or all masters of a Redis Cluster, whose keys are read as a client reads them. One thread.</summary>
/// <remarks>Keys and other words have one letter for each byte. Each method throws <see cref="IOException"/> if a server is away.</remarks>
internal sealed class ScannedServer(ServerAddress address, Pipeline pipeline) : IDisposable
{
    // Redis says the first, Upstash the second, and proxies the third.
    private static readonly string[] UnknownErrors = ["ERR unknown", "ERR Command is not available", "ERR unsupported"];

    private readonly List<RespClient> _masters = [];

    // The errors of commands that the server lacks or forbids. They are not sent again.
    private readonly Dictionary<string, Task<ServerReply>> _missing = new(StringComparer.Ordinal);

    // Null: there is one server.
    private RespClient?[]? _owners;
    private string _slots = "";
    private int _database;

    public int Masters => _masters.Count;

    /// <summary>The address stands for several shards, and its INFO counts the changes of only one.</summary>
    public bool IsBalancerPort { get; private set; }

    /// <inheritdoc cref="Pipeline.SentAtMs"/>
    public long AskedAtMs => pipeline.SentAtMs;

    public void Dispose() => _masters.ForEach(static master => master.Dispose());

    public override string ToString() => address.ToString();

    /// <summary>The server has no such command, or this user may not run it for any key.</summary>
    private static bool IsMissing(ServerReply reply) =>
        IsUnknown(reply) || (reply.IsForbidden && reply.Text.AsSpan().IndexOf(" to run "u8) >= 0);

    public static bool IsUnknown(ServerReply reply) =>
        reply.IsError && Array.Exists(UnknownErrors, start => reply.ToString().StartsWith(start, StringComparison.OrdinalIgnoreCase));

    /// <summary>An error without the arguments that it quotes.</summary>
    public static string TextOf(ServerReply error) => error.ToString().Split(", with args")[0];

    public static long NumberOf(ServerReply reply) =>
        long.TryParse(reply.Text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number : throw new KeyRefusedException($"'{reply}' is no number");

    /// <param name="isAlone">A master of a Redis Cluster stands for itself.</param>
    public void Open(bool isAlone = false)
    {
        var named = RespClient.Open(address);
        _masters.Add(named);
        if (isAlone)
        {
            return;
        }

        var info = named.Ask("INFO");
        var isCluster = ClusterNodes.IsMember(info);
        IsBalancerPort = ClusterNodes.IsBalancerPort(info);
        if (isCluster == false || IsBalancerPort)
        {
            return;
        }

        if (ClusterNodes.HasAnchor(info))
        {
            throw new IOException($"{address} is a data port of shards with spread-keys: name a balancer port, which reaches all their keys");
        }

        var slots = named.Ask("CLUSTER", "SLOTS");
        if (slots.Items.Length > 0)
        {
            OpenMasters(slots);
        }
        else if (isCluster == true)
        {
            throw new IOException($"{address} belongs to a Redis Cluster, and CLUSTER SLOTS names no masters: {slots}");
        }
    }

    /// <summary>Another master has one of the slots since <see cref="Open"/>.</summary>
    public bool HaveSlotsMoved() => _owners is not null && OwnersIn(Require(_masters[0], "CLUSTER", "SLOTS")) != _slots;

    /// <summary>The databases that have keys. Database 0 must be selected.</summary>
    public SortedSet<int> FindDatabases() => [.. _masters.SelectMany(master => Named(() => ServerDatabases.WithKeys(master)))];

    /// <summary>The server's own count for the selected database. It is good for a display of progress only.</summary>
    public long EstimateKeys() => _masters.Sum(static master => master.Ask("DBSIZE") is { Type: ':' } size ? NumberOf(size) : 0);

    /// <summary>The sum of a field of INFO over all masters; null: one of them does not say it.</summary>
    public long? Sum(string section, string field) => _masters.Aggregate((long?)0, (sum, master) =>
        long.TryParse(master.Ask("INFO", section).Field(field), CultureInfo.InvariantCulture, out var number) ? sum + number : null);

    /// <returns>False: the server has no such database.</returns>
    public bool TrySelect(int database)
    {
        if (database != _database && !_masters.TrueForAll(master => TrySelect(master, database)))
        {
            return false;
        }

        _database = database;
        return true;
    }

    /// <summary>The keys of the selected database, page by page, without the checkpoints of copies. A key may come twice.</summary>
    public IEnumerable<string[]> Scan()
    {
        foreach (var master in _masters)
        {
            using var pages = ServerDatabases.Scan(master, TransferLimits.ScanPageKeys).GetEnumerator();
            while (Named(pages.MoveNext))
            {
                foreach (var keys in pages.Current.Where(static key => !SyncKeys.IsNote(key.Text)).Select(static key => key.ToString()).Chunk(2 * TransferLimits.ScanPageKeys))
                {
                    yield return keys;
                }
            }
        }
    }

    /// <summary>Runs a command at each master, outside the pipeline.</summary>
    public ServerReply[] AskAll(params string[] words) => [.. _masters.Select(master => master.Ask(words))];

    /// <summary>Runs a command outside the pipeline: at the master of a key, or at any.</summary>
    public ServerReply Ask(string? key, params string[] words) => (key is null ? _masters[0] : OwnerOf(key)).Ask(words);

    /// <summary>Runs a command at the master of a key. The reply may be an error.</summary>
    public async Task<ServerReply> TryAskAsync(string key, params string[] words)
    {
        var asked = _missing.GetValueOrDefault(words[0]) ?? pipeline.AskAsync(OwnerOf(key), words);
        var reply = await asked;
        if (IsMissing(reply))
        {
            _missing[words[0]] = asked;
        }

        return reply;
    }

    /// <exception cref="KeyRefusedException">The reply is an error.</exception>
    public async Task<ServerReply> AskAsync(string key, params string[] words) => Accept(await TryAskAsync(key, words), words[0]);

    /// <inheritdoc cref="AskAsync"/>
    public ServerReply Accept(ServerReply reply, string command) =>
        reply.IsError ? throw new KeyRefusedException($"{address} refuses {command}: {TextOf(reply)}", reply.ToString().Split(' ')[0]) : reply;

    /// <summary>Estimates whether a value is too large for one reply. Without MEMORY USAGE only its length tells.</summary>
    public async Task<bool> IsLargeAsync(string key)
    {
        if (await TryAskAsync(key, "MEMORY", "USAGE", key) is { IsError: false } usage)
        {
            return !usage.IsNull && NumberOf(usage) > TransferLimits.ScanValueBytes;
        }

        var type = (await AskAsync(key, "TYPE", key)).ToString();
        return ValuePages.LengthCommandOf(type) is { } command && await TryAskAsync(key, command, key) is { IsError: false } length
            && NumberOf(length) > (type == "string" ? TransferLimits.ScanValueBytes : TransferLimits.ScanPageElements);
    }

    /// <summary>The times at which fields of a hash expire; -1: never, -2: there is no such field.</summary>
    public async Task<long[]> FieldTimesAsync(string key, string[] fields)
    {
        var times = await TryAskAsync(key, ["HPEXPIRETIME", key, "FIELDS", $"{fields.Length}", .. fields]);
        return IsUnknown(times) ? Array.ConvertAll(fields, static _ => -1L)
            : Accept(times, "HPEXPIRETIME").Items.Length == fields.Length ? Array.ConvertAll(times.Items, NumberOf)
            : Array.ConvertAll(fields, static _ => -2L);
    }

    private static string OwnersIn(ServerReply slots) =>
        string.Join('\n', slots.Items.Select(static range => string.Join(' ', range.Texts().Take(4))).Order(StringComparer.Ordinal));

    private void OpenMasters(ServerReply slots)
    {
        Dispose();
        _masters.Clear();
        _owners = new RespClient?[ClusterSlots.Count];
        foreach (var ranges in slots.Items.GroupBy(range => ClusterNodes.AddressOf(range.Items[2], address)))
        {
            _masters.Add(RespClient.Open(ranges.Key));
            foreach (var range in ranges)
            {
                _owners.AsSpan((int)NumberOf(range.Items[0])..((int)NumberOf(range.Items[1]) + 1)).Fill(_masters[^1]);
            }
        }

        // Each node has its own names for the others, so the same one is asked both times.
        _slots = OwnersIn(Require(_masters[0], "CLUSTER", "SLOTS"));
    }

    private RespClient OwnerOf(string key) => _owners?[ClusterSlots.Of(Encoding.Latin1.GetBytes(key))] ?? _masters[0];

    private bool TrySelect(RespClient master, int database) => ServerDatabases.Select(master, database) is not { } refusal
        || (TargetError.KindOf(refusal.ToString()) == TargetErrorKind.Refusal ? false : throw new IOException($"{address} refuses SELECT: {refusal}"));

    /// <summary>Puts the server's address before an error.</summary>
    private T Named<T>(Func<T> ask)
    {
        try
        {
            return ask();
        }
        catch (IOException e)
        {
            throw new ServerException(address, e);
        }
    }

    private ServerReply Require(RespClient master, params string[] words) =>
        master.Ask(words) is var reply && !reply.IsError ? reply : throw new IOException($"{address} refuses {words[0]}: {reply}");
}

/// <summary>A server does not say something about one key.</summary>
internal sealed class KeyRefusedException(string message, string code = "") : IOException(message)
{
    /// <summary>The first word of the server's error.</summary>
    public string Code { get; } = code;
}
