namespace KvNode.Commands.Types.SortedSets;

/// <summary>One end of a range of members by their names: <c>[name</c>, <c>(name</c>, <c>-</c> or <c>+</c>.</summary>
internal readonly ref struct NameBound
{
    // -: before all names, +: behind all of them.
    private readonly byte _sign;

    private NameBound(byte sign, ReadOnlySpan<byte> name)
    {
        _sign = sign is (byte)'-' or (byte)'+' ? sign : (byte)0;
        IsExclusive = sign == (byte)'(';
        Name = name;
    }

    public ReadOnlySpan<byte> Name { get; }

    /// <summary>It is a name, not an end of all names.</summary>
    public bool IsName => _sign == 0;

    /// <summary>The name itself is outside of the range.</summary>
    public bool IsExclusive { get; }

    public static bool TryParse(ReadOnlySpan<byte> text, out NameBound bound)
    {
        bound = text.IsEmpty ? default : new NameBound(text[0], text[1..]);
        return !text.IsEmpty && (text[0] is (byte)'[' or (byte)'(' || (text.Length == 1 && text[0] is (byte)'-' or (byte)'+'));
    }

    /// <summary>As the lower end, it lets the name in.</summary>
    public bool IsBelow(ReadOnlySpan<byte> name) =>
        IsName ? name.SequenceCompareTo(Name) >= (IsExclusive ? 1 : 0) : _sign == (byte)'-';

    /// <summary>As the upper end, it lets the name in.</summary>
    public bool IsAbove(ReadOnlySpan<byte> name) =>
        IsName ? name.SequenceCompareTo(Name) <= (IsExclusive ? -1 : 0) : _sign == (byte)'+';
}
