using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>One prefix of a <see cref="KeyGroup"/>.</summary>
/// <param name="Table">Or the number of the database, in a map for callers that know no tables.</param>
/// <param name="Group">Its position in the <see cref="KeyGroups"/>.</param>
internal readonly record struct GroupPrefix(int Table, byte[] Bytes, int Group = KeyGroups.Rest, bool IsLimited = false);

/// <summary>Finds the one prefix that a key has, among prefixes of which none begins with another. Immutable; any thread.</summary>
internal sealed class PrefixMap
{
    private readonly GroupPrefix[] _prefixes;

    // The first eight bytes of each prefix as a number, which mostly decides a comparison without a call.
    private readonly ulong[] _heads;

    // A key whose first byte begins no prefix needs no search.
    private readonly bool[] _isFirstByte = new bool[256];

    public PrefixMap(IEnumerable<GroupPrefix> prefixes)
    {
        _prefixes = [.. prefixes];
        Array.Sort(_prefixes, static (left, right) => Compare(left, right.Table, right.Bytes));
        _heads = Array.ConvertAll(_prefixes, static prefix => HeadOf(prefix.Bytes));
        foreach (var prefix in _prefixes)
        {
            var firstBytes = prefix.Bytes is [var first, ..] ? _isFirstByte.AsSpan(first, 1) : _isFirstByte;
            firstBytes.Fill(true);
        }
    }

    public static PrefixMap Empty { get; } = new([]);

    public int Count => _prefixes.Length;

    /// <summary>In the order of tables and bytes. The caller must not change it.</summary>
    public GroupPrefix[] All => _prefixes;

    public ref readonly GroupPrefix this[int position] => ref _prefixes[position];

    /// <returns>The position of the key's prefix; negative if it has none.</returns>
    public int Find(int table, ReadOnlySpan<byte> key) => _prefixes.Length == 0 || (!key.IsEmpty && !_isFirstByte[key[0]]) ? -1 : Search(table, key);

    /// <inheritdoc cref="KeyGroups.FindLimited"/>
    public int FindLimitedGroup(int table, ReadOnlySpan<byte> key) => Find(table, key) is >= 0 and var at && _prefixes[at].IsLimited ? _prefixes[at].Group : KeyGroups.Rest;

    /// <returns>The position of the same bytes in the same table; negative if the map lacks them.</returns>
    public int PositionOf(in GroupPrefix prefix) => Find(prefix.Table, prefix.Bytes) is >= 0 and var at && _prefixes[at].Bytes.Length == prefix.Bytes.Length ? at : -1;

    private static int Compare(in GroupPrefix prefix, int table, ReadOnlySpan<byte> key) =>
        prefix.Table == table ? prefix.Bytes.AsSpan().SequenceCompareTo(key) : prefix.Table - table;

    /// <summary>Zeros fill a short one up, so two different heads have the order of their bytes.</summary>
    private static ulong HeadOf(ReadOnlySpan<byte> bytes)
    {
        if (!BinaryPrimitives.TryReadUInt64BigEndian(bytes, out var head))
        {
            for (var i = 0; i < bytes.Length; i++)
            {
                head |= (ulong)bytes[i] << (56 - (8 * i));
            }
        }

        return head;
    }

    /// <summary>Only the last prefix that is not greater than the key can begin it.</summary>
    private int Search(int table, ReadOnlySpan<byte> key)
    {
        var head = HeadOf(key);
        var (low, high) = (0, _prefixes.Length);
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            var headsDecide = _prefixes[middle].Table == table && _heads[middle] != head;
            if (headsDecide ? _heads[middle] < head : Compare(_prefixes[middle], table, key) <= 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low > 0 && _prefixes[low - 1].Table == table && key.StartsWith(_prefixes[low - 1].Bytes) ? low - 1 : -1;
    }
}
