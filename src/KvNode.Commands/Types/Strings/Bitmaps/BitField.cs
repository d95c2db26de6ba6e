namespace KvNode.Commands.Types.Strings.Bitmaps;

internal enum BitFieldVerb : byte
{
    Get,
    Set,
    Add,
}

/// <summary>The treatment of a number that does not fit.</summary>
internal enum BitFieldOverflow : byte
{
    Wrap,
    Saturate,
    Fail,
}

/// <summary>A number of 1 to 64 bits somewhere in a string, and what BITFIELD does with it.</summary>
internal readonly record struct BitField(BitFieldVerb Verb, bool IsSigned, int Bits, long Offset, long Operand, BitFieldOverflow Overflow)
{
    /// <summary>A number of 64 bits that does not begin with a byte touches so many.</summary>
    public const int WindowBytes = 9;

    /// <summary>The offset of the number's first byte. Its window begins there.</summary>
    public int At => (int)(Offset >> 3);

    /// <summary>So many bytes have bits of the number.</summary>
    public int Bytes => ((int)(Offset & 7) + Bits + 7) >> 3;

    private Int128 Min => IsSigned ? -(Int128.One << (Bits - 1)) : 0;

    private Int128 Max => (Int128.One << (IsSigned ? Bits - 1 : Bits)) - 1;

    // How far the number is from the end of its window.
    private int Shift => (WindowBytes * 8) - (int)(Offset & 7) - Bits;

    /// <summary>The number in its window.</summary>
    public long Read(ReadOnlySpan<byte> bytes) => Extend((long)(ulong)(ReadWindow(bytes) >> Shift));

    /// <summary>Changes the number in its window.</summary>
    /// <param name="answer">The client's answer: the old number for SET, the new one for INCRBY.</param>
    /// <returns>False when the new number does not fit and the old one stays.</returns>
    public bool TryWrite(Span<byte> bytes, out long answer)
    {
        var old = Read(bytes);
        var number = Verb == BitFieldVerb.Add ? (Int128)old + Operand : IsSigned ? Operand : (Int128)(ulong)Operand;
        var fits = number >= Min && number <= Max;
        var kept = fits ? (long)number
            : Overflow == BitFieldOverflow.Saturate ? (long)(number > Max || IsTakenForAbove(number) ? Max : Min)
            : Extend((long)(ulong)(UInt128)number);
        answer = Verb == BitFieldVerb.Add ? kept : old;
        if (!fits && Overflow == BitFieldOverflow.Fail)
        {
            return false;
        }

        var mask = ((UInt128.One << Bits) - 1) << Shift;
        var window = (ReadWindow(bytes) & ~mask) | (((UInt128)(ulong)kept << Shift) & mask);
        for (var i = WindowBytes - 1; i >= 0; i--, window >>= 8)
        {
            bytes[i] = (byte)window;
        }

        return true;
    }

    /// <summary>Redis subtracts in 64 bits. SET of a number that is this far below the least one saturates to the greatest.</summary>
    private bool IsTakenForAbove(Int128 number) => Verb == BitFieldVerb.Set && IsSigned && Max - number > long.MaxValue;

    private static UInt128 ReadWindow(ReadOnlySpan<byte> bytes)
    {
        var window = UInt128.Zero;
        foreach (var single in bytes)
        {
            window = (window << 8) | single;
        }

        return window;
    }

    /// <summary>Makes a number of the lowest bits.</summary>
    private long Extend(long bits) => IsSigned ? bits << (64 - Bits) >> (64 - Bits) : bits & (long)(ulong.MaxValue >> (64 - Bits));
}
