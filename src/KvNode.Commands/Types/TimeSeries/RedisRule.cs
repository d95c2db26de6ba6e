using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>A compaction rule as RedisTimeSeries saves it, behind its destination.</summary>
/// <remarks>PERSISTED by Redis, in <see cref="ModuleParts"/>:
/// <code>
/// rule              duration | alignment | aggregator | start of the open bucket, or -1 | from version 9 on: a sample counts in it | its state
/// min, max, range   maximum | minimum                       avg       sum | count as a double | the sum is the mean
/// sum, count, last  value | is empty, only in version 6     first     value | is empty
/// std, var          sum | sum of squares | count            countNaN, countAll, from version 9 on: as count
/// twa               area | last time | last value | bucket's start | its end | first time | last time | has no sample before | count | is reverse
/// </code></remarks>
internal static class RedisRule
{
    /// <summary>The version of Redis 8.6, which has brought NaN.</summary>
    public const int VersionWithNan = 9;

    private const int VersionWithEmptyFlag = 6;

    public static void Write(RespWriter to, in RuleState rule, int version)
    {
        var (buckets, open) = (rule.Buckets, rule.Open);
        var isEmpty = open.Count == 0;
        Numbers(to, buckets.Duration, buckets.Alignment, (long)buckets.Kind, isEmpty ? -1 : Math.Max(0, rule.Start));
        if (version >= VersionWithNan)
        {
            Numbers(to, isEmpty ? 0 : 1);
        }

        switch (buckets.Kind)
        {
            case Aggregator.Min or Aggregator.Max or Aggregator.Range:
                ModuleParts.WriteReal(to, isEmpty ? double.MinValue : open.B);
                ModuleParts.WriteReal(to, isEmpty ? double.MaxValue : open.A);
                break;
            case Aggregator.Sum or Aggregator.Count or Aggregator.CountNan or Aggregator.CountAll or Aggregator.Last:
                ModuleParts.WriteReal(to, isEmpty ? 0 : open.Result(buckets.Kind));
                break;
            case Aggregator.First:
                ModuleParts.WriteReal(to, open.A);
                Numbers(to, isEmpty ? 1 : 0);
                break;
            case Aggregator.Twa:
                ModuleParts.WriteReal(to, open.A);
                Numbers(to, open.LastTime);
                ModuleParts.WriteReal(to, open.B);
                Numbers(to, Math.Max(0, rule.Start), buckets.EndOf(rule.Start), open.FirstTime, open.LastTime, open.FirstTime == rule.Start && !isEmpty ? 0 : 1, open.Count, 0);
                break;
            case Aggregator.Avg:
                ModuleParts.WriteReal(to, open.A);
                ModuleParts.WriteReal(to, open.Count);
                Numbers(to, 0);
                break;
            default:
                ModuleParts.WriteReal(to, open.SumsFromZero.Sum);
                ModuleParts.WriteReal(to, open.SumsFromZero.Squares);
                Numbers(to, open.Count);
                break;
        }
    }

    /// <returns>Null: the parts are no rule.</returns>
    public static RuleState? Read(ref ModuleReader reader)
    {
        var (duration, alignment) = (reader.Number(), reader.Number());
        var buckets = new Bucketing((Aggregator)byte.CreateSaturating(reader.Number()), duration, alignment);
        var start = reader.Number();
        var hasSamples = reader.Version < VersionWithNan || reader.Number() != 0;
        if (!buckets.IsSound)
        {
            return null;
        }

        var open = ReadState(ref reader, buckets.Kind);
        var isEmpty = start < 0 || !hasSamples || open.Count <= 0;
        return isEmpty ? new RuleState { Buckets = buckets } : new RuleState { Buckets = buckets, Start = buckets.StartOf(start), Open = open };
    }

    private static void Numbers(RespWriter to, params ReadOnlySpan<long> numbers)
    {
        foreach (var number in numbers)
        {
            ModuleParts.WriteNumber(to, number);
        }
    }

    private static Aggregate ReadState(ref ModuleReader reader, Aggregator kind)
    {
        var value = reader.Real();
        switch (kind)
        {
            case Aggregator.Min or Aggregator.Max or Aggregator.Range:
                return new Aggregate { Count = 1, A = reader.Real(), B = value };
            case Aggregator.First:
                return new Aggregate { Count = reader.Number() == 0 ? 1 : 0, A = value, B = value };
            case Aggregator.Sum or Aggregator.Count or Aggregator.CountNan or Aggregator.CountAll or Aggregator.Last:
                if (reader.Version == VersionWithEmptyFlag)
                {
                    _ = reader.Number();
                }

                return new Aggregate { Count = Aggregate.IsCount(kind) ? (long)value : 1, A = value, B = value };
            case Aggregator.Avg:
                var count = reader.Real();
                return new Aggregate { Count = (long)count, A = reader.Number() == 0 ? value : value * Math.Max(1, (long)count) };
            case Aggregator.Twa:
                var open = new Aggregate { A = value, LastTime = reader.Number(), B = reader.Real() };
                Span<long> rest = [reader.Number(), reader.Number(), reader.Number(), reader.Number(), reader.Number(), reader.Number(), reader.Number()];
                return open with { FirstTime = rest[2], Count = rest[5] };
            default:
                return new Aggregate { A = value, B = reader.Real(), Count = reader.Number() };
        }
    }
}
