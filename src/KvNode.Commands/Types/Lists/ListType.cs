using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Lists.Sorting;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>Lists: elements by their index.</summary>
internal sealed class ListType() : PlainType(ItemParts.Value, (1, RdbForm.Strings), (10, RdbForm.ZipList), (14, RdbForm.ZipLists), (18, RdbForm.ListPacks))
{
    public const ValueKind Tag = ValueLayout.ListTag;

    // Redis's list-max-listpack-size of -2.
    private const int PackedBytesMax = 8192;

    public override ValueLayout Layout { get; } = new(Tag)
    {
        ItemKinds = "l",
        MetadataBytes = 8,
        Packing = ItemPacking.Numbered,
        PackedSize = new(static (_, _, element) => PackedSize.OfText(element) + 1),
    };

    public override ReadOnlySpan<byte> Name => "list"u8;

    public override CommandSpec[] Commands =>
    [
        .. ListCommands.Table,
        .. ListMoveCommands.Table,
        .. BlockingListCommands.Table,
        .. SortCommands.Table,
    ];

    public override OwnOrder? SortOrder => OwnOrder.Items;

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        // No element takes less than two bytes.
        var list = db.List(key);
        if (list.Count > PackedBytesMax / 2)
        {
            return "quicklist"u8;
        }

        using var packed = new RespWriter();
        using var elements = list.Scan(0, list.Count);
        while (elements.MoveNext())
        {
            if (ListPack.HeaderBytes + packed.Length + elements.Value.Length >= PackedBytesMax)
            {
                return "quicklist"u8;
            }

            if (CommandNumbers.TryParse(elements.Value, out var number))
            {
                ListPackWriter.Write(packed, number);
            }
            else
            {
                ListPackWriter.Write(packed, elements.Value);
            }
        }

        return "listpack"u8;
    }

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink) => AddAll("RPUSH"u8, key, ref items, sink);

    /// <summary>Only the positions in use: a queue may have many deleted elements around them.</summary>
    public override ItemCursor Scan(KeyspaceView db, ReadOnlySpan<byte> key, byte kind)
    {
        var list = db.List(key);
        return list.Scan(0, list.Count);
    }

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var list = db.List(key);
        while (items.MoveNext())
        {
            list.Gather(items.Value, isFront: false);
        }

        return list.Count;
    }
}
