using System.Buffers;
using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>A copy of a record's name with its table in front, from which a bound of a dead stretch is made. Its owner clears it.</summary>
internal struct DeadName
{
    public const int TableBytes = sizeof(ushort);

    // Each key fits. A buffer holds so few longer members that a walk passes them faster than it would compare them for a jump.
    private const int WholeBytesMax = 128 * 1024;

    // A longer name is cut to this, and its stretch becomes a little shorter.
    private const int CutBytes = 1024;

    private byte[]? _bytes;
    private int _length;
    private bool _isCut;

    private readonly ReadOnlySpan<byte> Bytes => _bytes.AsSpan(0, _length);

    public static int TableOf(byte[] bound) => BinaryPrimitives.ReadUInt16BigEndian(bound);

    public static byte[] BoundOf(int table, ReadOnlySpan<byte> name) => [(byte)(table >> 8), (byte)table, .. name];

    public void Set(int table, ReadOnlySpan<byte> name)
    {
        _isCut = name.Length > WholeBytesMax;
        name = _isCut ? name[..CutBytes] : name;
        if (_bytes is null || _bytes.Length < TableBytes + name.Length)
        {
            Clear();
            _bytes = ArrayPool<byte>.Shared.Rent(TableBytes + name.Length);
        }

        BinaryPrimitives.WriteUInt16BigEndian(_bytes, (ushort)table);
        name.CopyTo(_bytes.AsSpan(TableBytes));
        _length = TableBytes + name.Length;
    }

    public void Clear()
    {
        if (_bytes is not null)
        {
            ArrayPool<byte>.Shared.Return(_bytes);
            _bytes = null;
        }
    }

    /// <summary>The name itself, unless it is cut: then a short name behind it.</summary>
    public readonly byte[] AtOrAbove() => _isCut ? Above() : Bytes.ToArray();

    /// <summary>The next name there can be, unless this one is cut: then a short name behind it.</summary>
    public readonly byte[] Above()
    {
        if (!_isCut)
        {
            return [.. Bytes, 0];
        }

        // The number of the table stands in front, and is never 65,535.
        var above = KeyRange.EndOf(Bytes)!;
        return above.Length < TableBytes ? [.. above, 0] : above;
    }

    /// <summary>The name itself, or its beginning if it is cut.</summary>
    public readonly byte[] AtOrBelow() => Bytes.ToArray();

    /// <summary>The end of a stretch that has this name as its last one, and no name behind it.</summary>
    public readonly byte[] End() => _isCut ? AtOrBelow() : Above();
}
