using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Hashes: fields with values.</summary>
internal sealed class HashType() : PlainType(ItemParts.Both, (4, RdbForm.Strings), (9, RdbForm.ZipMap), (13, RdbForm.ZipList), (16, RdbForm.ListPack))
{
    public const ValueKind Tag = (ValueKind)1;

    // Redis's hash-max-listpack-entries and hash-max-listpack-value.
    public const int PackedFieldsMax = 512;
    public const int PackedBytesMax = 64;

    /// <summary>The other items hold the time of a field, which takes about 9 bytes in Redis.</summary>
    public static PackedSize PackedSize { get; } =
        new(static (kind, field, value) => kind == Collection.Member ? PackedSize.OfText(field) + PackedSize.OfText(value) + 2 : 3, ItemsMax: 512);

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m", Packing = ItemPacking.ByName, PackedSize = PackedSize, MayHaveOrder = true };

    public override ReadOnlySpan<byte> Name => "hash"u8;

    public override CommandSpec[] Commands => [.. HashCommands.Table];

    public override CommandSpec ScanCommand => MemberScan.Row(
        "HSCAN", "hash", "Returns some fields of a hash with their values, and the cursor with which to ask for more.", Tag, AnswerValue, "NOVALUES");

    public static void AnswerValue(RespWriter reply, ReadOnlySpan<byte> stored) => reply.Bulk(stored);

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        // Due fields count, because the walk would pass them.
        var hash = db.ItemsOf(key);
        if (hash.CountWithoutTimes > PackedFieldsMax)
        {
            return "hashtable"u8;
        }

        using var fields = hash.Members();
        while (fields.MoveNext())
        {
            if (fields.Name.Length > PackedBytesMax || fields.Value.Length > PackedBytesMax)
            {
                return "hashtable"u8;
            }
        }

        return "listpack"u8;
    }

    public override long CountOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.Hash(key).Count;

    /// <summary>HSET takes several fields only since Redis 4.</summary>
    public static ReadOnlySpan<byte> SetCommand(ICommandSink sink) => sink.Dialect == CommandDialect.Oldest ? "HMSET"u8 : "HSET"u8;

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink) => AddAll(SetCommand(sink), key, ref items, sink);

    public override void RewriteInOrder(ReadOnlySpan<byte> key, ListedMembers members, ICommandSink sink)
    {
        for (var place = 0; place < members.Count; place++)
        {
            sink.Add(SetCommand(sink), key, members.NameAt(place), members.ValueAt(place), members.Count);
        }
    }

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var hash = db.Hash(key);
        using var fill = new NameFill(db, isNew: !hash.Exists, items.PayloadBytes);
        while (items.MoveNext())
        {
            fill.Note(items.Name);
            _ = hash.Set(items.Name, items.Value) || items.TryRepeat();
        }

        return hash.Count;
    }
}
