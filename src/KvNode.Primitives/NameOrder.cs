using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace KvNode;

/// <summary>The order of keys and of the names of items.</summary>
public static class NameOrder
{
    // A longer beginning that two names share is left to the library, which has wider vectors.
    private const int InlineBytesMax = 48;

    /// <summary>Compares two names in byte order, without a call if they are short. The names of neighbors share a long beginning: an item's begins with
    /// 9 bytes for its collection and kind, and often goes on with a time or a score.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        var shared = Math.Min(left.Length, right.Length);
        if (shared < sizeof(ulong))
        {
            return left.SequenceCompareTo(right);
        }

        ref var leftStart = ref MemoryMarshal.GetReference(left);
        ref var rightStart = ref MemoryMarshal.GetReference(right);
        if (shared <= Vector128<byte>.Count)
        {
            // The second word overlaps the first one.
            var offset = WordAt(ref leftStart, 0) == WordAt(ref rightStart, 0) ? shared - sizeof(ulong) : 0;
            var leftWord = WordAt(ref leftStart, offset);
            var rightWord = WordAt(ref rightStart, offset);
            if (leftWord == rightWord)
            {
                return left.Length - right.Length;
            }

            return BinaryPrimitives.ReverseEndianness(leftWord) < BinaryPrimitives.ReverseEndianness(rightWord) ? -1 : 1;
        }

        // The last vector overlaps the one before it.
        var last = (nuint)(shared - Vector128<byte>.Count);
        for (nuint at = 0; at < InlineBytesMax; at = Math.Min(at + (nuint)Vector128<byte>.Count, last))
        {
            var equal = Vector128.Equals(Vector128.LoadUnsafe(ref leftStart, at), Vector128.LoadUnsafe(ref rightStart, at)).ExtractMostSignificantBits();
            if (equal != ushort.MaxValue)
            {
                at += (nuint)BitOperations.TrailingZeroCount(~equal);
                return Unsafe.Add(ref leftStart, at) - Unsafe.Add(ref rightStart, at);
            }

            if (at == last)
            {
                return left.Length - right.Length;
            }
        }

        return left.SequenceCompareTo(right);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong WordAt(ref byte start, int offset) => Unsafe.ReadUnaligned<ulong>(ref Unsafe.Add(ref start, offset));
}
