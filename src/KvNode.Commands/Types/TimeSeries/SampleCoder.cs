using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>A stored sample has a time from 0 on, and a value that is finite or <see cref="NaN"/>.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct Sample(long Time, double Value)
{
    /// <summary>PERSISTED. The only NaN that a series stores, with the bits of C's NAN.</summary>
    public static double NaN => BitConverter.UInt64BitsToDouble(0x7FF8_0000_0000_0000);

    public bool IsNumber => !double.IsNaN(Value);

    /// <summary>Gives all values with the same text the same bits: a minus zero becomes zero, and any NaN becomes <see cref="NaN"/>.</summary>
    public static double Normalize(double value) => double.IsNaN(value) ? NaN : value + 0.0;
}

/// <summary>Compresses samples, each against the one before. A copy of this state is all that an append needs.</summary>
/// <remarks>Most metrics are decimals with few digits, whose bits look random. So the coder counts them in units of their last digit, and a gauge that
/// moves slowly at a steady interval takes two bytes for a sample. A block begins with the state of <see cref="At"/>.
/// PERSISTED. Numbers are little-endian and zigzag-coded; a width is an index of <see cref="Widths"/>.
/// <code>
/// sample  tag | the change of the interval | value        the tag's low 3 bits are the width of that change
/// tag / 8 0 to 7: width of the change in units            8 to 15: the number of decimals 1, and the units in this width
///         16 to 23: the low 1 to 8 bytes of the XOR with the last value          24 to 30: its high 1 to 7 bytes
/// </code></remarks>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct SampleCoder
{
    public const int SampleBytesMax = 18;

    private const int NewScale = 8;
    private const int LowBits = 16;
    private const int HighBits = 24;
    private const byte NoDecimal = 0xFF;
    private const double UnitsMax = 1L << 47;

    private long _time;
    private long _interval;
    private double _value;
    private byte _decimals;

    public readonly Sample Last => new(_time, _value);

    private static ReadOnlySpan<byte> Widths => [0, 1, 2, 3, 4, 5, 6, 8];

    private static ReadOnlySpan<double> Tens => [1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8];

    public static SampleCoder At(long firstTime) => new() { _time = firstTime };

    /// <returns>The number of samples.</returns>
    public static int Decode(long firstTime, ReadOnlySpan<byte> block, Span<Sample> samples)
    {
        var (time, interval, units) = (firstTime, 0L, 0L);
        var (value, scale) = (0.0, 1.0);
        var count = 0;
        for (var at = 0; at < block.Length; count++)
        {
            var tag = block[at++];
            interval += Signed(Take(block, ref at, Widths[tag & 7]));
            time += interval;
            var code = tag >> 3;
            if (code >= LowBits)
            {
                value = Flip(value, code, block, ref at);
            }
            else if (code > 0)
            {
                if (code >= NewScale)
                {
                    scale = Tens[block[at++]];
                    units = 0;
                }

                units += Signed(Take(block, ref at, Widths[code & 7]));
                value = units / scale;
            }

            samples[count] = new Sample(time, value);
        }

        return count;
    }

    /// <param name="target">It has <see cref="SampleBytesMax"/> bytes.</param>
    /// <returns>The bytes that the sample takes.</returns>
    public int Append(Sample sample, Span<byte> target)
    {
        var at = 1;
        var interval = sample.Time - _time;
        var width = PutSigned(interval - _interval, target, ref at);
        var code = IsLastValue(sample.Value) ? 0 : PutValue(sample.Value, target, ref at);
        target[0] = (byte)(width | (code << 3));
        (_time, _interval, _value) = (sample.Time, interval, sample.Value);
        return at;
    }

    /// <summary>Gives the last sample another value, without decoding its block.</summary>
    /// <remarks>The bytes of a sample say how it differs from the one before, so they lead back to the state before it. A sample with a new scale
    /// does not tell the value before it. Only another one with a new scale can replace it, which needs a decimal number.</remarks>
    /// <param name="end">The last bytes of the block, from the start of any sample on.</param>
    /// <param name="target">It has <see cref="SampleBytesMax"/> bytes, and gets the new bytes of the last sample.</param>
    /// <param name="kept">The bytes of <paramref name="end"/> before the last sample.</param>
    /// <returns>The bytes that the sample takes; 0: nothing has changed, and the caller must code the block anew.</returns>
    public int ReplaceLast(double value, ReadOnlySpan<byte> end, Span<byte> target, out int kept)
    {
        kept = 0;
        while (kept + LengthOf(end[kept]) < end.Length)
        {
            kept += LengthOf(end[kept]);
        }

        var last = end[kept..];
        var (width, code) = (last[0] & 7, last[0] >> 3);
        var valueAt = 1 + Widths[width];
        var at = valueAt;
        var before = this;
        if (code >= LowBits)
        {
            before._value = Flip(_value, code, last, ref at);
        }
        else if (code >= NewScale)
        {
            before._decimals = NoDecimal;
        }
        else if (code > 0)
        {
            _ = TryCount(_value, _decimals, out var units);
            before._value = (units - Signed(Take(last, ref at, Widths[code]))) / Tens[_decimals];
        }

        var knowsValue = code is < NewScale or >= LowBits;
        at = valueAt;
        last[..valueAt].CopyTo(target);
        code = knowsValue && before.IsLastValue(value) ? 0 : before.PutValue(value, target, ref at);
        if (!knowsValue && before._decimals == NoDecimal)
        {
            return 0;
        }

        target[0] = (byte)(width | (code << 3));
        _value = value;
        _decimals = before._decimals;
        return at;
    }

    /// <summary>The bytes of the sample that begins with a tag.</summary>
    private static int LengthOf(byte tag) => 1 + Widths[tag & 7] + (tag >> 3) switch
    {
        >= HighBits and var code => code - HighBits + 1,
        >= LowBits and var code => code - LowBits + 1,
        >= NewScale and var code => 1 + Widths[code & 7],
        var code => Widths[code],
    };

    /// <summary>Applies the XOR that a sample holds. It leads from the value before to the sample's own, and back.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static double Flip(double value, int code, ReadOnlySpan<byte> block, ref int at)
    {
        var changed = code < HighBits ? Take(block, ref at, code - LowBits + 1) : Take(block, ref at, code - HighBits + 1) << (8 * (7 + HighBits - code));
        return BitConverter.UInt64BitsToDouble(BitConverter.DoubleToUInt64Bits(value) ^ changed);
    }

    private static ulong Take(ReadOnlySpan<byte> block, ref int at, int bytes)
    {
        var number = 0UL;
        for (var i = 0; i < bytes; i++)
        {
            number |= (ulong)block[at++] << (8 * i);
        }

        return number;
    }

    private static long Signed(ulong zigzag) => (long)(zigzag >> 1) ^ -(long)(zigzag & 1);

    private static int BytesOf(ulong number) => (71 - BitOperations.LeadingZeroCount(number)) / 8;

    private static int PutSigned(long number, Span<byte> target, ref int at)
    {
        var zigzag = (ulong)((number << 1) ^ (number >> 63));
        var width = Math.Min(BytesOf(zigzag), 7);
        BinaryPrimitives.WriteUInt64LittleEndian(target[at..], zigzag);
        at += Widths[width];
        return width;
    }

    private static bool TryCount(double value, int decimals, out long units)
    {
        var scaled = Math.Round(value * Tens[decimals]);
        units = Math.Abs(scaled) < UnitsMax ? (long)scaled : 0;
        return units / Tens[decimals] == value;
    }

    /// <summary>Compares bits, because a NaN is not equal to itself.</summary>
    private readonly bool IsLastValue(double value) => BitConverter.DoubleToUInt64Bits(value) == BitConverter.DoubleToUInt64Bits(_value);

    private int PutValue(double value, Span<byte> target, ref int at)
    {
        if (_decimals != NoDecimal && TryCount(value, _decimals, out var units) && TryCount(_value, _decimals, out var before))
        {
            return PutSigned(units - before, target, ref at);
        }

        for (_decimals = 0; _decimals < Tens.Length; _decimals++)
        {
            if (TryCount(value, _decimals, out units))
            {
                target[at++] = _decimals;
                return NewScale + PutSigned(units, target, ref at);
            }
        }

        _decimals = NoDecimal;
        var changed = BitConverter.DoubleToUInt64Bits(value) ^ BitConverter.DoubleToUInt64Bits(_value);
        var low = BytesOf(changed);
        var high = 8 - (BitOperations.TrailingZeroCount(changed) / 8);
        BinaryPrimitives.WriteUInt64LittleEndian(target[at..], high < low ? changed >> (8 * (8 - high)) : changed);
        at += Math.Min(low, high);
        return high < low ? HighBits + high - 1 : LowBits + low - 1;
    }
}
