using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Search.Records.Statistics;

/// <summary>The sizes of a document's text by which scorers divide. Both count with the weights of the fields.</summary>
/// <remarks>PERSISTED, little-endian. A block has both numbers for each of 32 neighboring documents. A block of zeros has no record.</remarks>
/// <param name="FrequencyMax">Of its most frequent word or stem.</param>
internal readonly record struct Norms(uint Length, uint FrequencyMax)
{
    public const int BlockDocuments = 32;
    public const int BlockBytes = BlockDocuments * Bytes;

    private const int Bytes = 2 * sizeof(uint);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Norms Read(ReadOnlySpan<byte> block, long number)
    {
        if (block.IsEmpty)
        {
            return default;
        }

        var own = block[OffsetOf(number)..];
        return new Norms(BinaryPrimitives.ReadUInt32LittleEndian(own), BinaryPrimitives.ReadUInt32LittleEndian(own[sizeof(uint)..]));
    }

    public void Write(Span<byte> block, long number)
    {
        var own = block[OffsetOf(number)..];
        BinaryPrimitives.WriteUInt32LittleEndian(own, Length);
        BinaryPrimitives.WriteUInt32LittleEndian(own[sizeof(uint)..], FrequencyMax);
    }

    private static int OffsetOf(long number) => (int)(number % BlockDocuments) * Bytes;
}
