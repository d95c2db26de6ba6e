using System.Numerics;

namespace KvNode.Commands.Stats;

/// <summary>How long the calls of one command took. Each bucket is a sixteenth of a power of two wide, so a percentile is exact to
/// 6 percent.</summary>
/// <remarks>Any thread. Only timed calls are added, each with the number of calls that it stands for.</remarks>
internal sealed class CallTimes
{
    /// <summary>The room that <see cref="AddByPowers"/> needs.</summary>
    public const int Powers = 35;

    private const int FractionBits = 4;
    private const int FirstPower = 8;
    private const int LastPower = 42;

    private readonly long[] _buckets = new long[(LastPower - FirstPower + 1) << FractionBits];

    public void Add(long nanoseconds, long calls) => Interlocked.Add(ref _buckets[BucketOf(nanoseconds)], calls);

    public void Clear()
    {
        foreach (ref var bucket in _buckets.AsSpan())
        {
            _ = Interlocked.Exchange(ref bucket, 0);
        }
    }

    /// <summary>Microseconds that so many percent of the calls did not exceed.</summary>
    public double Percentile(double percent)
    {
        var microseconds = 0.0;
        _ = TryFindPercentiles([percent], new Span<double>(ref microseconds));
        return microseconds;
    }

    /// <summary>The same for several percentiles. It passes the buckets twice if they ascend.</summary>
    /// <returns>False: there are no calls.</returns>
    public bool TryFindPercentiles(ReadOnlySpan<double> percents, Span<double> microseconds)
    {
        var total = Total();
        var (next, calls) = (0, 0L);
        for (var i = 0; i < percents.Length; i++)
        {
            if (i > 0 && percents[i] < percents[i - 1])
            {
                (next, calls) = (0, 0);
            }

            var wanted = Math.Max(1, (long)Math.Ceiling(total * percents[i] / 100));
            while (calls < wanted && next < _buckets.Length)
            {
                calls += Volatile.Read(ref _buckets[next++]);
            }

            microseconds[i] = calls < wanted ? 0 : EndOf(next - 1) / 1000.0;
        }

        return total > 0;
    }

    /// <summary>Adds the calls to their power of two in microseconds: element i gets those that took at most 2^i, and more than half of that.</summary>
    public void AddByPowers(Span<long> powers)
    {
        for (var i = 0; i < _buckets.Length; i++)
        {
            powers[BitOperations.Log2(BitOperations.RoundUpToPowerOf2((ulong)Math.Max(1, EndOf(i) / 1000)))] += Volatile.Read(ref _buckets[i]);
        }
    }

    /// <summary>The calls of the buckets that end at this time or before it.</summary>
    public long CountUpTo(long nanoseconds)
    {
        var calls = 0L;
        for (var i = 0; i < _buckets.Length && EndOf(i) <= nanoseconds; i++)
        {
            calls += Volatile.Read(ref _buckets[i]);
        }

        return calls;
    }

    public static CallTimes SumOf(ReadOnlySpan<CallTimes?> parts)
    {
        var sum = new CallTimes();
        foreach (var part in parts)
        {
            for (var i = 0; i < part?._buckets.Length; i++)
            {
                sum._buckets[i] += Volatile.Read(ref part._buckets[i]);
            }
        }

        return sum;
    }

    /// <summary>The calls that came after an earlier <see cref="SumOf"/>.</summary>
    public CallTimes Without(CallTimes earlier)
    {
        var rest = new CallTimes();
        for (var i = 0; i < _buckets.Length; i++)
        {
            rest._buckets[i] = Math.Max(0, _buckets[i] - earlier._buckets[i]);
        }

        return rest;
    }

    public long Total()
    {
        var total = 0L;
        for (var i = 0; i < _buckets.Length; i++)
        {
            total += Volatile.Read(ref _buckets[i]);
        }

        return total;
    }

    private static int BucketOf(long nanoseconds)
    {
        var value = (ulong)Math.Clamp(nanoseconds, 1L << FirstPower, (1L << (LastPower + 1)) - 1);
        var power = BitOperations.Log2(value);
        var fraction = (int)(value >> (power - FractionBits)) & ((1 << FractionBits) - 1);
        return ((power - FirstPower) << FractionBits) + fraction;
    }

    /// <summary>The nanoseconds at which a bucket ends.</summary>
    private static long EndOf(int bucket)
    {
        var power = FirstPower + (bucket >> FractionBits);
        var fraction = bucket & ((1 << FractionBits) - 1);
        return (1L << power) + ((fraction + 1L) << (power - FractionBits));
    }
}
