using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>Lists: elements by their index.</summary>
internal sealed class ListType : DataType
{
    public const ValueKind Tag = (ValueKind)2;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "l", MetadataBytes = 8 };

    public override ReadOnlySpan<byte> Name => "list"u8;

    public override CommandSpec[] Commands =>
    [
        .. ListCommands.Table,
        .. ListMoveCommands.Table,
        .. BlockingListCommands.Table,
        .. SortCommands.Table,
    ];

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "quicklist"u8;
}
