using System.Runtime.InteropServices;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Writes the results of a range, which may be more than memory holds.</summary>
internal static class RangeReply
{
    // A reply begins with its length. One with more values than this is counted first, and computed again while it leaves.
    private const int KeptValuesMax = 16 * 1024;

    /// <summary>Writes the number of results, and returns the steps that write these.</summary>
    /// <param name="nestsValues">A result is <c>[time, [value ...]]</c>, and not <c>[time, value ...]</c>.</param>
    public static IEnumerator<Pause> Begin(RespWriter reply, IEnumerable<RangeResult> results, bool nestsValues = false)
    {
        var times = new List<long>();
        var values = new List<double>();
        var count = 0L;
        foreach (var result in results)
        {
            count++;
            if (values.Count < KeptValuesMax)
            {
                times.Add(result.Time);
                values.AddRange(result.Values.AsSpan());
            }
        }

        reply.ArrayHeader(count);
        return count == times.Count ? WriteKept(reply, times, values, nestsValues) : WriteAnew(reply, results, nestsValues);
    }

    private static IEnumerator<Pause> WriteKept(RespWriter reply, List<long> times, List<double> values, bool nestsValues)
    {
        var width = values.Count / Math.Max(1, times.Count);
        for (var i = 0; i < times.Count; i++)
        {
            Write(reply, times[i], CollectionsMarshal.AsSpan(values).Slice(i * width, width), nestsValues);
            yield return default;
        }
    }

    private static IEnumerator<Pause> WriteAnew(RespWriter reply, IEnumerable<RangeResult> results, bool nestsValues)
    {
        foreach (var result in results)
        {
            Write(reply, result.Time, result.Values, nestsValues);
            yield return default;
        }
    }

    private static void Write(RespWriter reply, long time, ReadOnlySpan<double> values, bool nestsValues)
    {
        reply.ArrayHeader(nestsValues ? 2 : 1 + values.Length);
        reply.Integer(time);
        if (nestsValues)
        {
            reply.ArrayHeader(values.Length);
        }

        foreach (var value in values)
        {
            SeriesRows.WriteValue(reply, value);
        }
    }
}
