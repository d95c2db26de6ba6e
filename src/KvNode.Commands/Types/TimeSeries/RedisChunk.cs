using System.Numerics;
using System.Runtime.InteropServices;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>One chunk of samples as RedisTimeSeries saves it. An instance reads or writes one.</summary>
/// <remarks>PERSISTED by Redis, in <see cref="ModuleParts"/>. Bits fill each byte from its lowest on, and values are numbers with a double's bits.
/// <code>
/// plain       first time | count | size | (time 8, value 8)...
/// compressed  size | count | bits | first value | first time | last time | last interval | last value | leading | trailing | the further samples
/// time        up to six ones and a zero choose a width; then the change of the interval
/// value       0: the same | 1 0: the XOR within the last window | 1 1: leading zeros 5, width - 1 6, the XOR within this window
/// </code></remarks>
internal sealed class RedisChunk
{
    private const int BytesMax = 16 << 20;
    private const int PlainSampleBytes = 16;

    private static readonly int[] TimeWidths = [0, 5, 8, 11, 15, 32, 64];

    private byte[] _bytes = [];
    private long _bit;
    private long _end;
    private long _interval;
    private int _leading = 32;
    private int _trailing = 32;

    /// <summary>The chunk has given all its samples, and they agree with its header.</summary>
    public bool IsComplete { get; private set; }

    public static void Write(RespWriter to, ReadOnlySpan<Sample> samples, bool isPlain)
    {
        var first = samples.IsEmpty ? default : samples[0];
        var last = samples.IsEmpty ? default : samples[^1];
        var chunk = new RedisChunk { _bytes = new byte[(samples.Length + 3) * 24] };
        if (isPlain)
        {
            MemoryMarshal.AsBytes(samples).CopyTo(chunk._bytes);
            chunk._bit = 8L * PlainSampleBytes * samples.Length;
        }

        for (var i = 1; i < samples.Length && !isPlain; i++)
        {
            chunk.PutTime(samples[i].Time - samples[i - 1].Time);
            chunk.PutValue((ulong)(BitsOf(samples[i]) ^ BitsOf(samples[i - 1])));
        }

        var size = Math.Max(48, (chunk._bit + 63) / 64 * 8);
        long[] numbers = isPlain ? [first.Time, samples.Length, size]
            : [size, samples.Length, chunk._bit, BitsOf(first), first.Time, last.Time, chunk._interval, BitsOf(last), chunk._leading, chunk._trailing];
        Array.ForEach(numbers, number => ModuleParts.WriteNumber(to, number));
        ModuleParts.WriteText(to, chunk._bytes.AsSpan(0, (int)size));
    }

    /// <returns>The samples. The caller checks their order, and <see cref="IsComplete"/> behind the last.</returns>
    public IEnumerable<Sample> Read(ref ModuleReader reader, RdbScratch scratch, bool isPlain, out int bytes)
    {
        var numbers = new long[isPlain ? 3 : 10];
        for (var i = 0; i < numbers.Length; i++)
        {
            numbers[i] = reader.Number();
        }

        _bytes = reader.Text(scratch, BytesMax).ToArray();
        bytes = _bytes.Length;
        if (reader.IsWrong || numbers[isPlain ? 2 : 0] != bytes || numbers[1] < 0)
        {
            return [];
        }

        if (!isPlain)
        {
            return numbers[2] >= 0 && numbers[2] <= 8L * bytes ? Decompress(numbers) : [];
        }

        IsComplete = numbers[1] <= bytes / PlainSampleBytes;
        return IsComplete ? MemoryMarshal.Cast<byte, Sample>(_bytes.AsSpan())[..(int)numbers[1]].ToArray() : [];
    }

    private static long BitsOf(Sample sample) => BitConverter.DoubleToInt64Bits(sample.Value);

    private IEnumerable<Sample> Decompress(long[] header)
    {
        var (count, value, time) = (header[1], header[3], header[4]);
        _end = header[2];
        for (var i = 0L; i < count; i++)
        {
            if (i > 0)
            {
                time += TakeInterval();
                value ^= (long)TakeChange();
            }

            if (_bit > _end || _trailing < 0)
            {
                yield break;
            }

            yield return new Sample(time, BitConverter.Int64BitsToDouble(value));
        }

        IsComplete = count == 0 || (time == header[5] && value == header[7]);
    }

    private long TakeInterval()
    {
        var ones = 0;
        while (ones < TimeWidths.Length - 1 && Take(1) == 1)
        {
            ones++;
        }

        var unused = 64 - TimeWidths[ones];
        return _interval += (long)Take(TimeWidths[ones]) << unused >> unused;
    }

    private ulong TakeChange()
    {
        if (Take(1) == 0)
        {
            return 0;
        }

        if (Take(1) == 1)
        {
            _leading = (int)Take(5);
            _trailing = 64 - _leading - ((int)Take(6) + 1);
        }

        return Take(64 - _leading - _trailing) << _trailing;
    }

    /// <summary>Bits beyond the end are zeros.</summary>
    private ulong Take(int width)
    {
        var number = 0UL;
        for (var done = 0; done < width;)
        {
            var count = Math.Min(width - done, 8 - (int)(_bit % 8));
            number |= (_bit < _end ? (ulong)(_bytes[_bit / 8] >> (int)(_bit % 8)) & ((1UL << count) - 1) : 0) << done;
            done += count;
            _bit += count;
        }

        return number;
    }

    private void Put(ulong number, int width)
    {
        for (var done = 0; done < width;)
        {
            var count = Math.Min(width - done, 8 - (int)(_bit % 8));
            _bytes[_bit / 8] |= (byte)(((number >> done) & ((1UL << count) - 1)) << (int)(_bit % 8));
            done += count;
            _bit += count;
        }
    }

    private void PutTime(long interval)
    {
        var change = interval - _interval;
        var ones = change == 0 ? 0 : Array.FindIndex(TimeWidths, 1, width => change << (64 - width) >> (64 - width) == change);
        Put((1UL << ones) - 1, Math.Min(ones + 1, TimeWidths.Length - 1));
        Put((ulong)change, TimeWidths[ones]);
        _interval = interval;
    }

    private void PutValue(ulong change)
    {
        Put(change == 0 ? 0UL : 1, 1);
        if (change == 0)
        {
            return;
        }

        var leading = Math.Min(31, BitOperations.LeadingZeroCount(change));
        var trailing = BitOperations.TrailingZeroCount(change);
        var isNewWindow = leading < _leading || trailing < _trailing;
        Put(isNewWindow ? 1UL : 0, 1);
        if (isNewWindow)
        {
            (_leading, _trailing) = (leading, trailing);
            Put((ulong)leading, 5);
            Put((ulong)(63 - leading - trailing), 6);
        }

        Put(change >> _trailing, 64 - _leading - _trailing);
    }
}
