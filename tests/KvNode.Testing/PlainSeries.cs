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

    /// <summary>Throws unless these are the buckets of a range. A bucket in which no sample counts has no result.</summary>
    public void RequireBuckets(IReadOnlyList<(long Time, double Value)> actual, string kind, long duration, long alignment = 0, long first = 0, long last = long.MaxValue)
    {
        var expected = Buckets(kind, duration, alignment, first, last);
        for (var i = 0; i < Math.Max(expected.Count, actual.Count); i++)
        {
            var (ours, theirs) = (expected.ElementAtOrDefault(i), actual.ElementAtOrDefault(i));
            var isEqual = i < expected.Count && i < actual.Count && ours.Time == theirs.Time && Math.Abs(ours.Value - theirs.Value) < Tolerance;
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

    private List<(long Time, double Value)> Buckets(string kind, long duration, long alignment, long first, long last)
    {
        var counted = Samples.Where(pair => Counts(kind, pair.Value)).ToArray();
        return
        [
            .. from pair in counted
               where pair.Key >= first && pair.Key <= last
               group pair.Value by ((long)Math.Floor((pair.Key - alignment) / (double)duration) * duration) + alignment into bucket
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
