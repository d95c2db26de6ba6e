using System.Buffers;
using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The part of the <see cref="DiskSizes"/> under each prefix of the <see cref="KeyGroups"/>.</summary>
/// <remarks>
/// Each prefix has its own position up to which it is counted, so a new one suspends neither the others nor the count of the tables.
/// PERSISTED in <c>sys</c>, only while there is a prefix:
/// <code>
/// sizes-prefixes   the stamp of sizes 8 | for each: table 1, length 1, prefix, counts 32, 1 + length of the next key or 0 8, next key | checksum 4
/// </code>
/// The table and the prefix's length are <see cref="ShortNumber"/>s.
/// </remarks>
internal sealed class PrefixSizes(PrefixMap map)
{
    public static ReadOnlySpan<byte> Key => "sizes-prefixes"u8;

    public PrefixMap Map => map;

    /// <summary>In the order of the <see cref="Map"/>.</summary>
    public ByteCounts[] Counts { get; private init; } = new ByteCounts[map.Count];

    /// <summary>For each prefix, only the keys before this one are counted. Null: all are.</summary>
    public byte[]?[] NextKeys { get; private init; } = Array.ConvertAll<GroupPrefix, byte[]?>(map.All, static prefix => prefix.Bytes);

    public bool IsComplete => Array.TrueForAll(NextKeys, static next => next is null);

    /// <returns>No prefix if the record is missing or void.</returns>
    public static PrefixSizes Read(DiskReader reader)
    {
        if (!reader.TryGetSealed(Key, out var record) || BinaryPrimitives.ReadUInt64BigEndian(record) != DiskSizes.StampOf(reader.State.AppliedIndex))
        {
            return new PrefixSizes(PrefixMap.Empty);
        }

        var (prefixes, counts, nextKeys) = (new List<GroupPrefix>(), new List<ByteCounts>(), new List<byte[]?>());
        for (var rest = record[sizeof(ulong)..]; !rest.IsEmpty;)
        {
            var table = ShortNumber.Take(ref rest);
            var length = ShortNumber.Take(ref rest);
            prefixes.Add(new GroupPrefix(table, Take(ref rest, length).ToArray()));
            counts.Add(DiskSizes.ReadCounts(Take(ref rest, DiskSizes.CountsBytes)));
            var nextLength = (int)ItemTimes.ReadNumber(Take(ref rest, sizeof(long))) - 1;
            nextKeys.Add(nextLength < 0 ? null : Take(ref rest, nextLength).ToArray());
        }

        return new PrefixSizes(new PrefixMap(prefixes)) { Counts = [.. counts], NextKeys = [.. nextKeys] };
    }

    /// <returns>The position of the key's prefix if the count has come as far as the key; otherwise negative.</returns>
    public int FindCounted(int table, ReadOnlySpan<byte> key) =>
        map.Find(table, key) is >= 0 and var at && (NextKeys[at] is not { } next || key.SequenceCompareTo(next) < 0) ? at : -1;

    /// <summary>A copy for other prefixes. New prefixes have counted nothing.</summary>
    public PrefixSizes For(PrefixMap other)
    {
        var sizes = new PrefixSizes(other);
        for (var at = 0; at < other.Count; at++)
        {
            if (map.PositionOf(other[at]) is >= 0 and var known)
            {
                (sizes.Counts[at], sizes.NextKeys[at]) = (Counts[known], NextKeys[known]);
            }
        }

        return sizes;
    }

    public void Write(DiskWriter writer, ulong appliedIndex)
    {
        if (map.Count == 0)
        {
            _ = writer.DeleteSystem(Key);
            return;
        }

        var record = new ArrayBufferWriter<byte>();
        Span<byte> number = stackalloc byte[sizeof(long)];
        record.Write(ItemTimes.WriteNumber(number, (long)DiskSizes.StampOf(appliedIndex)));
        for (var at = 0; at < map.Count; at++)
        {
            record.Write(ShortNumber.Write(number, map[at].Table));
            record.Write(ShortNumber.Write(number, map[at].Bytes.Length));
            record.Write(map[at].Bytes);
            DiskSizes.WriteCounts(record, Counts[at]);
            record.Write(ItemTimes.WriteNumber(number, NextKeys[at] is { } next ? next.Length + 1 : 0));
            record.Write(NextKeys[at]);
        }

        writer.PutSealed(Key, record.WrittenSpan);
    }

    private static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> rest, int length)
    {
        var taken = rest[..length];
        rest = rest[length..];
        return taken;
    }
}
