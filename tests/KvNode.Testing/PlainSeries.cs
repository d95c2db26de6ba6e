namespace KvNode.Testing;

/// <summary>A time series with the policy LAST, and its aggregators by their definitions. Tests compare the server with it.</summary>
public sealed class PlainSeries
{
    private const double Tolerance = 1e-4;

    public static IReadOnlyList<string> Aggregators { get; } =
        ["min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa", "countnan", "countall"];

    public SortedDictionary<long, double> Samples { get; } = [];

    /// <summary>A NaN replaces no number.</summary>
    public void Add(long time, double value) => Samples[time] = double.IsNaN(value) ? Samples.GetValueOrDefault(time, value) : value;

    /// <summary>A query with filters sees only the samples that pass them, also outside its range.</summary>
    public PlainSeries Where(Func<long, double, bool> passes)
    {
        var kept = new PlainSeries();
        foreach (var (time, value) in Samples.Where(pair => passes(pair.Key, pair.Value)))
        {
            kept.Add(time, value);
        }

        return kept;
    }

    /// <summary>Throws unless these are the buckets of a range.</summary>
    /// <param name="withEmpty">False: a bucket in which no sample counts has no result. True needs a range of few buckets.</param>
    public void RequireBuckets(
        IReadOnlyList<(long Time, double Value)> actual, string kind, long duration, long alignment = 0, long first = 0, long last = long.MaxValue, bool withEmpty = false)
    {
        var expected = Buckets(kind, duration, alignment, first, last);
        if (withEmpty)
        {
            expected = [.. expected.Concat(EmptyBuckets(kind, duration, alignment, first, last)).DistinctBy(static bucket => bucket.Time).OrderBy(static bucket => bucket.Time)];
        }

        for (var i = 0; i < Math.Max(expected.Count, actual.Count); i++)
        {
            var (ours, theirs) = (expected.ElementAtOrDefault(i), actual.ElementAtOrDefault(i));
            var isClose = ours.Value.Equals(theirs.Value) || Math.Abs(ours.Value - theirs.Value) < Tolerance;
            var isEqual = i < expected.Count && i < actual.Count && ours.Time == theirs.Time && isClose;
            if (!isEqual)
            {
                throw new InvalidOperationException($"{kind}: bucket {i} of {actual.Count} is {theirs}, but that of {expected.Count} in the model is {ours}");
            }
        }
    }

    private static bool Counts(string kind, double value) => kind == "countall" || double.IsNaN(value) == (kind == "countnan");

    /// <summary>The mean height of the line through all numbers, where it runs between two times.</summary>
    private static double? Weighted(KeyValuePair<long, double>[] numbers, long from, long to)
    {
        var (area, width) = (0.0, 0L);
        for (var i = 1; i < numbers.Length; i++)
        {
            var (one, other) = (numbers[i - 1], numbers[i]);
            var (left, right) = (Math.Max(from, one.Key), Math.Min(to, other.Key));
            width += Math.Max(0, right - left);
            area += Math.Max(0, right - left) * double.Lerp(one.Value, other.Value, (((left + right) / 2.0) - one.Key) / (other.Key - one.Key));
        }

        return width == 0 ? null : area / width;
    }

    private static long StartOf(long time, long duration, long alignment) => ((long)Math.Floor((time - alignment) / (double)duration) * duration) + alignment;

    /// <summary>The weighted average between two times without a number. Beyond the numbers, the outermost one holds for half of its distance from the next.</summary>
    /// <param name="earlier">So many of the numbers are before these times.</param>
    private static double WeightedWithout(KeyValuePair<long, double>[] numbers, int earlier, long from, long to)
    {
        if (numbers.Length < 2)
        {
            return double.NaN;
        }

        if (earlier == 0)
        {
            return numbers[0].Key - to < (numbers[1].Key - numbers[0].Key) / 2 ? numbers[0].Value : double.NaN;
        }

        if (earlier == numbers.Length)
        {
            return from - numbers[^1].Key < (numbers[^1].Key - numbers[^2].Key) / 2 ? numbers[^1].Value : double.NaN;
        }

        var (one, other) = (numbers[earlier - 1], numbers[earlier]);
        return double.Lerp(one.Value, other.Value, (((from + to) / 2.0) - one.Key) / (other.Key - one.Key));
    }

    /// <summary>Each bucket that EMPTY reports, with the value that it has if no sample counts in it. It lies among the samples of the range, or between two numbers.</summary>
    private IEnumerable<(long Time, double Value)> EmptyBuckets(string kind, long duration, long alignment, long first, long last)
    {
        var numbers = Samples.Where(static pair => !double.IsNaN(pair.Value)).ToArray();
        var times = Samples.Keys.Where(time => time >= first && time <= last).ToArray();
        var earlier = 0;
        for (var start = StartOf(first, duration, alignment); start <= last; start += duration)
        {
            var from = Math.Max(start, first);
            while (earlier < numbers.Length && numbers[earlier].Key < from)
            {
                earlier++;
            }

            var isAmongSamples = times.Length > 0 && times[0] < start + duration && times[^1] >= start;
            if (isAmongSamples || (earlier > 0 && earlier < numbers.Length))
            {
                yield return (Math.Max(0, start), kind switch
                {
                    "sum" or "count" or "countnan" or "countall" => 0,
                    "last" when earlier > 0 => numbers[earlier - 1].Value,
                    "twa" => WeightedWithout(numbers, earlier, from, Math.Min(start + duration, last)),
                    _ => double.NaN,
                });
            }
        }
    }

    private List<(long Time, double Value)> Buckets(string kind, long duration, long alignment, long first, long last)
    {
        var counted = Samples.Where(pair => Counts(kind, pair.Value)).ToArray();
        return
        [
            .. from pair in counted
               where pair.Key >= first && pair.Key <= last
               group pair.Value by StartOf(pair.Key, duration, alignment) into bucket
               let mean = bucket.Average()
               let squares = bucket.Sum(value => Math.Pow(value - mean, 2))
               let variance = squares / Math.Max(1, bucket.Count() - (kind.EndsWith('s') ? 1 : 0))
               select (Math.Max(0, bucket.Key), kind switch
               {
                   "min" => bucket.Min(),
                   "max" => bucket.Max(),
                   "sum" => bucket.Sum(),
                   "avg" => mean,
                   "count" or "countnan" or "countall" => bucket.Count(),
                   "first" => bucket.First(),
                   "last" => bucket.Last(),
                   "range" => bucket.Max() - bucket.Min(),
                   "twa" => Weighted(counted, Math.Max(bucket.Key, first), Math.Min(bucket.Key + duration, last)) ?? bucket.First(),
                   "std.p" or "std.s" => Math.Sqrt(variance),
                   _ => variance,
               }),
        ];
    }
}
