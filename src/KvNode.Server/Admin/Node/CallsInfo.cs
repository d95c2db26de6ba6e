using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;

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

    public static void Denials(InfoFields to, IFeatureHost node)
    {
        var log = node.Users.Refusals;
        to.Add("acl_access_denied_auth", log.CountOf(Denial.Login));
        to.Add("acl_access_denied_cmd", log.CountOf(Denial.Command));
        to.Add("acl_access_denied_key", log.CountOf(Denial.Key));
        to.Add("acl_access_denied_channel", log.CountOf(Denial.Channel));
        if (log.CountOf(Denial.Database) is > 0 and var denials)
        {
            to.Add("acl_access_denied_db", denials);
        }

        if (node.Setting("tls-auth-clients-user") == "CN")
        {
            to.Add("acl_access_denied_tls_cert", log.CountOf(Denial.Certificate));
        }
    }

    public static void Latencies(InfoFields to, IFeatureHost node)
    {
        var settings = node.Stats.Settings;
        var names = settings.LatencyPercentiles.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var percents = Array.ConvertAll(names, static name => double.Parse(name, CultureInfo.InvariantCulture));
        var (microseconds, line) = (new double[names.Length], new StringBuilder());
        foreach (var row in settings.TracksLatency ? CommandTable.Default.All : [])
        {
            if (row.Stats.Times is not { } times || !times.TryFindPercentiles(percents, microseconds))
            {
                continue;
            }

            _ = line.Clear();
            for (var i = 0; i < names.Length; i++)
            {
                _ = line.Append(CultureInfo.InvariantCulture, $"{(i == 0 ? "" : ",")}p{names[i]}={new FixedPoint(microseconds[i], 3)}");
            }

            to.Add($"latency_percentiles_usec_{row.DisplayName}", line.ToString());
        }
    }

    private static void OneCommand(InfoFields to, CommandSpec row)
    {
        var calls = row.Stats.Calls.Value;
        var rejected = Volatile.Read(ref row.Stats.Rejected);
        var failed = Volatile.Read(ref row.Stats.Failed);
        if (calls == 0 && rejected == 0 && failed == 0)
        {
            return;
        }

        var microseconds = Interlocked.Read(ref row.Stats.Ticks) * 1_000_000.0 / Stopwatch.Frequency;
        var each = microseconds / Math.Max(1, calls);
        var times = string.Create(CultureInfo.InvariantCulture, $"usec={new FixedPoint(microseconds, 0)},usec_per_call={new FixedPoint(each, 2)}");
        to.Add($"cmdstat_{row.DisplayName}", $"calls={calls},{times},rejected_calls={rejected},failed_calls={failed}");
    }
}
