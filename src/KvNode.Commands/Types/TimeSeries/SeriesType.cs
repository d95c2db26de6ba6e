using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Time series, with the commands and the payloads of RedisTimeSeries.</summary>
internal sealed class SeriesType : DataType
{
    /// <summary>PERSISTED.</summary>
    public const ValueKind Tag = (ValueKind)9;

    public override ValueLayout Layout { get; } =
        new(Tag) { ItemKinds = "ab", MetadataBytes = Unsafe.SizeOf<SeriesHead>(), MayBeEmpty = true, MayBeUnknown = true, ReportsItems = true };

    public override ReadOnlySpan<byte> Name => "TSDB-TYPE"u8;

    public override CommandSpec[] Commands =>
        [.. SeriesWriteCommands.Table, .. SeriesReadCommands.Table, .. SeriesTailCommand.Table, .. JoinedRangeCommands.Table, .. ManySeriesCommands.Table];

    public override IRdbCodec? Rdb { get; } = new SeriesCodec();

    public static bool HasSource(ReadOnlySpan<byte> metadata) => MemoryMarshal.TryRead<SeriesHead>(metadata, out var head) && head.Has(SeriesFlags.HasSource);

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "raw"u8;

    public override bool HasLinks(KeyspaceView db, ReadOnlySpan<byte> key) => !db.Series(key).Links.IsEmpty;

    /// <summary>A copy has no links, as in Redis.</summary>
    public override void Arrive(WriteView db, ReadOnlySpan<byte> key, Arrival arrival, ReadOnlySpan<byte> oldKey)
    {
        LabelIndex.Add(db, key);
        if (arrival == Arrival.Renamed)
        {
            Compaction.Rename(db, oldKey, key);
        }
        else if (arrival == Arrival.Copied && HasLinks(db, key))
        {
            SeriesWriteCommands.Link(db, key, new SeriesLinks());
        }
    }

    public override void WarmArrival(KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
        SeriesRecords.WarmLinks(db, key);
        LabelIndex.Warm(db, newKey, db.Series(key).Labels);
    }

    public override void ForgetAll(WriteView db) => LabelIndex.Clear(db);

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        var head = MemoryMarshal.Read<SeriesHead>(items.Metadata);
        var settings = new Dictionary<byte, byte[]>();
        var hasItem = items.MoveNext();
        for (; hasItem && items.Kind == SeriesValue.SettingKind; hasItem = items.MoveNext())
        {
            var name = items.Name[0];
            settings[name] = items.Read(items.ValueLength).ToArray();
        }

        var labels = settings.GetValueOrDefault(SeriesValue.LabelsName);
        var options = settings.TryGetValue(SeriesValue.OptionsName, out var stored) ? MemoryMarshal.Read<SeriesOptions>(stored) : SeriesOptions.Default;
        var rewrite = new SeriesRewrite(sink, key.ToArray(), head, options, labels);
        rewrite.Begin();
        var samples = new Sample[SeriesValue.BlockRoom];
        byte[] open = [];
        for (; hasItem; hasItem = items.MoveNext())
        {
            var time = SeriesValue.TimeOf(items.Name);
            if (time == head.OpenTime)
            {
                open = items.Read(items.ValueLength).ToArray();
            }
            else
            {
                rewrite.Add(samples.AsSpan(0, SampleCoder.Decode(time, items.Read(items.ValueLength), samples)));
            }
        }

        rewrite.Add(samples.AsSpan(0, SampleCoder.Decode(head.OpenTime, [.. open, .. head.Tail[..head.TailBytes]], samples)));
        rewrite.End(settings.GetValueOrDefault(SeriesValue.LinksName, []));
    }

    /// <summary>A rule counts only if its destination names the source too.</summary>
    public override void RewriteLinks(SortedDictionary<byte[], byte[]> linksByKey, ICommandSink sink)
    {
        foreach (var (key, links) in linksByKey)
        {
            for (var rules = new RuleWalk(links); rules.MoveNext();)
            {
                if (SeriesLinks.TryGetSource(linksByKey.GetValueOrDefault(rules.Destination.ToArray()), out var source) && source.SequenceEqual(key))
                {
                    SeriesWords.WriteRule(sink, key, rules.Destination, rules.State.Buckets);
                }
            }
        }

        foreach (var (key, links) in linksByKey)
        {
            SeriesWords.WriteLinks(sink, key, links);
        }
    }
}
