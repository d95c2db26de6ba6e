using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>
/// Sorts keys by the eight bytes after what they all share, as numbers. Keys with equal numbers, such as those of one prefix or one collection,
/// are sorted in the same way. Whole keys are compared only as the last resort.
/// </summary>
internal static unsafe class KeySorter
{
    // Keys that differ only in their trailing zeros have equal numbers in every round.
    private const int RoundsMax = 6;

    /// <summary>Sorts pointers to <see cref="BufferKey"/> by table and key, in byte order. <paramref name="windows"/> is scratch.</summary>
    public static void Sort(Span<nint> keys, Span<ulong> windows) => Sort(keys, windows, RoundsMax);

    public static bool IsSorted(ReadOnlySpan<nint> keys)
    {
        for (var i = 1; i < keys.Length; i++)
        {
            if (Key(keys[i - 1]).SequenceCompareTo(Key(keys[i])) > 0)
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
    public static int LowerBound(ReadOnlySpan<nint> keys, byte table, ReadOnlySpan<byte> key)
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

    private static void Sort(Span<nint> keys, Span<ulong> windows, int rounds)
    {
        if (keys.Length < 2)
        {
            return;
        }

        if (rounds == 0)
        {
            keys.Sort(static (left, right) => Key(left).SequenceCompareTo(Key(right)));
            return;
        }

        var shared = SharedPrefix(keys);
        for (var i = 0; i < keys.Length; i++)
        {
            windows[i] = Window(Key(keys[i]), shared);
        }

        windows = windows[..keys.Length];
        windows.Sort(keys);
        for (var start = 0; start < keys.Length;)
        {
            var end = start + 1;
            while (end < keys.Length && windows[end] == windows[start])
            {
                end++;
            }

            Sort(keys[start..end], windows[start..end], rounds - 1);
            start = end;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ReadOnlySpan<byte> Key(nint key) => BufferKey.Sorted((BufferKey*)key);

    private static int SharedPrefix(ReadOnlySpan<nint> keys)
    {
        var first = Key(keys[0]);
        var shared = first.Length;
        foreach (var key in keys[1..])
        {
            shared = Math.Min(shared, first[..shared].CommonPrefixLength(Key(key)));
        }

        return shared;
    }

    private static ulong Window(ReadOnlySpan<byte> key, int from)
    {
        var rest = key[from..];
        if (rest.Length >= 8)
        {
            return BinaryPrimitives.ReadUInt64BigEndian(rest);
        }

        Span<byte> padded = stackalloc byte[8];
        padded.Clear();
        rest.CopyTo(padded);
        return BinaryPrimitives.ReadUInt64BigEndian(padded);
    }
}
