using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Tells a <see cref="WindowSort{TKey}"/> where the bytes of a key stand.</summary>
internal interface ISortedKey
{
    static abstract ReadOnlySpan<byte> BytesAt(nint key);

    /// <summary>Begins to fetch the key's length, and its byte at an offset.</summary>
    static abstract void Prefetch(nint key, int offset);
}

/// <summary>
/// Sorts the addresses of keys by the eight bytes after what they all share, as numbers. Keys with equal numbers, such as those of one prefix or one collection,
/// are sorted in the same way. Whole keys are compared only as the last resort.
/// </summary>
internal static unsafe class WindowSort<TKey>
    where TKey : struct, ISortedKey
{
    // Each round passes all its keys, and chosen keys could lose only one of them in each.
    private const int RoundsMax = 10;

    // For fewer keys, comparisons cost less than the counters of a radix sort.
    private const int RadixKeysMin = 256;

    // More scratch would stay on the large object heap until a full collection.
    private const int ManagedScratchKeysMax = 4096;

    // Each key would cost a cache miss.
    private const int FetchedAhead = 32;

    public static void Sort(Span<nint> keys)
    {
        var words = ScratchWordsOf(keys.Length);
        if (keys.Length <= ManagedScratchKeysMax)
        {
            Sort(keys, GC.AllocateUninitializedArray<ulong>(words));
            return;
        }

        using var scratch = new SpillingMemory(spill: null);
        Sort(keys, new Span<ulong>(scratch.Map((long)words * sizeof(ulong)), words));
    }

    /// <param name="scratch">At least <see cref="ScratchWordsOf"/> long.</param>
    public static void Sort(Span<nint> keys, Span<ulong> scratch) => Sort(keys, scratch[..keys.Length], scratch.Slice(keys.Length, keys.Length), RoundsMax);

    public static int ScratchWordsOf(int keys) => 2 * keys;

    private static void Sort(Span<nint> keys, Span<ulong> windows, Span<ulong> spare, int rounds)
    {
        if (rounds == 0 || keys.Length < 2)
        {
            keys.Sort(static (left, right) => left == right ? 0 : Key(left).SequenceCompareTo(Key(right)));
            return;
        }

        var shared = SharedPrefix(keys);
        for (var i = 0; i < keys.Length; i++)
        {
            FetchAhead(keys, i, shared);
            windows[i] = Window(Key(keys[i]), shared);
        }

        if (keys.Length < RadixKeysMin)
        {
            windows.Sort(keys);
        }
        else
        {
            RadixSort.SortRoughly(windows, keys, spare);
        }

        for (var (start, end) = (0, 1); start < keys.Length; start = end++)
        {
            while (end < keys.Length && windows[end] == windows[start])
            {
                end++;
            }

            if (end - start > 1)
            {
                // Keys that are equal, or differ only in their trailing zeros, have equal numbers in every round.
                Sort(keys[start..end], windows[start..end], spare[start..end], end - start == keys.Length ? 0 : rounds - 1);
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void FetchAhead(ReadOnlySpan<nint> keys, int at, int offset)
    {
        if (at + FetchedAhead < keys.Length)
        {
            TKey.Prefetch(keys[at + FetchedAhead], offset + sizeof(ulong) - 1);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ReadOnlySpan<byte> Key(nint key) => TKey.BytesAt(key);

    private static int SharedPrefix(ReadOnlySpan<nint> keys)
    {
        var first = Key(keys[0]);
        var shared = first.Length;
        for (var i = 1; i < keys.Length && shared > 0; i++)
        {
            FetchAhead(keys, i, shared);
            if (!Key(keys[i]).StartsWith(first[..shared]))
            {
                shared = first[..shared].CommonPrefixLength(Key(keys[i]));
            }
        }

        return shared;
    }

    /// <summary>Eight bytes from an offset on, with zeros behind the key's end.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Window(ReadOnlySpan<byte> key, int from)
    {
        var missing = from + sizeof(ulong) - key.Length;
        if (missing <= 0)
        {
            return BinaryPrimitives.ReadUInt64BigEndian(key[from..]);
        }

        return missing == sizeof(ulong) ? 0 : LastWord(key) << (8 * missing);
    }

    /// <summary>The last eight bytes of a key, or all of a shorter one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong LastWord(ReadOnlySpan<byte> key)
    {
        if (key.Length >= sizeof(ulong))
        {
            return BinaryPrimitives.ReadUInt64BigEndian(key[^sizeof(ulong)..]);
        }

        var word = 0UL;
        foreach (var next in key)
        {
            word = (word << 8) | next;
        }

        return word;
    }
}
