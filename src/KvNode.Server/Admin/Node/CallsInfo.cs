using System.Diagnostics;
using System.Globalization;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;

namespace KvNode.Server.Admin;

/// <summary>INFO's sections about the calls of commands. They are counted per row of the one table of this process.</summary>
internal static class CallsInfo
{
    public static void Calls(InfoFields to)
    {
        foreach (var row in CommandTable.Default.All)
        {
            OneCommand(to, row);
        }
    }

    public static void Errors(InfoFields to, IFeatureHost node)
    {
        foreach (var (code, count) in node.Stats.Errors.List())
        {
            to.Add($"errorstat_{code}", $"count={count}");
        }
    }

    public static void Latencies(InfoFields to)
    {
        foreach (var row in CommandTable.Default.All)
        {
            if (row.Stats.Times is { } times && times.Percentile(50) is > 0 and var median)
            {
                to.Add(
                    $"latency_percentiles_usec_{row.DisplayName}",
                    string.Create(CultureInfo.InvariantCulture, $"p50={median:F3},p99={times.Percentile(99):F3},p99.9={times.Percentile(99.9):F3}"));
            }
        }
    }

    private static void OneCommand(InfoFields to, CommandSpec row)
    {
        var calls = Interlocked.Read(ref row.Stats.Calls);
        var rejected = Interlocked.Read(ref row.Stats.Rejected);
        var failed = Interlocked.Read(ref row.Stats.Failed);
        if (calls == 0 && rejected == 0 && failed == 0)
        {
            return;
        }

        var microseconds = Interlocked.Read(ref row.Stats.Ticks) * 1_000_000.0 / Stopwatch.Frequency;
        var each = microseconds / Math.Max(1, calls);
        var times = string.Create(CultureInfo.InvariantCulture, $"usec={microseconds:F0},usec_per_call={each:F2}");
        to.Add($"cmdstat_{row.DisplayName}", $"calls={calls},{times},rejected_calls={rejected},failed_calls={failed}");
    }
}
