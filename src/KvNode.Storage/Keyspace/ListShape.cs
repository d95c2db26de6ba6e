using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace KvNode.Storage;

/// <summary>The part of a head that leads to the elements of a list in pieces. The list is a run of single records at the front, a tree of
/// <see cref="ListPiece"/>s, and a run at the back. Each of the three may be empty. It is a node's own.</summary>
/// <remarks>PERSISTED: the fields in their order, 8 bytes each, big-endian.</remarks>
[StructLayout(LayoutKind.Sequential)]
internal struct ListShape
{
    public const int Bytes = 9 * sizeof(long);

    /// <summary>The records under the list's id, of all kinds.</summary>
    public long Records;

    /// <summary>The last number that a record of the tree has got.</summary>
    public long LastNumber;

    /// <summary>The number of the tree's top node; 0: there is no tree.</summary>
    public long Root;

    /// <summary>The front run begins at this number. No record of the kind <see cref="ListPiece.Run"/> has a lower one.</summary>
    public long Low;

    /// <summary>The back run ends before this number. All records of that kind have a lower one.</summary>
    public long High;

    public long FrontCount;
    public long BackCount;

    /// <summary>So many of the tree's first elements were removed. A pop only counts here, so it rewrites no block and no node. A single record among
    /// these elements is deleted already.</summary>
    public long FrontSkip;

    /// <summary>The same for the tree's last elements.</summary>
    public long BackSkip;

    public readonly ListPiece FrontRun => new(ListPiece.Run, Low, FrontCount);

    public readonly ListPiece BackRun => new(ListPiece.Run, High - BackCount, BackCount);

    /// <summary>Describes a list that has one record for each element, named by its position.</summary>
    /// <param name="isFront">The elements count as the front run, and not as the back run.</param>
    public static ListShape OfPlain(long first, long count, bool isFront) =>
        new() { Records = count, Low = first, High = first + count, FrontCount = isFront ? count : 0, BackCount = isFront ? 0 : count };

    // All supported processors are little-endian.
    public static ListShape Read(ReadOnlySpan<byte> stored)
    {
        var shape = default(ListShape);
        BinaryPrimitives.ReverseEndianness(MemoryMarshal.Cast<byte, long>(stored[..Bytes]), MemoryMarshal.Cast<ListShape, long>(new Span<ListShape>(ref shape)));
        return shape;
    }

    public readonly void Write(Span<byte> target) =>
        BinaryPrimitives.ReverseEndianness(MemoryMarshal.Cast<ListShape, long>(new ReadOnlySpan<ListShape>(in this)), MemoryMarshal.Cast<byte, long>(target[..Bytes]));

    /// <summary>The whole tree of a list of this length, with its removed elements.</summary>
    public readonly ListPiece TreeOf(long count) => new(ListPiece.Node, Root, count - FrontCount - BackCount + FrontSkip + BackSkip);
}

/// <summary>Consecutive elements of a list, and the records that hold them.</summary>
/// <remarks>
/// PERSISTED. The kind and the number are the name of an item.
/// <code>
/// piece   kind 1 | number 8 | elements 8
/// i       a node: its pieces. All leaves of a tree have the same depth
/// l       an element. The piece is a run of such records with consecutive numbers
/// o       a long element that was put into the middle, where no number of the kind l is free
/// p       a block: the length of each element 1 | the elements
/// </code>
/// </remarks>
internal readonly record struct ListPiece(byte Kind, long Number, long Count)
{
    public const byte Node = (byte)'i';
    public const byte Run = (byte)'l';
    public const byte Lone = (byte)'o';
    public const byte Block = (byte)'p';

    public const int Bytes = 1 + (2 * sizeof(long));

    /// <summary>The length of a record's key.</summary>
    public const int NameBytes = Layout.ItemPrefixBytes + sizeof(long);

    /// <summary>Each element is a record.</summary>
    public bool HasSingles => Kind is Run or Lone;

    public static ListPiece Read(ReadOnlySpan<byte> stored) => new(stored[0], BinaryPrimitives.ReadInt64BigEndian(stored[1..]), CountOf(stored));

    public static long CountOf(ReadOnlySpan<byte> stored) => BinaryPrimitives.ReadInt64BigEndian(stored[(1 + sizeof(long))..]);

    /// <summary>Writes the key of a record in the table of items.</summary>
    public static ReadOnlySpan<byte> Name(Span<byte> target, ulong id, byte kind, long number)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, id);
        target[sizeof(ulong)] = kind;
        BinaryPrimitives.WriteInt64BigEndian(target[Layout.ItemPrefixBytes..], number);
        return target[..NameBytes];
    }

    /// <summary>The bytes of the elements that have these lengths.</summary>
    public static int Sum(ReadOnlySpan<byte> lengths)
    {
        var sum = 0;
        for (; lengths.Length >= Vector128<byte>.Count; lengths = lengths[Vector128<byte>.Count..])
        {
            var (lower, upper) = Vector128.Widen(Vector128.Create(lengths));
            sum += Vector128.Sum(lower + upper);
        }

        foreach (var length in lengths)
        {
            sum += length;
        }

        return sum;
    }

    public void Write(Span<byte> target)
    {
        target[0] = Kind;
        BinaryPrimitives.WriteInt64BigEndian(target[1..], Number);
        BinaryPrimitives.WriteInt64BigEndian(target[(1 + sizeof(long))..], Count);
    }

    /// <summary>A part of a piece that <see cref="HasSingles"/>.</summary>
    public ListPiece Slice(long from, long count) => new(Kind, Number + from, count);

    /// <summary>The offset of an element in the record of a block. For the index <see cref="Count"/> it is the record's length.</summary>
    public int OffsetIn(ReadOnlySpan<byte> block, long index) => (int)Count + Sum(block[..(int)index]);
}
