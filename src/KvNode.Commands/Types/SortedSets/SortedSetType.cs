using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Sorted sets: members in the order of their scores. A geo index is a sorted set too.</summary>
internal sealed class SortedSetType : DataType
{
    public const ValueKind Tag = (ValueKind)4;

    // Redis's zset-max-listpack-entries and zset-max-listpack-value.
    private const int PackedMembersMax = 128;
    private const int PackedBytesMax = 64;

    public override ValueLayout Layout { get; } = new(Tag)
    {
        ItemKinds = "ms",
        Check = new(SortedSetValue.Fingerprint, static id => $"sorted set {id} has members whose scores do not agree with its order"),
    };

    public override ReadOnlySpan<byte> Name => "zset"u8;

    public override CommandSpec[] Commands =>
    [
        .. SortedSetCommands.Table,
        .. SortedSetRangeCommands.Table,
        .. SortedSetPopCommands.Table,
        .. BlockingSortedSetCommands.Table,
        .. SortedSetAlgebraCommands.Table,
        .. GeoCommands.Table,
        .. GeoSearchCommands.Table,
    ];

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
}
