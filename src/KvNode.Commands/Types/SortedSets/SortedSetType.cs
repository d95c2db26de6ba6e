using System.Buffers.Binary;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Sorted sets: members in the order of their scores. A geo index is a sorted set too.</summary>
internal sealed class SortedSetType() : PlainType(
    ItemParts.Both, (3, RdbForm.TextScores), (5, RdbForm.BinaryScores), (12, RdbForm.ZipList), (17, RdbForm.ListPack))
{
    public const ValueKind Tag = (ValueKind)4;

    // Redis's zset-max-listpack-entries and zset-max-listpack-value.
    private const int PackedMembersMax = 128;
    private const int PackedBytesMax = 64;

    public override ValueLayout Layout { get; } = new(Tag)
    {
        ItemKinds = "ms",
        Packing = ItemPacking.ByValue,

        // A member has two items, and the name of the second begins with the score. Each counts half, so that a sample of one kind tells the size.
        PackedSize = new(static (kind, name, _) => (PackedSize.OfText(kind == Collection.Member ? name : name[sizeof(double)..]) + 3) / 2, ItemsMax: 2 * 128),
        Check = new(SortedSetValue.Fingerprint, static id => $"sorted set {id} has members whose scores do not agree with its order"),
    };

    public override ReadOnlySpan<byte> Name => "zset"u8;

    public override CommandSpec[] Commands =>
    [
        .. SortedSetCommands.Table,
        .. SortedSetRangeCommands.Table,
        .. SortedSetPopCommands.Table,
        .. SortedSetAlgebraCommands.Table,
        .. GeoCommands.Table,
        .. GeoSearchCommands.Table,
    ];

    public override CommandSpec ScanCommand => MemberScan.Row(
        "ZSCAN", "sorted-set", "Returns some members of a sorted set with their scores, and the cursor with which to ask for more.", Tag, AnswerScore, "NOSCORES");

    public override OwnOrder? SortOrder => OwnOrder.Score;

    public static void AnswerScore(RespWriter reply, ReadOnlySpan<byte> stored) => reply.Double(ScoreBytes.Read(stored));

    public override ScoreCursor ScanScoresDown(KeyspaceView db, ReadOnlySpan<byte> key) => db.SortedSet(key).Scan(ScoreRange.All, descending: true);

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        using var members = db.ItemsOf(key).Members();
        var count = 0;
        while (count <= PackedMembersMax && members.MoveNext())
        {
            count += members.Name.Length > PackedBytesMax ? PackedMembersMax : 1;
        }

        return count <= PackedMembersMax ? "listpack"u8 : "skiplist"u8;
    }

    /// <summary>The scores give the order, so none is stored.</summary>
    public override ListedMembers? ListInOrder(KeyspaceView db, ReadOnlySpan<byte> key, in ItemsOfKey items)
    {
        if (items.Count > 2 * PackedMembersMax || !MemberOrder.IsOn(db))
        {
            return null;
        }

        var listed = ListedMembers.Rent();
        using var members = items.Members();
        while (members.MoveNext())
        {
            if (members.Name.Length > PackedBytesMax)
            {
                listed.Dispose();
                return null;
            }

            listed.Append(members.Name, members.Value);
        }

        listed.SortByValue();
        return listed;
    }

    public override long CountOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.SortedSet(key).Count;

    /// <inheritdoc cref="ICommandSink.BeginItem"/>
    public static void WriteMember(ICommandSink sink, ReadOnlySpan<byte> key, ReadOnlySpan<byte> member, double score, long count = 0)
    {
        Span<byte> text = stackalloc byte[RespDouble.TextBytesMax];
        sink.Add("ZADD"u8, key, text[..RespDouble.Format(score, text)], member, count);
    }

    /// <summary>The first half of the items leads from the members to their scores. The second half says the same.</summary>
    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        while (items.MoveNext() && items.Kind == Collection.Member)
        {
            WriteMember(sink, key, items.Name, ScoreBytes.Read(items.Read(ScoreBytes.Length)), items.Count / 2);
        }
    }

    public override bool TryReadValue(ref ReadOnlySpan<byte> element, bool isBinaryScore, RdbScratch scratch)
    {
        var isNumber = isBinaryScore ? BinaryPrimitives.TryReadDoubleLittleEndian(element, out var score) : RespDouble.TryParse(element, out score);
        var value = scratch.Take(ScoreBytes.Length);
        ScoreBytes.Write(value, score);
        element = value;
        return isNumber;
    }

    /// <summary>A score that is text goes as it stands: printed anew, 0.1 would have 17 digits.</summary>
    protected override void RewritePayload(ReadOnlySpan<byte> key, ref RdbItems items, ICommandSink sink)
    {
        if (items.HasBinaryScores)
        {
            Rewrite(key, ref items, sink);
            return;
        }

        while (items.MoveNext())
        {
            sink.Add("ZADD"u8, key, items.Element, items.Name);
        }
    }

    protected override void WriteValue(RespWriter to, ReadOnlySpan<byte> value) => RdbWriter.WriteScore(to, ScoreBytes.Read(value));

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        using var set = db.SortedSet(key);
        using var fill = new NameFill(db, isNew: !set.Exists, items.PayloadBytes);
        while (items.MoveNext())
        {
            fill.Note(items.Name);
            if (!set.TryGetScore(items.Name, out var before))
            {
                set.Add(items.Name, ScoreBytes.Read(items.Value));
            }
            else if (items.TryRepeat())
            {
                set.Change(items.Name, before, ScoreBytes.Read(items.Value));
            }
        }

        return set.Count;
    }
}
