using System.Text;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The options of TS.CREATE, TS.ALTER and the commands that make a series on the way. Null: the command does not name it.</summary>
/// <remarks>Redis takes the first occurrence of each option wherever it stands, and passes over other words. Clients rely on that: some send options behind the labels.</remarks>
internal struct SeriesSettings
{
    private long? _retention;
    private long? _chunkBytes;
    private bool? _isUncompressed;
    private DuplicatePolicy _policy;
    private (long Time, double Value)? _ignored;
    private byte[]? _labels;

    /// <summary>Empty if the command names none.</summary>
    public readonly ReadOnlySpan<byte> Labels => _labels;

    /// <summary>For a series that <c>ts-compaction-policy</c> creates.</summary>
    public static SeriesSettings OfDestination(ModuleSettings defaults, long retention, byte[] labels) => new()
    {
        _retention = retention,
        _chunkBytes = defaults.ChunkBytes,
        _isUncompressed = defaults.IsUncompressed,
        _policy = PolicyOf(defaults),
        _labels = labels,
    };

    public static DuplicatePolicy PolicyOf(ModuleSettings defaults) => SeriesWords.ParsePolicy(Encoding.ASCII.GetBytes(defaults.DuplicatePolicy));

    /// <returns>The position behind an option; 0: it is absent.</returns>
    public static int Behind(CommandArgs args, int from, ReadOnlySpan<byte> option)
    {
        for (var at = from; at < args.Count; at++)
        {
            if (Ascii.EqualsIgnoreCase(args[at], option))
            {
                return at + 1;
            }
        }

        return 0;
    }

    /// <returns>Empty behind the last argument.</returns>
    public static ReadOnlySpan<byte> Word(CommandArgs args, int at) => at < args.Count ? args[at] : default;

    /// <param name="policy">None if the option is absent.</param>
    public static bool TryParsePolicy(CommandArgs args, int from, ReadOnlySpan<byte> option, RespWriter reply, out DuplicatePolicy policy)
    {
        var at = Behind(args, from, option);
        policy = at == 0 ? DuplicatePolicy.None : SeriesWords.ParsePolicy(Word(args, at));
        return at == 0 || policy != DuplicatePolicy.None
            || reply.Refuse(at == args.Count ? "ERR TSDB: Couldn't parse DUPLICATE_POLICY"u8 : "ERR TSDB: Unknown DUPLICATE_POLICY"u8);
    }

    /// <returns>False after the error has been written.</returns>
    public bool TryParse(CommandArgs args, int from, RespWriter reply) => TryParseLabels(args, from, reply) && TryParseSizes(args, from, reply)
        && TryParseEncoding(args, from, reply) && TryParsePolicy(args, from, "DUPLICATE_POLICY"u8, reply, out _policy) && TryParseIgnore(args, from, reply);

    /// <summary>For a new series: the cluster's settings decide the options that the command does not name.</summary>
    public void Complete(ModuleSettings defaults)
    {
        _retention ??= defaults.RetentionMs;
        _chunkBytes ??= defaults.ChunkBytes;
        _ignored ??= (defaults.IgnoredTime, defaults.IgnoredValue);
        if (_policy == DuplicatePolicy.None)
        {
            _policy = PolicyOf(defaults);
        }
    }

    /// <summary>Makes the series or changes it, and saves it. The options of a new one are complete.</summary>
    public readonly void Apply(ref SeriesValue series)
    {
        var isNew = !series.Exists;
        if (_retention is { } retention && retention != series.Head.Retention)
        {
            if (retention == 0 || retention > series.Head.Retention)
            {
                SeriesWrites.TrimAll(ref series);
            }

            series.Edit().Retention = retention;
            SeriesWrites.Trim(ref series);
        }

        var old = series.Options;
        var (ignoredTime, ignoredValue) = _ignored ?? (old.IgnoredTime, old.IgnoredValue);
        series.SetOptions(new SeriesOptions(ignoredTime, ignoredValue, (int)(_chunkBytes ?? old.ChunkBytes), isNew ? _isUncompressed == true : old.IsUncompressed));
        if (_policy != DuplicatePolicy.None)
        {
            series.Edit().Policy = _policy;
        }

        if (_labels is not null)
        {
            series.SetLabels(_labels);
        }

        if (series.Changes is { } sink)
        {
            using var paused = series.View.Meter.Pause();
            SeriesWords.WriteSettings(sink, isNew ? "TS.CREATE"u8 : "TS.ALTER"u8, series.Key, series.Head, series.Options, series.Labels);
        }

        series.Dispose();
        if (_labels is not null)
        {
            LabelIndex.Add((Storage.WriteView)series.View, series.Key);
        }
    }

    private bool TryParseLabels(CommandArgs args, int from, RespWriter reply)
    {
        if (Behind(args, from, "LABELS"u8) is not (> 0 and var at))
        {
            return true;
        }

        var labels = new List<byte>();
        for (; at + 1 < args.Count; at += 2)
        {
            if (args[at].IsEmpty || args[at + 1].IsEmpty || args[at + 1].ContainsAny("(),"u8))
            {
                return reply.Refuse("ERR TSDB: Couldn't parse LABELS"u8);
            }

            if (!SeriesLabels.TryAdd(labels, args[at]) || !SeriesLabels.TryAdd(labels, args[at + 1]))
            {
                return reply.RefuseOverLimit(RespError.Compose("ERR TSDB: the labels of a series have at most "u8, CommandLimits.SeriesLabelBytesMax, " bytes"u8));
            }
        }

        _labels = [.. labels];
        return true;
    }

    private bool TryParseSizes(CommandArgs args, int from, RespWriter reply)
    {
        if (Behind(args, from, "RETENTION"u8) is > 0 and var at)
        {
            if (!SeriesRows.TryParseTime(Word(args, at), out var retention))
            {
                return reply.Refuse("ERR TSDB: Couldn't parse RETENTION"u8);
            }

            _retention = retention;
        }

        if ((at = Behind(args, from, "CHUNK_SIZE"u8)) == 0)
        {
            return true;
        }

        if (!CommandNumbers.TryParse(Word(args, at), out var bytes))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse CHUNK_SIZE"u8);
        }

        _chunkBytes = bytes;
        return ModuleSettings.IsChunkSize(bytes) || reply.Refuse("ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]"u8);
    }

    private bool TryParseEncoding(CommandArgs args, int from, RespWriter reply)
    {
        var at = Behind(args, from, "ENCODING"u8);
        _isUncompressed = at == 0 ? args.HasWord(from, "UNCOMPRESSED"u8) : Ascii.EqualsIgnoreCase(Word(args, at), "UNCOMPRESSED"u8);
        return at == 0 || _isUncompressed == true || Ascii.EqualsIgnoreCase(Word(args, at), "COMPRESSED"u8) || reply.Refuse("ERR TSDB: unknown ENCODING parameter"u8);
    }

    private bool TryParseIgnore(CommandArgs args, int from, RespWriter reply)
    {
        if (Behind(args, from, "IGNORE"u8) is not (> 0 and var at))
        {
            return true;
        }

        if (!CommandNumbers.TryParse(Word(args, at), out var time) || !SeriesRows.TryParseValue(Word(args, at + 1), out var value))
        {
            return reply.Refuse("ERR TSDB: Couldn't parse IGNORE"u8);
        }

        _ignored = (time, value);
        return (time >= 0 && value >= 0) || reply.Refuse("ERR TSDB: IGNORE arguments cannot be negative"u8);
    }
}
