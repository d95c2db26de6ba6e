using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>PERSISTED, with Redis's numbers.</summary>
internal enum Aggregator : byte
{
    None,
    Min,
    Max,
    Sum,
    Avg,
    Count,
    First,
    Last,
    Range,
    StdP,
    StdS,
    VarP,
    VarS,
    Twa,
}

/// <summary>Divides time into buckets, and names the function of each.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal readonly record struct Bucketing(Aggregator Kind, long Duration, long Alignment)
{
    private static readonly string[] Names = ["", "min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa"];

    public bool IsSound => Kind is > Aggregator.None and <= Aggregator.Twa && Duration > 0 && Alignment >= 0;

    public static string NameOf(Aggregator kind) => Names[(int)kind];

    /// <returns>None for any other word.</returns>
    public static Aggregator Parse(ReadOnlySpan<byte> word)
    {
        var kind = Aggregator.Twa;
        while (kind > Aggregator.None && !Ascii.EqualsIgnoreCase(word, NameOf(kind)))
        {
            kind--;
        }

        return kind;
    }

    /// <summary>The start of a time's bucket. That of the first bucket may be negative.</summary>
    public long StartOf(long time)
    {
        var rest = (time - Alignment) % Duration;
        return time - (rest < 0 ? rest + Duration : rest);
    }

    /// <summary>The start of the next bucket, or the greatest time.</summary>
    public long EndOf(long start) => start > long.MaxValue - Duration ? long.MaxValue : start + Duration;

    /// <summary>The last time of a bucket.</summary>
    public long LastOf(long start) => start > long.MaxValue - Duration ? long.MaxValue : start + Duration - 1;
}

/// <summary>The running result of an <see cref="Aggregator"/>. It adds samples one by one in the given order, so all nodes round alike. PERSISTED in rules.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct Aggregate
{
    public long Count;

    /// <summary>The sum, the minimum, the first value, or the area under the samples.</summary>
    public double A;

    /// <summary>The sum of squares, the maximum, or the last value.</summary>
    public double B;

    /// <summary>For twa: the times of the first and of the last sample.</summary>
    public long FirstTime;

    /// <inheritdoc cref="FirstTime"/>
    public long LastTime;

    /// <summary>The point at a time on the line through two samples.</summary>
    public static Sample Between(Sample one, Sample other, long time) =>
        new(time, time == other.Time ? other.Value : one.Value + ((time - one.Time) * (other.Value - one.Value) / (other.Time - one.Time)));

    public void Add(Aggregator kind, params ReadOnlySpan<Sample> samples)
    {
        if (samples.IsEmpty)
        {
            return;
        }

        var (a, b) = (A, B);
        switch (kind)
        {
            case Aggregator.Min or Aggregator.Max or Aggregator.Range:
                (a, b) = Count == 0 ? (samples[0].Value, samples[0].Value) : (a, b);
                foreach (var sample in samples)
                {
                    (a, b) = (Math.Min(a, sample.Value), Math.Max(b, sample.Value));
                }

                break;
            case Aggregator.First or Aggregator.Last:
                (a, b) = (Count == 0 ? samples[0].Value : a, samples[^1].Value);
                break;
            case Aggregator.Twa:
                (FirstTime, LastTime) = Count == 0 ? (samples[0].Time, samples[0].Time) : (FirstTime, LastTime);
                foreach (var sample in samples)
                {
                    a += (b + sample.Value) * Math.Abs((double)(sample.Time - LastTime)) / 2;
                    (LastTime, b) = (sample.Time, sample.Value);
                }

                break;
            default:
                foreach (var sample in samples)
                {
                    a += sample.Value;
                    b += sample.Value * sample.Value;
                }

                break;
        }

        // Processors differ in the bits of the NaN that they make, and a rule stores these bits.
        A = double.IsNaN(a) ? double.NaN : a;
        B = double.IsNaN(b) ? double.NaN : b;
        Count += samples.Length;
    }

    /// <param name="isReverse">The samples came from the newest to the oldest.</param>
    public readonly double Result(Aggregator kind, bool isReverse = false) => kind switch
    {
        Aggregator.Count => Count,
        Aggregator.Sum => A,
        _ when Count == 0 => double.NaN,
        Aggregator.Min => A,
        Aggregator.Max => B,
        Aggregator.Avg => A / Count,
        Aggregator.First => isReverse ? B : A,
        Aggregator.Last => isReverse ? A : B,
        Aggregator.Range => B - A,
        Aggregator.VarP => Variance(),
        Aggregator.VarS => SampleVariance(),
        Aggregator.StdP => Math.Sqrt(Variance()),
        Aggregator.StdS => Math.Sqrt(SampleVariance()),
        _ => FirstTime == LastTime ? B : A / Math.Abs((double)(LastTime - FirstTime)),
    };

    /// <summary>The terms have Redis's order, so the last digits agree. Rounding can make the difference negative.</summary>
    private readonly double Variance() => Math.Max(0, (B - (2 * A * A / Count) + (A / Count * (A / Count) * Count)) / Count);

    private readonly double SampleVariance() => Count == 1 ? 0 : Variance() * Count / (Count - 1);
}
