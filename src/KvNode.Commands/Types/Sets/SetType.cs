using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Sets: different members.</summary>
internal sealed class SetType() : PlainType(ItemParts.Name, (2, RdbForm.Strings), (11, RdbForm.IntSet), (RdbTypes.PackedSet, RdbForm.ListPack)), IRdbCodec
{
    public const ValueKind Tag = (ValueKind)3;

    // Redis's set-max-intset-entries, set-max-listpack-entries and set-max-listpack-value.
    public const int PackedNumbersMax = 512;
    public const int PackedMembersMax = 128;
    public const int PackedBytesMax = 64;

    public override ValueLayout Layout { get; } = new(Tag)
    {
        ItemKinds = "m",
        Packing = ItemPacking.ByName,
        PackedSize = new(static (_, member, _) => PackedSize.OfText(member), ItemsMax: 512),
        MayHaveOrder = true,
    };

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

    public override void RewriteInOrder(ReadOnlySpan<byte> key, ListedMembers members, ICommandSink sink)
    {
        if (!ListedSets.IsMadeByAdding(members))
        {
            BeginUnsorted(sink, key, members.NameAt(0));
        }

        for (var place = 0; place < members.Count; place++)
        {
            sink.BeginItem("SADD"u8, key, 1, members.NameAt(place).Length, members.Count)?.Bulk(members.NameAt(place));
        }
    }

    /// <summary>Makes a new set at another server that does not sort its integers. For a moment it has a member that is no integer.</summary>
    public static void BeginUnsorted(ICommandSink sink, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first)
    {
        if (CommandNumbers.TryParse(first, out _))
        {
            sink.Write("SADD"u8, key, ""u8, first);
            sink.Write("SREM"u8, key, ""u8);
        }
    }

    public override bool LosesOrderInFile(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        using var paused = db.Meter.Pause();
        using var members = db.Set(key).List();
        return members is not null && !ListedSets.IsMadeByAdding(members);
    }

    /// <summary>Writes a listpack only if the order needs one, because Redis 7.0 cannot read it.</summary>
    public void WritePayload(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, PayloadReader reader)
    {
        if (reader == PayloadReader.OldestRedis || !LosesOrderInFile(db, key))
        {
            RdbWriter.WriteType(to, Encodings[0].Type);
            Write(to, db, key, step: null);
            return;
        }

        using var members = db.Set(key).List()!;
        using var entries = new RespWriter();
        for (var place = 0; place < members.Count; place++)
        {
            if (CommandNumbers.TryParse(members.NameAt(place), out var number))
            {
                ListPackWriter.Write(entries, number);
            }
            else
            {
                ListPackWriter.Write(entries, members.NameAt(place));
            }
        }

        RdbWriter.WriteType(to, RdbTypes.PackedSet);
        ListPackWriter.Close(to, first: default, entries.Written, members.Count);
    }

    protected override void RewritePayload(ReadOnlySpan<byte> key, ref RdbItems items, ICommandSink sink)
    {
        if (items.RdbType == RdbTypes.PackedSet && items.MoveNext())
        {
            BeginUnsorted(sink, key, items.Name);
            sink.Add("SADD"u8, key, items.Name);
        }

        Rewrite(key, ref items, sink);
    }

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var set = db.Set(key);
        using var fill = new NameFill(db, isNew: !set.Exists, items.PayloadBytes);
        while (items.MoveNext())
        {
            fill.Note(items.Name);
            _ = set.Add(items.Name, sortsNumbers: items.RdbType != RdbTypes.PackedSet) || items.TryRepeat();
        }

        return set.Count;
    }
}
