using System.Globalization;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Settings;

/// <summary>The settings of RedisTimeSeries and RedisBloom: the options of a new series or filter whose command names none.</summary>
/// <remarks>A key stores its options when it is created, so a later change of a setting does not reach it. The defaults are Redis's, and a part of the log's meaning.</remarks>
internal sealed record ModuleSettings
{
    public const double ErrorRateMax = 0.25;
    public const long CapacityMax = 1L << 30;
    public const long ExpansionMax = 32_768;

    private const int ChunkBytesMin = 48;
    private const int ChunkBytesMax = 1 << 20;
    private const int QuotedLengthMax = 100;

    private static readonly string[] DuplicatePolicies = ["block", "first", "last", "min", "max", "sum"];
    private static readonly string[] Encodings = ["compressed", "uncompressed"];

    public static ModuleSettings Default { get; } = new();

    public static IReadOnlyList<ClusterSetting> Rows { get; } =
    [
        .. ((ClusterSetting[])
        [
            ClusterSetting.Number(
                "ts-retention-policy", 0, long.MaxValue, "The `RETENTION` of [a new time series](../time-series.md#defaults-for-new-series), in milliseconds; 0 keeps all samples.",
                static settings => settings.Modules.RetentionMs, static (settings, value) => settings with { Modules = settings.Modules with { RetentionMs = value } }),
            Word("ts-duplicate-policy", DuplicatePolicies, "duplicate policy", "The `DUPLICATE_POLICY` of a new time series.",
                static modules => modules.DuplicatePolicy, static (modules, word) => modules with { DuplicatePolicy = word }),
            Row("ts-compaction-policy", "The compaction rules of a time series that its first sample creates, such as `avg:1h:30d;max:1d:0d`.",
                static modules => modules.CompactionPolicy.Text, ChangeCompactionPolicy),
            ClusterSetting.Number(
                "ts-ignore-max-time-diff", 0, long.MaxValue, "The time of `IGNORE` for a new time series, in milliseconds.",
                static settings => settings.Modules.IgnoredTime, static (settings, value) => settings with { Modules = settings.Modules with { IgnoredTime = value } }),
            Row("ts-ignore-max-val-diff", "The value of `IGNORE` for a new time series.", static modules => FixedTextOf(modules.IgnoredValue), ChangeIgnoredValue),
            ChunkBytesRow(),
            Word("ts-encoding", Encodings, "encoding", "The `ENCODING` of the destinations that `ts-compaction-policy` creates.",
                static modules => Encodings[modules.IsUncompressed ? 1 : 0], static (modules, word) => modules with { IsUncompressed = word == Encodings[1] }),
            Row("bf-error-rate", "The error rate of [a new Bloom filter](../bloom.md#defaults-for-new-filters). A value above 0.25 counts as 0.25.",
                static modules => TextOf(modules.ErrorRate), ChangeErrorRate),
            BloomNumber("bf-initial-size", 1, CapacityMax, "The capacity of a new Bloom filter.",
                static modules => modules.Capacity, static (modules, value) => modules with { Capacity = value }),
            BloomNumber("bf-expansion-factor", 0, ExpansionMax, "The expansion of a new Bloom filter. With 0, no new filter scales.",
                static modules => modules.Expansion, static (modules, value) => modules with { Expansion = value }),
        ]).Select(static row => row with { Level = Since.ModuleDefaults }),
    ];

    /// <summary>0: samples stay.</summary>
    public long RetentionMs { get; private init; }

    /// <summary>In lower case.</summary>
    public string DuplicatePolicy { get; private init; } = "block";

    public CompactionPolicy CompactionPolicy { get; private init; } = CompactionPolicy.None;

    public long IgnoredTime { get; private init; }

    public double IgnoredValue { get; private init; }

    public long ChunkBytes { get; private init; } = 4096;

    /// <summary>As in Redis, only the destinations of the <see cref="CompactionPolicy"/> get this encoding.</summary>
    public bool IsUncompressed { get; private init; }

    public double ErrorRate { get; private init; } = 0.01;

    public long Capacity { get; private init; } = 100;

    public long Expansion { get; private init; } = 2;

    /// <summary>The settings for a write of this cluster level. The lookup is free, so a write that creates a key keeps its price.</summary>
    public static ModuleSettings In(KeyspaceView view, int level)
    {
        using var paused = view.Meter.Pause();
        return level < Since.ModuleDefaults ? Default : ClusterSettings.In(view).Modules;
    }

    /// <param name="name">In lower case.</param>
    public static ClusterSetting? Find(string name) => Rows.FirstOrDefault(row => row.Name == name);

    /// <summary>Rewrites a value as CONFIG GET would show it here, so that two spellings of one value are equal. A wrong value stays as it is.</summary>
    public static string Normalize(ClusterSetting row, string text) => row.Change(ClusterSettings.Default, text).Changed is { } changed ? row.TextOf(changed) : text;

    public static bool IsChunkSize(long bytes) => bytes is >= ChunkBytesMin and <= ChunkBytesMax && bytes % 8 == 0;

    private static ClusterSetting Row(
        string name, string meaning, Func<ModuleSettings, string> textOf, Func<ModuleSettings, string, (ModuleSettings? Changed, string Problem)> change) =>
        new(name, meaning, settings => textOf(settings.Modules), (settings, text) =>
        {
            var (changed, problem) = change(settings.Modules, text);
            return (changed is null ? null : settings with { Modules = changed }, problem);
        });

    private static ClusterSetting Word(
        string name, string[] words, string noun, string meaning, Func<ModuleSettings, string> get, Func<ModuleSettings, string, ModuleSettings> set)
    {
        var row = ClusterSetting.Word(name, words, meaning, settings => get(settings.Modules), (settings, word) => settings with { Modules = set(settings.Modules, word) });
        return row with { Change = (settings, text) => (row.Change(settings, text).Changed, $"Invalid {noun}: {Quote(text)} (one of {string.Join(", ", words)})") };
    }

    private static ClusterSetting BloomNumber(string name, long min, long max, string meaning, Func<ModuleSettings, long> get, Func<ModuleSettings, long, ModuleSettings> set)
    {
        var row = ClusterSetting.Number(name, min, max, meaning, settings => get(settings.Modules), (settings, value) => settings with { Modules = set(settings.Modules, value) });
        return row with { Change = (settings, text) => (row.Change(settings, text).Changed, ProblemOf(text)) };

        string ProblemOf(string text) =>
            CommandNumbers.TryParse(Encoding.Latin1.GetBytes(text), out _) ? $"Value for `{name}` must be in the range [{min}, {max}]" : $"Invalid value for `{name}`";
    }

    private static ClusterSetting ChunkBytesRow()
    {
        var row = ClusterSetting.Number(
            "ts-chunk-size-bytes", ChunkBytesMin, ChunkBytesMax, "The `CHUNK_SIZE` of a new time series.",
            static settings => settings.Modules.ChunkBytes, static (settings, value) => settings with { Modules = settings.Modules with { ChunkBytes = value } });
        return row with
        {
            Change = (settings, text) => row.Change(settings, text) switch
            {
                ({ } changed, _) when !IsChunkSize(changed.Modules.ChunkBytes) => (null, "argument must be a multiple of 8"),
                var result => result,
            },
        };
    }

    private static (ModuleSettings?, string) ChangeCompactionPolicy(ModuleSettings modules, string text)
    {
        var (policy, problem) = CompactionPolicy.Parse(text);
        return policy is null ? (null, $"Invalid compaction policy: {Quote(text)} ({problem})") : (modules with { CompactionPolicy = policy }, "");
    }

    private static (ModuleSettings?, string) ChangeIgnoredValue(ModuleSettings modules, string text) =>
        RespDouble.TryParse(Encoding.Latin1.GetBytes(text), out var value) && value is >= 0 and <= double.MaxValue
            ? (modules with { IgnoredValue = Math.Abs(value) }, "")
            : (null, "Invalid value for `ts-ignore-max-val-diff`. Value must be a finite number that is not negative");

    private static (ModuleSettings?, string) ChangeErrorRate(ModuleSettings modules, string text)
    {
        if (!RespDouble.TryParse(Encoding.Latin1.GetBytes(text), out var rate))
        {
            return (null, "Invalid value for `bf-error-rate`");
        }

        return rate is > 0 and < 1
            ? (modules with { ErrorRate = Math.Min(rate, ErrorRateMax) }, "")
            : (null, "Value for `bf-error-rate` must be in the range (0.000000, 1.000000)");
    }

    private static string Quote(string text) => PrintableText.Of(text[..Math.Min(text.Length, QuotedLengthMax)]);

    private static string TextOf(double value)
    {
        Span<byte> text = stackalloc byte[ShortDouble.BytesMax];
        return Encoding.ASCII.GetString(text[..ShortDouble.Write(value, text)]);
    }

    /// <summary>Redis shows six decimals. The store keeps this text too, so a value that needs more gets them.</summary>
    private static string FixedTextOf(double value)
    {
        var text = value.ToString("F6", CultureInfo.InvariantCulture);
        return double.Parse(text, CultureInfo.InvariantCulture).Equals(value) ? text : TextOf(value);
    }
}
