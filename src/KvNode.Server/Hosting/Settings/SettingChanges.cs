namespace KvNode.Server.Hosting;

/// <summary>The changes of CONFIG SET and CONFIG REWRITE to the options of a process. A node that restarts within that process keeps them.</summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class SettingChanges
{
    private readonly Dictionary<LiveSetting, string> _texts = [];

    public IEnumerable<LiveSetting> Changed => _texts.Keys;

    /// <summary>Null: no CONFIG REWRITE has changed the file.</summary>
    public WantedSettings? Wanted { get; set; }

    /// <summary>The bytes of <c>maxmemory-clients</c>; null: nobody has changed it.</summary>
    public long? AllClientsBytes { get; set; }

    public void Add(LiveSetting setting, string text) => _texts[setting] = text;

    /// <param name="options">The options with which the process has started.</param>
    public NodeOptions ApplyTo(NodeOptions options) => _texts.Aggregate(options, static (changed, change) => change.Key.Change(changed, change.Value)) with
    {
        Wanted = Wanted ?? options.Wanted,
        AllClientsBytes = AllClientsBytes ?? options.AllClientsBytes,
    };
}
