using System.Buffers;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Walks the samples of a range, one block at a time. One thread at a time; dispose it before the view.</summary>
/// <param name="closed">The closed blocks, in the walk's direction; null: none is in the range.</param>
/// <param name="open">A copy of the open block; null: it is not in the range.</param>
internal sealed class SampleCursor(ItemCursor? closed, long openTime, byte[]? open, (long From, long To) range, bool isReverse, WorkMeter meter) : IDisposable
{
    private ItemCursor? _closed = closed;
    private byte[]? _open = open;
    private Sample[]? _samples;

    /// <summary>The number of ascending samples before a time.</summary>
    public static int CountBefore(ReadOnlySpan<Sample> samples, long time)
    {
        var (low, high) = (0, samples.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = samples[middle].Time < time ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    /// <returns>The next samples in the walk's direction, valid until the next call; empty at the end.</returns>
    public ArraySegment<Sample> Next()
    {
        _samples ??= ArrayPool<Sample>.Shared.Rent(SeriesValue.BlockRoom);
        while (DecodeNext(_samples) is > 0 and var count)
        {
            meter.Compute(2L * count);
            var first = CountBefore(_samples.AsSpan(0, count), range.From);
            var end = range.To == long.MaxValue ? count : CountBefore(_samples.AsSpan(0, count), range.To + 1);
            if (first < end)
            {
                if (isReverse)
                {
                    _samples.AsSpan(first..end).Reverse();
                }

                return new ArraySegment<Sample>(_samples, first, end - first);
            }
        }

        return ArraySegment<Sample>.Empty;
    }

    public void Dispose()
    {
        _closed?.Dispose();
        _closed = null;
        if (_samples is not null)
        {
            ArrayPool<Sample>.Shared.Return(_samples);
            _samples = null;
        }
    }

    private int DecodeNext(Sample[] samples)
    {
        if (_closed is not null && !(isReverse && _open is not null))
        {
            if (_closed.MoveNext())
            {
                return SampleCoder.Decode(SeriesValue.TimeOf(_closed.Name), _closed.Value, samples);
            }

            _closed.Dispose();
            _closed = null;
        }

        var count = SampleCoder.Decode(openTime, _open, samples);
        _open = null;
        return count;
    }
}
