using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Types.Streams;

/// <summary>Streams: entries by their ids, and the groups that read them.</summary>
internal sealed class StreamType : DataType
{
    public const ValueKind Tag = (ValueKind)5;

    public override ValueLayout Layout { get; } = new(Tag)
    {
        ItemKinds = "egipqu",
        MetadataBytes = 80,
        MayBeEmpty = true,
        ReportsItems = true,
        PackedSize = new(static (kind, name, value) => kind == StreamValue.EntryKind ? StreamFields.PackedBytesOf(value) : name.Length + value.Length),
    };

    public override ReadOnlySpan<byte> Name => "stream"u8;

    public override CommandSpec[] Commands =>
    [
        .. StreamCommands.Table,
        .. StreamReadCommands.Table,
        .. StreamGroupCommands.Table,
        .. StreamPendingCommands.Table,
        .. StreamClaimCommands.Table,
        .. StreamInfoCommands.Table,
        .. StreamDeleteCommands.Table,
        .. StreamReleaseCommands.Table,
        .. StreamProducerCommands.Table,
    ];

    public override IRdbCodec Rdb { get; } = new StreamCodec();

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "stream"u8;

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink) => StreamRewrite.FromItems(key, ref items, sink);

    public override void TranslateTimes(byte kind, Span<byte> name, Span<byte> value, Func<long, long> translate) =>
        StreamTimes.Translate(kind, name, value, translate);

    public override IRewritePlan? PlanRewrite(ISnapshotRecords record) => SnapshotStandIns.Survey(record);

    public override void Rewrite(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink) => StreamRewrite.FromView(db, key, sink);
}
