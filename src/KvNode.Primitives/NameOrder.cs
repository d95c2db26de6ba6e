using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode;

/// <summary>The order of keys and of the names of items.</summary>
public static class NameOrder
{
    /// <summary>Compares two names in byte order. Most names differ within their first 16 bytes, which takes no call.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        var shared = Math.Min(left.Length, right.Length);
        if (shared >= sizeof(ulong))
        {
            var offset = WordAt(left, 0) == WordAt(right, 0) ? Math.Min(shared - sizeof(ulong), sizeof(ulong)) : 0;
            var leftWord = WordAt(left, offset);
            var rightWord = WordAt(right, offset);
            if (leftWord != rightWord)
            {
                return BinaryPrimitives.ReverseEndianness(leftWord) < BinaryPrimitives.ReverseEndianness(rightWord) ? -1 : 1;
            }
        }

        return left.SequenceCompareTo(right);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong WordAt(ReadOnlySpan<byte> name, int offset) => Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref MemoryMarshal.GetReference(name), offset));
}
