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
    CountNan,
    CountAll,
}

/// <summary>Divides time into buckets, and names the function of each.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal readonly record struct Bucketing(Aggregator Kind, long Duration, long Alignment)
{
    private static readonly string[] Names = ["", .. Settings.CompactionPolicy.Aggregators];

    public bool IsSound => Kind is > Aggregator.None and <= Aggregator.CountAll && Duration > 0 && Alignment >= 0;

    public static string NameOf(Aggregator kind) => Names[(int)kind];

    /// <returns>None for any other word.</returns>
    public static Aggregator Parse(ReadOnlySpan<byte> word)
    {
        var kind = Aggregator.CountAll;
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
    /// <summary>The samples that count: NaNs for countNaN, all for countAll, and numbers for any other aggregator.</summary>
    public long Count;

    /// <summary>The sum, the minimum, the first value, the area under the samples, or the sum of the distances from the <see cref="Origin"/>.</summary>
    public double A;

    /// <summary>The maximum, the last value, or the sum of the squared distances.</summary>
    public double B;

    /// <summary>For twa: the times of the first and of the last sample.</summary>
    public long FirstTime;

    /// <inheritdoc cref="FirstTime"/>
    public long LastTime;

    /// <summary>For a variance: the first value, or 0 in a bucket from Redis. Sums of the values themselves would lose a small spread of large values,
    /// such as that of 100000001 and 100000002.</summary>
    public double Origin;

    /// <summary>For a variance: the sums that Redis keeps.</summary>
    public readonly (double Sum, double Squares) SumsFromZero => (A + (Count * Origin), B + (2 * Origin * A) + (Count * Origin * Origin));

    /// <summary>The point at a time on the line through two samples.</summary>
    public static Sample Between(Sample one, Sample other, long time) =>
        new(time, time == other.Time ? other.Value : one.Value + ((time - one.Time) * (other.Value - one.Value) / (other.Time - one.Time)));

    public static bool IsCount(Aggregator kind) => kind is Aggregator.Count or Aggregator.CountNan or Aggregator.CountAll;

    public void Add(Aggregator kind, params ReadOnlySpan<Sample> samples)
    {
        switch (kind)
        {
            case Aggregator.CountAll:
                Count += samples.Length;
                break;
            case Aggregator.CountNan:
                foreach (var sample in samples)
                {
                    Count += sample.IsNumber ? 0 : 1;
                }

                break;
            case Aggregator.Min or Aggregator.Max or Aggregator.Range:
                AddExtremes(samples);
                break;
            case Aggregator.First or Aggregator.Last:
                AddEnds(samples);
                break;
            case Aggregator.Twa:
                AddArea(samples);
                break;
            case Aggregator.StdP or Aggregator.StdS or Aggregator.VarP or Aggregator.VarS:
                AddDeviations(samples);
                break;
            default:
                AddSum(samples);
                break;
        }

        // An overflow can make a NaN. Processors differ in its bits, and a rule stores these bits.
        A = double.IsNaN(A) ? Sample.NaN : A;
        B = double.IsNaN(B) ? Sample.NaN : B;
    }

    /// <param name="isReverse">The samples came from the newest to the oldest.</param>
    public readonly double Result(Aggregator kind, bool isReverse = false) => kind switch
    {
        _ when IsCount(kind) => Count,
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

    private void AddExtremes(ReadOnlySpan<Sample> samples)
    {
        foreach (var sample in samples)
        {
            if (sample.IsNumber)
            {
                A = Count == 0 ? sample.Value : Math.Min(A, sample.Value);
                B = Count == 0 ? sample.Value : Math.Max(B, sample.Value);
                Count++;
            }
        }
    }

    private void AddEnds(ReadOnlySpan<Sample> samples)
    {
        foreach (var sample in samples)
        {
            if (sample.IsNumber)
            {
                A = Count == 0 ? sample.Value : A;
                B = sample.Value;
                Count++;
            }
        }
    }

    private void AddArea(ReadOnlySpan<Sample> samples)
    {
        foreach (var sample in samples)
        {
            if (!sample.IsNumber)
            {
                continue;
            }

            if (Count == 0)
            {
                FirstTime = sample.Time;
                LastTime = sample.Time;
            }

            A += (B + sample.Value) * Math.Abs((double)(sample.Time - LastTime)) / 2;
            LastTime = sample.Time;
            B = sample.Value;
            Count++;
        }
    }

    /// <summary>The sum is a local, so that the loop keeps it in a register.</summary>
    private void AddSum(ReadOnlySpan<Sample> samples)
    {
        var (sum, count) = (A, Count);
        foreach (var sample in samples)
        {
            if (sample.IsNumber)
            {
                sum += sample.Value;
                count++;
            }
        }

        (A, Count) = (sum, count);
    }

    private void AddDeviations(ReadOnlySpan<Sample> samples)
    {
        foreach (var sample in samples)
        {
            if (sample.IsNumber)
            {
                Origin = Count == 0 ? sample.Value : Origin;
                var distance = sample.Value - Origin;
                A += distance;
                B += distance * distance;
                Count++;
            }
        }
    }

    /// <summary>Rounding can make the difference negative.</summary>
    private readonly double Variance() => Math.Max(0, (B - (A * A / Count)) / Count);

    private readonly double SampleVariance() => Count == 1 ? 0 : Variance() * Count / (Count - 1);
}
