using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Commands.Types.Bags;

/// <summary>Bags: members, each with a count. It is the example of a type of value, and only a build for tests has it.</summary>
/// <remarks>This folder and one line in <see cref="DataTypes"/> are the whole type. The commands for all keys, snapshots, <c>check</c> and
/// replicas work by what this class says.</remarks>
internal sealed class BagType() : PlainType(ItemParts.Both, (RdbType, RdbForm.Strings))
{
    /// <summary>PERSISTED. A real type takes the lowest tag that is free.</summary>
    public const ValueKind Tag = (ValueKind)15;

    /// <summary>The cluster level that brought the type. A real type names the constant of that level.</summary>
    public const int FirstLevel = ClusterLevel.OfThisProgram;

    // PERSISTED: the first byte of a DUMP. Redis has no such type, so it is one from 128 to 239.
    private const byte RdbType = 239;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m", MetadataBytes = sizeof(long), Packing = ItemPacking.ByName };

    public override ReadOnlySpan<byte> Name => "bag"u8;

    public override CommandSpec[] Commands => BagCommands.Table;

    protected override int Level => FirstLevel;

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "hashtable"u8;

    /// <summary>The items are the arguments of BAGSET as they stand. The total follows from them.</summary>
    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink) => AddAll("BAGSET"u8, key, ref items, sink);

    /// <summary>Anybody can send a payload to RESTORE, so its counts are checked as those of a command are.</summary>
    public override bool TryReadValue(ref ReadOnlySpan<byte> element, bool isBinaryScore, RdbScratch scratch) => BagValue.IsCount(element);

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var bag = db.Bag(key);
        while (items.MoveNext())
        {
            _ = bag.Set(items.Name, items.Value) || items.TryRepeat();
        }

        return bag.Members;
    }
}
