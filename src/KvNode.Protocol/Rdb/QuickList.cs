namespace KvNode.Protocol.Rdb;

/// <summary>Redis's form of a list: small pieces, one after the other.</summary>
/// <remarks>
/// <code>
/// number of pieces, then for each         string: a zip list                        type 14
///                             container 2, string: a list pack                      type 18
///                             container 1, string: an element by itself
/// </code>
/// </remarks>
/// <param name="blobs">Holds the piece that is being read, if its string is compressed.</param>
/// <param name="takesShortLengths">See <see cref="ListPack.TryRead"/>.</param>
internal ref struct QuickList(RdbReader strings, long pieces, bool hasContainers, RdbScratch blobs, bool takesShortLengths)
{
    private const byte End = 0xFF;
    private const int Plain = 1;
    private const int Packed = 2;
    private const int LongCount = ushort.MaxValue;

    private RdbReader _strings = strings;
    private ReadOnlySpan<byte> _entries;
    private long _pieces = pieces;
    private int _left;

    /// <summary>There is a further element.</summary>
    public readonly bool HasMore => _pieces > 0 || !IsPieceOver;

    public readonly bool IsComplete => !HasMore && IsPieceWhole && _strings.IsAtEnd;

    private readonly bool IsPieceOver => _entries.IsEmpty || _entries[0] == End;

    private readonly bool IsPieceWhole => _entries.Length <= 1 && _left is 0 or LongCount;

    /// <inheritdoc cref="RdbValue.TryRead"/>
    public bool TryRead(RdbScratch scratch, out ReadOnlySpan<byte> element)
    {
        element = default;
        if (IsPieceOver)
        {
            _pieces--;
            if (!IsPieceWhole || !TryOpenPiece(out var plain))
            {
                return false;
            }

            if (plain)
            {
                element = _entries;
                _entries = default;
                return true;
            }
        }

        if (_left == 0)
        {
            // The piece has announced fewer, and the gate has counted these.
            return false;
        }

        _left -= _left == LongCount ? 0 : 1;
        return hasContainers ? ListPack.TryRead(ref _entries, scratch, takesShortLengths, out element) : ZipList.TryRead(ref _entries, scratch, out element);
    }

    /// <inheritdoc cref="RdbValue.Measure"/>
    public (long TextBytes, long ElementsMax) Measure(long textBytesMax)
    {
        var (textBytes, elements) = (0L, 0L);
        for (; _pieces > 0 && textBytes <= textBytesMax && TryOpenPiece(out var isPlain); _pieces--)
        {
            textBytes += _entries.Length;
            elements += isPlain ? 1 : _left == LongCount ? _entries.Length / RdbValue.PackedElementBytesMin : _left;
        }

        return (textBytes, elements);
    }

    private bool TryOpenPiece(out bool isPlain)
    {
        long container = Packed;
        var isRight = !hasContainers || _strings.TryReadCount(out container);
        isPlain = container == Plain;
        if (!isRight || (!isPlain && container != Packed) || !_strings.TryReadString(blobs, out var blob))
        {
            return false;
        }

        if (isPlain)
        {
            _entries = blob;
            _left = 0;
            return true;
        }

        return hasContainers ? ListPack.TryOpen(blob, out _entries, out _left) : ZipList.TryOpen(blob, out _entries, out _left);
    }
}
