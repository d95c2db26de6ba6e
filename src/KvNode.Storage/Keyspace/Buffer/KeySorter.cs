using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Rows of pointers to <see cref="BufferKey"/>, in the byte order of table and key.</summary>
internal static unsafe class KeySorter
{
    public static void Sort(Span<nint> keys) => WindowSort<SortedKey>.Sort(keys);

    /// <param name="scratch">At least <see cref="ScratchWordsOf"/> long.</param>
    public static void Sort(Span<nint> keys, Span<ulong> scratch) => WindowSort<SortedKey>.Sort(keys, scratch);

    public static int ScratchWordsOf(int keys) => WindowSort<SortedKey>.ScratchWordsOf(keys);

    /// <summary>The keys are in order, and no two are equal.</summary>
    public static bool Ascend(ReadOnlySpan<nint> keys)
    {
        for (var i = 1; i < keys.Length; i++)
        {
            if (NameOrder.Compare(SortedKey.BytesAt(keys[i - 1]), SortedKey.BytesAt(keys[i])) >= 0)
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

    private readonly struct SortedKey : ISortedKey
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static ReadOnlySpan<byte> BytesAt(nint key) => BufferKey.Sorted((BufferKey*)key);

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static void Prefetch(nint key, int offset)
        {
            CacheLine.Prefetch(&((BufferKey*)key)->Length);
            CacheLine.Prefetch((byte*)&((BufferKey*)key)->SortedTable + offset);
        }
    }
}
