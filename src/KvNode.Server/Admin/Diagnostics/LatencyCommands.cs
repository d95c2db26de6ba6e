using System.Globalization;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>LATENCY: what took long on this node, and how long each command takes.</summary>
internal static class LatencyCommands
{
    private const CommandFlags Anytime = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    private const string Disabled =
        "This node notes no events. `CONFIG SET latency-monitor-threshold <milliseconds>` lets it note those that take at least so long.\n";

    private static readonly string[] ReportTips = ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"];

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("LATENCY", "server", "Tells what took long on this node.")
        {
            Since = "2.8.13",
            Subcommands =
            [
                Report("DOCTOR", 2, "", "Explains in words which events took long.", Explain),
                Report("GRAPH", 3, "event", "Draws the newest samples of an event.", Draw),
                new LocalCommand("LATENCY|HISTOGRAM", -2, Anytime, "server", "Returns for each command how many calls took how long.", Histogram)
                {
                    Syntax = "[command [command ...]]",
                    Complexity = "O(N) where N is the number of commands with latency information being retrieved.",
                    Since = "7.0.0",
                    Tips = ReportTips,
                },
                Report("HISTORY", 3, "event", "Returns time and milliseconds of an event's samples.", History),
                Report("LATEST", 2, "", "Returns the newest sample of each event, and its greatest time.", Latest),
                new LocalCommand("LATENCY|RESET", -2, Anytime, "server", "Forgets the samples of the events named, or of all.", Reset)
                {
                    Syntax = "[event [event ...]]",
                    Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
                },
                CommandHelp.Row("LATENCY", "server", "2.8.13"),
            ],
        },
    ];

    private static LocalCommand Report(string name, int arity, string syntax, string summary, LocalHandler run) =>
        new($"LATENCY|{name}", arity, Anytime, "server", summary, run)
        {
            Syntax = syntax,
            Since = "2.8.13",
            Tips = ReportTips,
        };

    private static LatencyEvents.Sample[] SamplesOf(ref LocalContext cx) =>
        cx.Node.Stats.Latency.History(Encoding.UTF8.GetString(cx.Args[2]));

    private static void History(ref LocalContext cx)
    {
        var samples = SamplesOf(ref cx);
        cx.Reply.ArrayHeader(samples.Length);
        foreach (var (time, milliseconds) in samples)
        {
            cx.Reply.ArrayHeader(2);
            cx.Reply.Integer(time);
            cx.Reply.Integer(milliseconds);
        }
    }

    private static void Latest(ref LocalContext cx)
    {
        var events = cx.Node.Stats.Latency.Latest();
        cx.Reply.ArrayHeader(events.Length);
        foreach (var (name, latest, greatest) in events)
        {
            cx.Reply.ArrayHeader(4);
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(name));
            cx.Reply.Integer(latest.Time);
            cx.Reply.Integer(latest.Milliseconds);
            cx.Reply.Integer(greatest);
        }
    }

    private static void Reset(ref LocalContext cx)
    {
        var names = new string[cx.Args.Count - 2];
        for (var i = 0; i < names.Length; i++)
        {
            names[i] = Encoding.UTF8.GetString(cx.Args[i + 2]);
        }

        cx.Reply.Integer(cx.Node.Stats.Latency.Clear(names));
    }

    private static void Explain(ref LocalContext cx)
    {
        var latency = cx.Node.Stats.Latency;
        var text = new StringBuilder();
        foreach (var (name, latest, greatest) in latency.Latest())
        {
            var samples = latency.History(name);
            _ = text.Append(CultureInfo.InvariantCulture, $"{name}: {samples.Length} slow seconds, ")
                .Append(CultureInfo.InvariantCulture, $"{samples.Average(static each => each.Milliseconds):F0} ms on average, {greatest} ms at most, ")
                .Append(CultureInfo.InvariantCulture, $"{latest.Milliseconds} ms the last time.\n");
            _ = text.Append(name == LatencyEventNames.LogSync
                ? "  The log's disk is slow, or others use it too. `--log-dir` can name a disk of its own.\n"
                : "  SLOWLOG GET shows the commands that took longest.\n");
        }

        var report = text.Length > 0 ? text.ToString()
            : latency.MillisecondsMin == 0 ? Disabled
            : "No event took long.\n";
        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(report));
    }

    /// <summary>A column for each sample, newest on the right: as many rows as its part of the greatest one.</summary>
    private static void Draw(ref LocalContext cx)
    {
        const int Rows = 6;
        var samples = SamplesOf(ref cx);
        if (samples.Length == 0)
        {
            RespError.Quoting(cx.Reply, "ERR No samples available for event '"u8, cx.Args[2]);
            return;
        }

        var name = Encoding.UTF8.GetString(cx.Args[2]);
        var high = samples.Max(static each => each.Milliseconds);
        var low = samples.Min(static each => each.Milliseconds);
        var text = new StringBuilder();
        _ = text.Append(CultureInfo.InvariantCulture, $"{name} - high {high} ms, low {low} ms\n");
        for (var row = Rows; row > 0; row--)
        {
            foreach (var sample in samples)
            {
                _ = text.Append(sample.Milliseconds * Rows >= high * (row - 1) + 1 ? '#' : ' ');
            }

            _ = text.Append('\n');
        }

        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text.ToString()));
    }

    private static void Histogram(ref LocalContext cx)
    {
        var rows = cx.Args.Count == 2 ? CommandTable.Default.All.ToList() : [];
        for (var i = 2; i < cx.Args.Count; i++)
        {
            if (CommandTable.Default.TryFindFull(cx.Args[i], out var named))
            {
                rows.Add(named);
                rows.AddRange(named.Subcommands);
            }
        }

        _ = rows.RemoveAll(static row => row.Stats.Times is null || Interlocked.Read(ref row.Stats.Calls) == 0);
        cx.Reply.MapHeader(rows.Count);
        foreach (var row in rows)
        {
            var calls = Interlocked.Read(ref row.Stats.Calls);
            var buckets = row.Stats.Times!.Cumulate(calls);
            cx.Reply.Bulk(Encoding.ASCII.GetBytes(row.DisplayName));
            cx.Reply.MapHeader(2);
            cx.Reply.Pair("calls"u8, calls);
            cx.Reply.Bulk("histogram_usec"u8);
            cx.Reply.MapHeader(buckets.Count);
            foreach (var (microseconds, count) in buckets)
            {
                cx.Reply.Integer(microseconds);
                cx.Reply.Integer(count);
            }
        }
    }
}
