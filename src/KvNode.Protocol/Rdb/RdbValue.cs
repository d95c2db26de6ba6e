namespace KvNode.Protocol.Rdb;

/// <summary>A value in Redis's RDB format, whatever its encoding: its elements one after the other.</summary>
/// <remarks>
/// <para>A string is one element, a set has its members, a hash has fields and values by turns, a sorted set members and scores.</para>
/// <para>The bytes may come from anybody. Reading them takes no more memory than they justify, and nothing is accepted that
/// contradicts itself.</para>
/// </remarks>
internal ref struct RdbValue
{
    // The header does not say how many elements there are.
    private const long Unknown = -1;
    private const byte End = 0xFF;

    /// <summary>No element of a packed form is shorter.</summary>
    public const int PackedElementBytesMin = 2;

    private RdbReader _strings;
    private QuickList _pieces;
    private ReadOnlySpan<byte> _packed;
    private RdbForm _form;
    private bool _takesShortLengths;
    private int _numberBytes;
    private long _count;
    private long _read;

    /// <summary>There is a further element.</summary>
    public readonly bool HasMore => IsQuickList(_form) ? _pieces.HasMore :
        IsPlain(_form) || _form == RdbForm.IntSet ? _read < _count : !_packed.IsEmpty && _packed[0] != End;

    /// <summary>The element for a score is 8 bytes, little-endian. In the other forms it is text.</summary>
    public readonly bool HasBinaryScores => _form == RdbForm.BinaryScores;

    /// <summary>As many elements as announced were read, and nothing stands behind them.</summary>
    public readonly bool IsComplete => IsQuickList(_form) ? _pieces.IsComplete :
        (_read == _count || _count == Unknown)
        && (IsPlain(_form) ? _strings.IsAtEnd : _form == RdbForm.IntSet || (_packed.Length == 1 && !HasMore));

    /// <param name="bytes">The type and the value.</param>
    /// <param name="packed">Holds the elements while they are read, if they are one compressed string.</param>
    /// <param name="takesShortLengths">See <see cref="ListPack.TryRead"/>.</param>
    /// <returns>False when the bytes are wrong.</returns>
    public static bool TryOpen(ReadOnlySpan<byte> bytes, RdbEncoding encoding, RdbScratch packed, bool takesShortLengths, out RdbValue value)
    {
        var form = encoding.Form;
        value = new RdbValue { _strings = new RdbReader(bytes[1..]), _form = form, _takesShortLengths = takesShortLengths };
        if (IsQuickList(form))
        {
            var isCounted = value._strings.TryReadCount(out var pieces);
            value._pieces = new QuickList(value._strings, pieces, hasContainers: form == RdbForm.ListPacks, packed, takesShortLengths);
            return isCounted;
        }

        if (!IsPlain(form))
        {
            return value._strings.TryReadString(packed, out var blob) && value._strings.IsAtEnd && value.TryUnpack(blob);
        }

        var items = 1L;
        var isRight = form == RdbForm.String || value._strings.TryReadCount(out items);
        value._count = items * encoding.Width;
        return isRight;
    }

    /// <summary>How much reading a value would give, right or wrong as it may be. It looks into no packed form but the pieces of a list.</summary>
    /// <param name="bytes">The type, the value, and perhaps more.</param>
    /// <param name="textBytesMax">It may stop beyond this.</param>
    /// <returns>Bytes of all elements together, and the most elements that there can be.</returns>
    public static (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes, RdbEncoding encoding, long textBytesMax)
    {
        using var scratch = new RdbScratch();
        var form = encoding.Form;
        if (IsQuickList(form))
        {
            return TryOpen(bytes, encoding, scratch, takesShortLengths: true, out var list) ? list._pieces.Measure(textBytesMax) : default;
        }

        var strings = new RdbReader(bytes[1..]);
        var count = 1L;
        if (IsPlain(form) && form != RdbForm.String)
        {
            _ = strings.TryReadCount(out count);
            count *= encoding.Width;
        }

        var (textBytes, elements) = (0L, 0L);
        for (; elements < count; elements++)
        {
            var length = 0L;
            if (!(IsScore(form, elements) ? strings.TryReadScore(form == RdbForm.BinaryScores, out _) : strings.TrySkipString(out length)))
            {
                break;
            }

            textBytes += length;
        }

        return (textBytes, IsPlain(form) ? elements : textBytes / PackedElementBytesMin);
    }

    /// <summary>Reads the next element; there is one.</summary>
    /// <param name="scratch">Not the one of <see cref="TryOpen"/>.</param>
    /// <param name="element">Valid until the scratch is used again.</param>
    public bool TryRead(RdbScratch scratch, out ReadOnlySpan<byte> element)
    {
        var isValue = _read++ % 2 == 1;
        return _form switch
        {
            RdbForm.ZipLists or RdbForm.ListPacks => _pieces.TryRead(scratch, out element),
            RdbForm.TextScores or RdbForm.BinaryScores when isValue => _strings.TryReadScore(HasBinaryScores, out element),
            RdbForm.String or RdbForm.Strings or RdbForm.TextScores or RdbForm.BinaryScores => _strings.TryReadString(scratch, out element),
            RdbForm.ZipMap => ZipMap.TryRead(ref _packed, isValue, out element),
            RdbForm.ZipList => ZipList.TryRead(ref _packed, scratch, out element),
            RdbForm.IntSet => TryReadNumber(scratch, out element),
            RdbForm.ListPack => ListPack.TryRead(ref _packed, scratch, _takesShortLengths, out element),
            _ => throw new InvalidOperationException($"a {_form} has no elements"),
        };
    }

    private static bool IsQuickList(RdbForm form) => form is RdbForm.ZipLists or RdbForm.ListPacks;

    /// <summary>The elements stand in the payload itself, not in a string of it.</summary>
    private static bool IsPlain(RdbForm form) => form is RdbForm.String or RdbForm.Strings or RdbForm.TextScores or RdbForm.BinaryScores;

    private static bool IsScore(RdbForm form, long element) =>
        form is RdbForm.TextScores or RdbForm.BinaryScores && element % 2 == 1;

    private bool TryReadNumber(RdbScratch scratch, out ReadOnlySpan<byte> element)
    {
        element = scratch.Print(RdbNumber.Read(_packed[.._numberBytes]));
        _packed = _packed[_numberBytes..];
        return true;
    }

    private bool TryUnpack(ReadOnlySpan<byte> blob)
    {
        const int LongCount = ushort.MaxValue;
        var count = LongCount;
        var isRight = _form switch
        {
            RdbForm.ZipMap => TryOpenZipMap(blob, out _packed),
            RdbForm.ZipList => ZipList.TryOpen(blob, out _packed, out count),
            RdbForm.IntSet => IntSet.TryOpen(blob, out _packed, out _numberBytes, out count),
            _ => ListPack.TryOpen(blob, out _packed, out count),
        };
        _count = count == LongCount && _form != RdbForm.IntSet ? Unknown : count;
        return isRight;
    }

    // Its first byte counts fields, but not beyond 253: it says nothing that the end does not say.
    private static bool TryOpenZipMap(ReadOnlySpan<byte> blob, out ReadOnlySpan<byte> entries)
    {
        entries = blob.IsEmpty ? default : blob[1..];
        return !entries.IsEmpty;
    }
}
