using KvNode.Storage;

namespace KvNode.Commands.Types;

/// <summary>How a value's elements stand in a payload.</summary>
internal enum RdbForm : byte
{
    Strings,

    /// <summary>Strings and scores by turns; the scores are text.</summary>
    TextScores,

    /// <inheritdoc cref="TextScores"/>
    BinaryScores,
    ZipMap,
    ZipList,
    ListPack,
    IntSet,
    QuickList,
}

/// <summary>A value in Redis's RDB format, whatever its encoding: its elements one after the other.</summary>
/// <remarks>
/// <para>A string is one element, a set has its members, a hash has fields and values by turns, a sorted set members and scores. A
/// further type of value is a row of <see cref="TryFindType"/>, and a form where it has one of its own.</para>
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
    private int _level;
    private int _numberBytes;
    private long _count;
    private long _read;

    public ValueKind Kind { get; private set; }

    /// <summary>There is a further element.</summary>
    public readonly bool HasMore => _form == RdbForm.QuickList ? _pieces.HasMore :
        IsPlain(_form) || _form == RdbForm.IntSet ? _read < _count : !_packed.IsEmpty && _packed[0] != End;

    /// <summary>As many elements as announced were read, and nothing stands behind them.</summary>
    public readonly bool IsComplete => _form == RdbForm.QuickList ? _pieces.IsComplete :
        (_read == _count || _count == Unknown)
        && (IsPlain(_form) ? _strings.IsAtEnd : _form == RdbForm.IntSet || (_packed.Length == 1 && !HasMore));

    /// <param name="bytes">The type and the value.</param>
    /// <param name="packed">Holds the elements while they are read, if they are one compressed string.</param>
    /// <param name="level">The cluster level, which says what is accepted.</param>
    /// <returns>False when the bytes are wrong, or of a type that this program does not have.</returns>
    public static bool TryOpen(ReadOnlySpan<byte> bytes, RdbScratch packed, out RdbValue value, int level = ClusterLevel.OfThisProgram)
    {
        value = new RdbValue { _strings = new RdbReader(bytes[1..]), _count = 1, _level = level };
        if (!TryFindType(bytes[0], out var kind, out value._form))
        {
            return false;
        }

        value.Kind = kind;
        if (value._form == RdbForm.QuickList)
        {
            var isCounted = value._strings.TryReadCount(out var pieces);
            value._pieces = new QuickList(value._strings, pieces, hasContainers: bytes[0] == 18, packed, level);
            return isCounted;
        }

        if (!IsPlain(value._form))
        {
            return value._strings.TryReadString(packed, out var blob) && value._strings.IsAtEnd && value.TryUnpack(blob);
        }

        if (kind == ValueKind.String)
        {
            return true;
        }

        var isRight = value._strings.TryReadCount(out var items);
        value._count = items * ElementsOf(kind);
        return isRight;
    }

    /// <summary>A value can be of this type.</summary>
    public static bool Knows(byte type) => TryFindType(type, out _, out _) || RdbStreamReader.Reads(type);

    /// <summary>How much reading a value would give, right or wrong as it may be. It looks into no packed form but the pieces of a list.</summary>
    /// <param name="bytes">The type, the value, and perhaps more.</param>
    /// <returns>Bytes of all elements together, and the most elements that there can be.</returns>
    public static (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty && RdbStreamReader.Reads(bytes[0]))
        {
            return RdbStreamEntries.Measure(bytes);
        }

        if (bytes.IsEmpty || !TryFindType(bytes[0], out var kind, out var form))
        {
            return default;
        }

        using var scratch = new RdbScratch();
        if (form == RdbForm.QuickList)
        {
            return TryOpen(bytes, scratch, out var list) ? list._pieces.Measure() : default;
        }

        var strings = new RdbReader(bytes[1..]);
        var count = 1L;
        if (IsPlain(form) && kind != ValueKind.String)
        {
            _ = strings.TryReadCount(out count);
            count *= ElementsOf(kind);
        }

        var (textBytes, elements) = (0L, 0L);
        for (; elements < count; elements++)
        {
            var length = 0L;
            if (!(IsScore(form, elements) ? strings.TryReadScore(form == RdbForm.BinaryScores, scratch, out _) : strings.TrySkipString(out length)))
            {
                break;
            }

            textBytes += length;
        }

        return (textBytes, IsPlain(form) ? elements : textBytes / PackedElementBytesMin);
    }

    /// <summary>The longest member of a set or a sorted set, or field of a hash. 0 for other types.</summary>
    public static int LongestName(ReadOnlySpan<byte> bytes)
    {
        using var packed = new RdbScratch();
        using var scratch = new RdbScratch();
        var longest = 0;
        if (!bytes.IsEmpty && TryOpen(bytes, packed, out var value) && value.Kind is ValueKind.Set or ValueKind.SortedSet or ValueKind.Hash)
        {
            for (var i = 0; value.HasMore && value.TryRead(scratch, out var element); i++)
            {
                longest = i % ElementsOf(value.Kind) == 0 ? Math.Max(longest, element.Length) : longest;
            }
        }

        return longest;
    }

    /// <summary>Reads the next element; there is one.</summary>
    /// <param name="scratch">Not the one of <see cref="TryOpen"/>.</param>
    /// <param name="element">Valid until the scratch is used again.</param>
    public bool TryRead(RdbScratch scratch, out ReadOnlySpan<byte> element)
    {
        var isValue = _read++ % 2 == 1;
        return _form switch
        {
            RdbForm.QuickList => _pieces.TryRead(scratch, out element),
            RdbForm.TextScores or RdbForm.BinaryScores when isValue =>
                _strings.TryReadScore(_form == RdbForm.BinaryScores, scratch, out element),
            RdbForm.Strings or RdbForm.TextScores or RdbForm.BinaryScores => _strings.TryReadString(scratch, out element),
            RdbForm.ZipMap => ZipMap.TryRead(ref _packed, isValue, out element),
            RdbForm.ZipList => ZipList.TryRead(ref _packed, scratch, out element),
            RdbForm.IntSet => TryReadNumber(scratch, out element),
            _ => ListPack.TryRead(ref _packed, scratch, _level, out element),
        };
    }

    /// <summary>PERSISTED by every Redis: the type of a value and its form by the first byte.</summary>
    private static bool TryFindType(byte type, out ValueKind kind, out RdbForm form)
    {
        (kind, form) = type switch
        {
            1 => (ValueKind.List, RdbForm.Strings),
            2 => (ValueKind.Set, RdbForm.Strings),
            3 => (ValueKind.SortedSet, RdbForm.TextScores),
            4 => (ValueKind.Hash, RdbForm.Strings),
            5 => (ValueKind.SortedSet, RdbForm.BinaryScores),
            9 => (ValueKind.Hash, RdbForm.ZipMap),
            10 => (ValueKind.List, RdbForm.ZipList),
            11 => (ValueKind.Set, RdbForm.IntSet),
            12 => (ValueKind.SortedSet, RdbForm.ZipList),
            13 => (ValueKind.Hash, RdbForm.ZipList),
            14 => (ValueKind.List, RdbForm.QuickList),
            16 => (ValueKind.Hash, RdbForm.ListPack),
            17 => (ValueKind.SortedSet, RdbForm.ListPack),
            18 => (ValueKind.List, RdbForm.QuickList),
            20 => (ValueKind.Set, RdbForm.ListPack),
            _ => (ValueKind.String, RdbForm.Strings),
        };
        return type == 0 || kind != ValueKind.String;
    }

    private static int ElementsOf(ValueKind kind) => kind is ValueKind.Hash or ValueKind.SortedSet ? 2 : 1;

    /// <summary>The elements stand in the payload itself, not in a string of it.</summary>
    private static bool IsPlain(RdbForm form) => form is RdbForm.Strings or RdbForm.TextScores or RdbForm.BinaryScores;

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
