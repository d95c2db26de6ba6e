using System.Buffers.Binary;
using System.Runtime.InteropServices;
using KvNode.Search.Schemas;

namespace KvNode.Search.Records.Vectors;

/// <summary>A float that each vector has in a <see cref="CodeBlock"/>. PERSISTED.</summary>
internal enum CodeColumn
{
    /// <summary>The part of a distance that needs no query: the residual's square, or for IP its product with the center.</summary>
    Term,

    /// <summary>The code times this stands for the residual.</summary>
    Scale,

    /// <summary>The error in a product with a query of length 1: its bound for bytes, and its standard deviation for signs. Infinity: the code tells nothing.</summary>
    Error,

    /// <summary>Of the residual.</summary>
    Length,
}

/// <summary>The codes of some vectors, of either bytes or signs. A code stands for a residual: the vector minus the block's center. A block never changes.</summary>
/// <remarks>PERSISTED, little-endian. Slots are the count, rounded up to whole groups.
/// <code>
/// count 4 | zeros 12 | center | the documents' numbers, ascending, 8 for each slot | each CodeColumn, 4 for each slot | codes
/// </code>
/// Bytes follow each other vector by vector. Each 16 coordinates have the order 0, 8, 1, 9 and so on, so two shifts widen them.
/// Signs and their center are taken after the <see cref="Rotation"/>. A group has one byte of each of its vectors, then the next byte of each.</remarks>
internal readonly ref struct CodeBlock(ReadOnlySpan<byte> record, int width)
{
    public const int GroupCodes = 32;
    public const int CenterAt = 16;

    private const int Columns = (int)CodeColumn.Length + 1;

    private readonly ReadOnlySpan<byte> _record = record;

    public int Count { get; } = MemoryMarshal.Read<int>(record);

    public int Slots => (Count + GroupCodes - 1) & -GroupCodes;

    public int NumbersAt => CenterAt + (width * sizeof(float));

    public int CodesAt => StartOf(CodeColumn.Term) + (Columns * Slots * sizeof(float));

    public ReadOnlySpan<float> Center => MemoryMarshal.Cast<byte, float>(_record[CenterAt..NumbersAt]);

    public ReadOnlySpan<long> Numbers => MemoryMarshal.Cast<byte, long>(_record[NumbersAt..])[..Count];

    public ReadOnlySpan<byte> Codes => _record[CodesAt..];

    public ReadOnlySpan<float> this[CodeColumn column] => MemoryMarshal.Cast<byte, float>(_record[StartOf(column)..])[..Slots];

    /// <param name="serial">Tells the blocks of a generation apart.</param>
    public static byte[] NameOf(byte kind, Field field, long generation, long lastNumber, long serial = 0)
    {
        Span<byte> numbers = stackalloc byte[3 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(numbers, generation);
        BinaryPrimitives.WriteInt64BigEndian(numbers[sizeof(long)..], lastNumber);
        BinaryPrimitives.WriteInt64BigEndian(numbers[(2 * sizeof(long))..], serial);
        return [.. Items.Of(kind, field), .. numbers];
    }

    /// <summary>The position of a slot's signs in its group: each 16 are transposed as a square.</summary>
    public static int LaneOf(int slot) => (slot & 16) | ((slot & 3) << 2) | ((slot >> 2) & 3);

    public int StartOf(CodeColumn column) => NumbersAt + (Slots * (sizeof(long) + ((int)column * sizeof(float))));
}
