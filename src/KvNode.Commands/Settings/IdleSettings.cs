using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>Redis's settings of its own memory, files and threads. Applications change some of them when they start, and fail if they cannot. So
/// CONFIG SET checks and keeps them as Redis does, and CONFIG GET returns them. They have no effect.</summary>
internal static class IdleSettings
{
    public static IReadOnlyList<ClusterSetting> Rows { get; } =
    [
        // Every acknowledged write is in the log, whatever these say. The first two and the auto-aof ones decide about the export of a node that stands in for redis-server.
        new("save", "", static settings => Value(settings, "save", ""), static (settings, text) =>
            Schedule(text) is { } schedule ? (Change(settings, "save", schedule), "") : (null, "Invalid save parameters")),
        YesOrNo("appendonly", "yes"),
        YesOrNo("stop-writes-on-bgsave-error", "yes"),
        YesOrNo("rdbcompression", "yes"),
        YesOrNo("rdb-save-incremental-fsync", "yes"),
        YesOrNo("no-appendfsync-on-rewrite", "no"),
        YesOrNo("aof-load-truncated", "yes"),
        YesOrNo("aof-rewrite-incremental-fsync", "yes"),
        YesOrNo("aof-use-rdb-preamble", "yes"),
        Number("auto-aof-rewrite-percentage", 100, 0, int.MaxValue),
        Memory("auto-aof-rewrite-min-size", 64L * 1024 * 1024),

        // The encodings of collections in memory. Each has an old name too.
        Number("hash-max-listpack-entries", 512),
        Memory("hash-max-listpack-value", 64),
        Number("list-max-listpack-size", -2, int.MinValue, int.MaxValue),
        Number("list-compress-depth", 0, 0, int.MaxValue),
        Number("set-max-intset-entries", 512),
        Number("set-max-listpack-entries", 128) with { Level = Since.Redis8Commands },
        Memory("set-max-listpack-value", 64) with { Level = Since.Redis8Commands },
        Number("zset-max-listpack-entries", 128),
        Memory("zset-max-listpack-value", 64),
        Number("hash-max-ziplist-entries", 512, sameAs: "hash-max-listpack-entries"),
        Memory("hash-max-ziplist-value", 64, sameAs: "hash-max-listpack-value"),
        Number("list-max-ziplist-size", -2, int.MinValue, int.MaxValue, sameAs: "list-max-listpack-size"),
        Number("zset-max-ziplist-entries", 128, sameAs: "zset-max-listpack-entries"),
        Memory("zset-max-ziplist-value", 64, sameAs: "zset-max-listpack-value"),
        Memory("stream-node-max-bytes", 4096),
        Number("stream-node-max-entries", 100),
        Memory("hll-sparse-max-bytes", 3000),

        // A script's steps are limited, and not its time.
        Number("busy-reply-threshold", 5000),
        Number("lua-time-limit", 5000, sameAs: "busy-reply-threshold"),
        YesOrNo("activerehashing", "yes"),
        YesOrNo("activedefrag", "no"),
        YesOrNo("lazyfree-lazy-eviction", "no"),
        YesOrNo("lazyfree-lazy-expire", "no"),
        YesOrNo("lazyfree-lazy-server-del", "no"),
        YesOrNo("lazyfree-lazy-user-del", "no"),
        YesOrNo("lazyfree-lazy-user-flush", "no"),
        YesOrNo("dynamic-hz", "yes"),
        Number("hz", 10, 0, int.MaxValue),
        Number("active-expire-effort", 1, 1, 10),
        Number("lfu-log-factor", 10, 0, int.MaxValue),
        Number("lfu-decay-time", 1, 0, int.MaxValue),
        Number("maxmemory-samples", 5, 1, int.MaxValue),
        Number("maxmemory-eviction-tenacity", 10, 0, 100),

        // The stream for plain replicas has its own times. --log-keep decides what a member can catch up with.
        Number("repl-backlog-ttl", 3600),
        Number("repl-timeout", 60, 1, int.MaxValue),
        YesOrNo("repl-diskless-sync", "yes"),
        Number("repl-diskless-sync-delay", 5, 0, int.MaxValue),
        YesOrNo("repl-disable-tcp-nodelay", "no"),
    ];

    private static ClusterSetting Number(string name, long value, long min = 0, long max = long.MaxValue, string? sameAs = null) =>
        ClusterSetting.Number(name, min, max, "", Get(sameAs ?? name, value), Set(sameAs ?? name));

    private static ClusterSetting Memory(string name, long value, long min = 0, string? sameAs = null) =>
        ClusterSetting.Memory(name, min, long.MaxValue, "", Get(sameAs ?? name, value), Set(sameAs ?? name));

    private static ClusterSetting YesOrNo(string name, string value) =>
        ClusterSetting.YesOrNo(name, "", settings => Value(settings, name, value), (settings, text) => Change(settings, name, text));

    private static Func<ClusterSettings, long> Get(string name, long value) =>
        settings => settings.Idle.TryGetValue(name, out var text) ? long.Parse(text, CultureInfo.InvariantCulture) : value;

    private static Func<ClusterSettings, long, ClusterSettings> Set(string name) =>
        (settings, number) => Change(settings, name, number.ToString(CultureInfo.InvariantCulture));

    private static string Value(ClusterSettings settings, string name, string value) => settings.Idle.GetValueOrDefault(name, value);

    private static ClusterSettings Change(ClusterSettings settings, string name, string text) =>
        settings with { Idle = settings.Idle.SetItem(name, text) };

    /// <summary>Pairs of seconds and changes; null if the text is something else.</summary>
    private static string? Schedule(string text)
    {
        string[] numbers = text.Length == 0 ? [] : text.Split(' ');
        var areNumbers = numbers.Select(static (number, at) =>
            int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var value) && (value > 0 || at % 2 == 1));
        return text.Length <= CommandLimits.IdleSettingBytesMax && numbers.Length % 2 == 0 && areNumbers.All(static isNumber => isNumber)
            ? string.Join(' ', numbers) : null;
    }
}
