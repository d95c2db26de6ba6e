using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Sets: members without an order.</summary>
internal sealed class SetType() : PlainType(ItemParts.Name, (2, RdbForm.Strings), (11, RdbForm.IntSet), (20, RdbForm.ListPack))
{
    public const ValueKind Tag = (ValueKind)3;

    // Redis's set-max-intset-entries, set-max-listpack-entries and set-max-listpack-value.
    private const int PackedNumbersMax = 512;
    private const int PackedMembersMax = 128;
    private const int PackedBytesMax = 64;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m", Packing = ItemPacking.ByName };

    public override ReadOnlySpan<byte> Name => "set"u8;

    public override CommandSpec[] Commands => [.. SetCommands.Table, .. SetAlgebraCommands.Table];

    public override CommandSpec ScanCommand => MemberScan.Row(
        "SSCAN", "set", "Returns some members of a set, and the cursor with which to ask for more.", Tag, writeValue: null);

    public override OwnOrder? SortOrder => OwnOrder.None;

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        var set = db.Set(key);
        if (set.Count > PackedNumbersMax)
        {
            return "hashtable"u8;
        }

        var (areNumbers, areShort) = (true, set.Count <= PackedMembersMax);
        using var members = set.Scan();
        while ((areNumbers || areShort) && members.MoveNext())
        {
            areNumbers &= CommandNumbers.TryParse(members.Name, out _);
            areShort &= members.Name.Length <= PackedBytesMax;
        }

        return areNumbers ? "intset"u8 : areShort ? "listpack"u8 : "hashtable"u8;
    }

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink) => AddAll("SADD"u8, key, ref items, sink);

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var set = db.Set(key);
        while (items.MoveNext())
        {
            _ = set.Add(items.Name) || items.TryRepeat();
        }

        return set.Count;
    }
}
