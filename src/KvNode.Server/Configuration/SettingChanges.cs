using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The changes of CONFIG SET and CONFIG REWRITE to the options of a process. A node that restarts within that process keeps them.</summary>
/// <remarks>One thread at a time changes them, and any thread may call <see cref="Write"/>.</remarks>
internal sealed class SettingChanges
{
    private readonly Dictionary<LiveSetting, string> _texts = [];
    private readonly Lock _lock = new();

    public IEnumerable<LiveSetting> Changed => _texts.Keys;

    /// <summary>Null: no CONFIG REWRITE has changed the file.</summary>
    public RewrittenSettings? Rewritten { get; set; }

    /// <summary>The bytes of <c>maxmemory-clients</c>; null: nobody has changed it.</summary>
    public long? AllClientsBytes { get; set; }

    public static SettingChanges Read(BinaryReader reader)
    {
        var changes = new SettingChanges
        {
            Rewritten = reader.ReadOptional(() => RewrittenSettings.Read(reader)),
            AllClientsBytes = reader.ReadInt64() is >= 0 and var bytes ? bytes : null,
        };
        foreach (var (name, text) in reader.ReadList(() => (reader.ReadString(), reader.ReadString())))
        {
            changes.Add(LiveSetting.Named(name), text);
        }

        return changes;
    }

    public void Write(BinaryWriter writer)
    {
        writer.WriteOptional(Rewritten, rewritten => rewritten.Write(writer));
        writer.Write(AllClientsBytes ?? -1);
        lock (_lock)
        {
            writer.WriteList(_texts, change =>
            {
                writer.Write(change.Key.Name);
                writer.Write(change.Value);
            });
        }
    }

    public void Add(LiveSetting setting, string text)
    {
        lock (_lock)
        {
            _texts[setting] = text;
        }
    }

    /// <param name="options">The options with which the process has started.</param>
    public NodeOptions ApplyTo(NodeOptions options) =>
        _texts.Aggregate(Rewritten?.ApplyTo(options) ?? options, static (changed, change) => change.Key.Change(changed, change.Value)) with
        {
            AllClientsBytes = AllClientsBytes ?? options.AllClientsBytes,
        };
}
