using System.Numerics;
using System.Runtime.InteropServices;

namespace KvNode.Search.Queries;

/// <summary>A bit for each number up to the highest. It sorts and joins numbers that are dense.</summary>
internal readonly struct NumberSet(long highest)
{
    private readonly ulong[] _bits = new ulong[(highest / 64) + 1];

    public long Bytes => (long)sizeof(ulong) * _bits.Length;

    public long Count => _bits.Sum(static some => (long)BitOperations.PopCount(some));

    /// <summary>So many numbers take more memory in a list than in a set.</summary>
    public static bool Suits(long count, long highest) => highest / 64 < count;

    public void Add(List<long> numbers)
    {
        foreach (var number in CollectionsMarshal.AsSpan(numbers))
        {
            _bits[number >> 6] |= 1UL << (int)number;
        }
    }

    /// <summary>Puts its numbers in place of the list's, in ascending order.</summary>
    public List<long> CopyTo(List<long> list)
    {
        CollectionsMarshal.SetCount(list, (int)Count);
        var numbers = CollectionsMarshal.AsSpan(list);
        var count = 0;
        for (var i = 0; i < _bits.Length; i++)
        {
            for (var rest = _bits[i]; rest != 0; rest &= rest - 1)
            {
                numbers[count++] = (64L * i) + BitOperations.TrailingZeroCount(rest);
            }
        }

        return list;
    }
}
