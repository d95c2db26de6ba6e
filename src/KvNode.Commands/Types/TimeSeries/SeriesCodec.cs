using KvNode.Commands.Settings;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>A series as RedisTimeSeries saves it. Version 8 is that of Redis 8.0, and 9 that of Redis 8.6; 6 and 7 are older, from RedisTimeSeries 1.8 on.</summary>
/// <remarks>PERSISTED by Redis, in <see cref="ModuleParts"/>. A file has the links of a series, and a DUMP has none.
/// <code>
/// key | retention | chunk size | 1: plain chunks, 2: compressed | last time | last value | count | policy | has a source | [source]
/// | from version 8 on: ignored time, ignored value | count, (name, value)... | count, (destination, RedisRule)... | count, RedisChunk...
/// </code>
/// PERSISTED, behind the type and the id of a <see cref="ValuePiece"/>: the front has all parts before the count of chunks, and a body has chunks.</remarks>
internal sealed class SeriesCodec : IRdbCodec
{
    private const int Version = 8;
    private const int PieceBytes = 32 * 1024;
    private const string Damaged = "its parts do not fit each other";

    public IReadOnlyList<RdbEncoding> Encodings { get; } =
        [new(RdbTypes.Module, RdbForm.Module) { ModuleIds = [IdOf(Version), IdOf(RedisRule.VersionWithNan), IdOf(7), IdOf(6)] }];

    public int Level => Since.BloomsAndTimeSeries;

    public bool Splits => true;

    public void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step) => Write(to, db, key, Compaction.LiveLinks(db, key), step);

    public void WritePayload(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, PayloadReader reader)
    {
        RdbWriter.WriteType(to, RdbTypes.Module);
        Write(to, db, key, new SeriesLinks(), step: null);
    }

    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        // The first pass only checks, so replicas hear nothing of a wrong payload.
        if (rules.Level < Level || Read(bytes, db.Meter, out var front, static _ => { }) is not null || db.Exists(key))
        {
            return false;
        }

        Create(db, key, front, rules.Level);
        var name = key.ToArray();
        _ = Read(bytes, db.Meter, out _, samples => Append(db, name, samples));
        LabelIndex.Add(db, key);
        if (db.Series(key).Changes is { } sink)
        {
            using var paused = db.Meter.Pause();
            DataType.Of(SeriesType.Tag).Rewrite(db, key, sink);
        }

        return true;
    }

    public byte[][] LinkedKeys(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes)
    {
        using var scratch = new RdbScratch();
        var reader = new ModuleReader(bytes);
        _ = ReadFront(ref reader, scratch, out var front);
        return front.Links.KeysWith(key);
    }

    public void Warm(KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes)
    {
        using var scratch = new RdbScratch();
        var reader = new ModuleReader(bytes);
        _ = ReadFront(ref reader, scratch, out var front);
        LabelIndex.Warm(db, key, front.Labels);
    }

    public bool TryRewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink)
    {
        if (Read(bytes, new WorkMeter(), out var front, static _ => { }) is not null)
        {
            return false;
        }

        var rewrite = new SeriesRewrite(sink, key.ToArray(), front.Head, front.Options, front.Labels);
        rewrite.Begin();
        _ = Read(bytes, new WorkMeter(), out _, samples => rewrite.Add(samples));
        rewrite.End(front.Links.Encode());
        return true;
    }

    public bool TrySplit(ReadOnlySpan<byte> bytes, PieceAction take)
    {
        if (FaultOf(bytes) is not null)
        {
            return false;
        }

        using var scratch = new RdbScratch();
        using var piece = new RespWriter();
        var reader = new ModuleReader(bytes);
        piece.Raw(bytes[..^reader.BytesLeft]);
        var idEnd = piece.Length;
        _ = ReadFront(ref reader, scratch, out var front);
        take(ValuePiece.ModuleFront, bytes[..^reader.BytesLeft]);
        for (var chunks = reader.Number(); chunks > 0; chunks--)
        {
            var rest = bytes[^reader.BytesLeft..];
            _ = new RedisChunk().Read(ref reader, scratch, front.Options.IsUncompressed, out _);
            piece.Raw(rest[..^reader.BytesLeft]);
            if (piece.Length >= PieceBytes || chunks == 1)
            {
                take(ValuePiece.ModuleBody, piece.Written);
                piece.Truncate(idEnd);
            }
        }

        return true;
    }

    public bool TryStorePiece(WriteView db, ReadOnlySpan<byte> key, ValuePiece piece, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        using var scratch = new RdbScratch();
        var reader = new ModuleReader(bytes);
        if (piece == ValuePiece.ModuleFront && !db.Exists(key) && ReadFront(ref reader, scratch, out var front) is null)
        {
            Create(db, key, front, rules.Level);
            LabelIndex.Add(db, key);
            return true;
        }

        var series = db.Series(key);
        if (piece != ValuePiece.ModuleBody || series.IsWrongType || !series.Exists)
        {
            return false;
        }

        var (name, isPlain) = (key.ToArray(), series.Options.IsUncompressed);
        var read = (Count: 0L, Last: series.Head.Count == 0 ? -1 : series.Head.Last.Time);
        while (reader.BytesLeft > 0)
        {
            if (ReadChunk(ref reader, scratch, isPlain, db.Meter, ref read, samples => Append(db, name, samples)) is not null)
            {
                return false;
            }
        }

        return true;
    }

    public string? FaultOf(ReadOnlySpan<byte> bytes) => Read(bytes, new WorkMeter(), out _, static _ => { });

    /// <summary>The meter bounds the work.</summary>
    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => default;

    private static ulong IdOf(int version) => ModuleParts.IdOf("TSDB-TYPE", version);

    /// <summary>Redis saves no policy for duplicates if a series follows the server's setting. That series gets the setting of the cluster.</summary>
    private static void Create(WriteView db, ReadOnlySpan<byte> key, in Front front, int level)
    {
        var policy = front.Head.Policy == DuplicatePolicy.None ? SeriesSettings.PolicyOf(ModuleSettings.In(db, level)) : front.Head.Policy;
        var series = db.Series(key);
        series.Edit().Retention = front.Head.Retention;
        series.Edit().Policy = policy;
        series.SetOptions(front.Options);
        series.SetLabels(front.Labels);
        series.SetLinks(front.Links.Encode());
        series.Dispose();
    }

    private static void Append(WriteView db, byte[] key, Sample[] samples)
    {
        using var series = db.Series(key);
        foreach (var sample in samples)
        {
            series.Append(sample);
        }
    }

    /// <param name="take">Gets the samples in their order, some at a time.</param>
    /// <returns>The fault; null: there is none.</returns>
    private static string? Read(ReadOnlySpan<byte> bytes, WorkMeter meter, out Front front, Action<Sample[]> take)
    {
        using var scratch = new RdbScratch();
        var reader = new ModuleReader(bytes);
        if (ReadFront(ref reader, scratch, out front) is { } fault)
        {
            return fault;
        }

        var read = (Count: 0L, Last: -1L);
        for (var chunks = reader.Number(); chunks > 0; chunks--)
        {
            if (ReadChunk(ref reader, scratch, front.Options.IsUncompressed, meter, ref read, take) is { } ofChunk)
            {
                return ofChunk;
            }
        }

        front.Head.Coder = SampleCoder.At(Math.Max(0, read.Last));
        return reader.TryEnd() && read.Count == front.Head.Count ? null : Damaged;
    }

    /// <param name="read">The number of the samples so far, and the time of the last one.</param>
    /// <inheritdoc cref="Read" path="/returns"/>
    private static string? ReadChunk(ref ModuleReader reader, RdbScratch scratch, bool isPlain, WorkMeter meter, ref (long Count, long Last) read, Action<Sample[]> take)
    {
        var chunk = new RedisChunk();
        var samples = chunk.Read(ref reader, scratch, isPlain, out var chunkBytes);
        meter.Visit(chunkBytes);
        foreach (var some in samples.Chunk(4096))
        {
            meter.Compute(8L * some.Length);
            foreach (ref var sample in some.AsSpan())
            {
                if (sample.Time <= read.Last || double.IsInfinity(sample.Value))
                {
                    return sample.Time <= read.Last ? "its samples are not in the order of their times" : "it has a sample that is infinite";
                }

                sample = sample with { Value = Sample.Normalize(sample.Value) };
                read.Last = sample.Time;
            }

            read.Count += some.Length;
            take(some);
        }

        return chunk.IsComplete ? null : Damaged;
    }

    private static string? ReadFront(ref ModuleReader reader, RdbScratch scratch, out Front front)
    {
        front = new Front();
        _ = reader.Text(scratch, CommandLimits.KeyBytesMax);
        front.Head.Retention = reader.Number();
        var chunkBytes = reader.Number();
        var isPlain = (reader.Number() & 1) == 1;
        _ = (reader.Number(), reader.Real());
        front.Head.Count = reader.Number();
        front.Head.Policy = (DuplicatePolicy)byte.CreateSaturating(reader.Number());
        front.Links.Source = reader.Number() == 0 ? null : reader.Text(scratch, CommandLimits.KeyBytesMax).ToArray();
        var (ignoredTime, ignoredValue) = reader.Version >= Version ? (reader.Number(), reader.Real()) : default;

        // Older versions allowed chunk sizes that TS.CREATE refuses now.
        front.Options = new SeriesOptions(ignoredTime, ignoredValue + 0.0, ModuleSettings.IsChunkSize(chunkBytes) ? (int)chunkBytes : SeriesOptions.Default.ChunkBytes, isPlain);
        var labels = new List<byte>();
        for (var words = 2 * Math.Min(reader.Number(), int.MaxValue); words > 0; words--)
        {
            var word = reader.Text(scratch, CommandLimits.SeriesLabelBytesMax);
            if (word.IsEmpty || (words % 2 == 1 && word.ContainsAny("(),"u8)) || !SeriesLabels.TryAdd(labels, word))
            {
                return "its labels are malformed, or longer than those of a series may be here";
            }
        }

        front.Labels = [.. labels];
        for (var rules = reader.Number(); rules > 0; rules--)
        {
            var destination = reader.Text(scratch, CommandLimits.KeyBytesMax).ToArray();
            if (RedisRule.Read(ref reader) is not { } rule || front.Links.Rules.Count == CommandLimits.SeriesRulesMax)
            {
                return "it has a rule that is not known, or more rules than a series may have here";
            }

            front.Links.Rules.Add((destination, rule));
        }

        var isSound = front.Head is { Retention: >= 0, Policy: <= DuplicatePolicy.Sum } && ignoredTime >= 0 && ignoredValue is >= 0 and <= double.MaxValue;
        return isSound && !reader.IsWrong ? null : Damaged;
    }

    private static void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, SeriesLinks links, Action? step)
    {
        var series = db.Series(key);
        var (head, options) = (series.Head, series.Options);

        // Redis 8.0 refuses a later version, so only a series with a rule that it lacks gets one.
        var hasLaterRule = links.Rules.Exists(static rule => rule.State.Buckets.Kind is Aggregator.CountNan or Aggregator.CountAll);
        var version = hasLaterRule ? RedisRule.VersionWithNan : Version;
        RdbWriter.WriteNumber(to, IdOf(version));
        ModuleParts.WriteText(to, key);
        ModuleParts.WriteNumber(to, head.Retention);
        ModuleParts.WriteNumber(to, options.ChunkBytes);
        ModuleParts.WriteNumber(to, options.IsUncompressed ? 1 : 2);
        ModuleParts.WriteNumber(to, head.Last.Time);
        ModuleParts.WriteReal(to, head.Last.Value);
        ModuleParts.WriteNumber(to, head.Count);
        ModuleParts.WriteNumber(to, (long)head.Policy);
        ModuleParts.WriteNumber(to, links.Source is null ? 0 : 1);
        if (links.Source is not null)
        {
            ModuleParts.WriteText(to, links.Source);
        }

        ModuleParts.WriteNumber(to, options.IgnoredTime);
        ModuleParts.WriteReal(to, options.IgnoredValue);
        ModuleParts.WriteNumber(to, SeriesLabels.CountIn(series.Labels));
        for (var labels = new SeriesLabels(series.Labels); labels.MoveNext();)
        {
            ModuleParts.WriteText(to, labels.Name);
            ModuleParts.WriteText(to, labels.Value);
        }

        ModuleParts.WriteNumber(to, links.Rules.Count);
        foreach (var (destination, rule) in links.Rules)
        {
            ModuleParts.WriteText(to, destination);
            RedisRule.Write(to, rule, version);
        }

        // Each block becomes a chunk. An empty series has one chunk in Redis too.
        var chunks = Math.Max(1, series.Blocks);
        ModuleParts.WriteNumber(to, chunks);
        using var samples = series.ScanStored(0, long.MaxValue);
        for (; chunks > 0; chunks--)
        {
            RedisChunk.Write(to, samples.Next(), options.IsUncompressed);
            step?.Invoke();
        }

        to.Raw([ModuleParts.End]);
    }

    /// <summary>All that stands before the chunks.</summary>
    private struct Front()
    {
        public SeriesHead Head;
        public SeriesOptions Options;
        public byte[] Labels = [];
        public SeriesLinks Links = new();
    }
}
