using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>
/// Sorts keys by the eight bytes after what they all share, as numbers. Keys with equal numbers, such as those of one prefix or one collection,
/// are sorted in the same way. Whole keys are compared only as the last resort.
/// </summary>
internal static unsafe class KeySorter
{
    // Each round passes all its keys, and chosen keys could lose only one of them in each.
    private const int RoundsMax = 10;

    // For fewer keys, comparisons cost less than the counters of a radix sort.
    private const int RadixKeysMin = 256;

    // More scratch would stay on the large object heap until a full collection.
    private const int ManagedScratchKeysMax = 4096;

    // Each key would cost a cache miss.
    private const int FetchedAhead = 32;

    /// <summary>Sorts pointers to <see cref="BufferKey"/> by table and key, in byte order.</summary>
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

    /// <summary>The keys are in order, and no two are equal.</summary>
    public static bool Ascend(ReadOnlySpan<nint> keys)
    {
        for (var i = 1; i < keys.Length; i++)
        {
            if (Key(keys[i - 1]).SequenceCompareTo(Key(keys[i])) >= 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>One sorted row of two. It is quick when few keys are added to many.</summary>
    public static nint[] Merge(ReadOnlySpan<nint> keys, ReadOnlySpan<nint> added)
    {
        var merged = new nint[keys.Length + added.Length];
        for (var i = added.Length - 1; i >= 0; i--)
        {
            var key = (BufferKey*)added[i];
            var at = LowerBound(keys, key->Table, BufferKey.Bytes(key));
            keys[at..].CopyTo(merged.AsSpan(at + i + 1));
            merged[at + i] = added[i];
            keys = keys[..at];
        }

        keys.CopyTo(merged);
        return merged;
    }

    /// <summary>The position of the first key that is not before this one.</summary>
    public static int LowerBound(ReadOnlySpan<nint> keys, int table, ReadOnlySpan<byte> key)
    {
        if (keys.IsEmpty || BufferKey.Compare((BufferKey*)keys[0], table, key) >= 0)
        {
            // As in every run when a walk begins.
            return 0;
        }

        int low = 1, high = keys.Length;
        while (low < high)
        {
            var middle = (int)((uint)(low + high) / 2);
            if (BufferKey.Compare((BufferKey*)keys[middle], table, key) < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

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
            var key = (BufferKey*)keys[at + FetchedAhead];
            CacheLine.Prefetch(&key->Length);
            CacheLine.Prefetch((byte*)&key->SortedTable + offset + sizeof(ulong) - 1);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ReadOnlySpan<byte> Key(nint key) => BufferKey.Sorted((BufferKey*)key);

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

        // The word that ends with the key may begin in its BufferKey.
        var last = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(key)) + key.Length - sizeof(ulong);
        return missing == sizeof(ulong) ? 0 : BinaryPrimitives.ReadUInt64BigEndian(new ReadOnlySpan<byte>(last, sizeof(ulong))) << (8 * missing);
    }
}
