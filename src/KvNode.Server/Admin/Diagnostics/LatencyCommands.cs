using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>LATENCY: what took long on this node, and how long each command takes.</summary>
internal static class LatencyCommands
{
    private const CommandFlags Anytime = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    private const string Disabled =
        "This node's latency monitor is off. `CONFIG SET latency-monitor-threshold <milliseconds>` lets it record further kinds of slow events.\n";

    private const string OfOneShard = "This report covers only this node's shard. At a balancer port (--balancer-addr) it covers all shards.\n";

    private static readonly string[] ReportTips = ["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"];

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("LATENCY", "server", "Tells what took long on this node.")
        {
            Since = "2.8.13",
            Subcommands =
            [
                Report("DOCTOR", 2, "", "Explains in words which events took long, and names the slowest and the latest slow write with their users.",
                    static (ref cx) => Explain(cx.Control, cx.Client.Info, shards: [], cx.Reply),
                    static async cx => Explain(cx.Control, cx.Client, await ShardReports.AskAsync(cx.Control, ShardReports.NotableWrites), cx.Reply)),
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
                    AtBalancerPort = new(ResetAllShardsAsync),
                    Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
                },
                new LocalCommand("LATENCY|TIMELINE", -2, Anytime, "server", "Returns load and latency of each of the last 600 seconds, or of so many.", Timeline)
                {
                    Syntax = "[seconds]",
                    Complexity = "O(N) where N is the number of seconds.",
                    Level = Since.Diagnostics,
                    Tips = ReportTips,
                },
                CommandHelp.Row("LATENCY", "server", "2.8.13"),
            ],
        },
    ];

    private static LocalCommand Report(string name, int arity, string syntax, string summary, LocalHandler run, AsyncHandler? atBalancerPort = null) =>
        new($"LATENCY|{name}", arity, Anytime, "server", summary, run)
        {
            Syntax = syntax,
            Since = "2.8.13",
            Tips = ReportTips,
            AtBalancerPort = atBalancerPort is null ? null : new(atBalancerPort),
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

    private static string[] EventsIn(byte[][] words) => Array.ConvertAll(words, Encoding.UTF8.GetString);

    private static void Reset(ref LocalContext cx) => cx.Reply.Integer(cx.Node.Stats.Latency.Clear(EventsIn(cx.Args.CopyFrom(2))));

    /// <summary>LATENCY DOCTOR shows the slow writes of the other shards here, but only this node's events.</summary>
    private static async ValueTask ResetAllShardsAsync(AsyncContext cx)
    {
        var names = EventsIn(cx.Args[2..]);
        var count = cx.Node.Stats.Latency.Clear(names);
        if (names.Length > 0 || await ShardReports.TryResetAsync(cx, ShardReports.LatencyReset))
        {
            cx.Reply.Integer(count);
        }
    }

    /// <param name="shards">The notable writes of the other shards.</param>
    private static void Explain(INodeControl node, ClientInfo client, ShardReply[] shards, RespWriter reply)
    {
        var stats = node.Stats;
        var latency = stats.Latency;
        var text = new StringBuilder();
        foreach (var (name, latest, greatest) in latency.Latest())
        {
            var samples = latency.History(name);
            _ = text.Append(CultureInfo.InvariantCulture, $"{name}: {samples.Length} slow seconds, ")
                .Append(CultureInfo.InvariantCulture, $"{samples.Average(static each => each.Milliseconds):F0} ms on average, {greatest} ms at most, ")
                .Append(CultureInfo.InvariantCulture, $"{latest.Milliseconds} ms the last time.\n");
            _ = text.Append(AdviceFor(name == LatencyEventNames.LogSync ? RequestStage.LogSync : stats.Writes.StageOf(name) ?? stats.Reads.StageOf(name)));
        }

        _ = text.Append(text.Length > 0 ? "" : latency.MillisecondsMin == 0 ? Disabled : "No event took long.\n");
        if (latency.SlowestBatch is { } slow)
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"At {DescribeTime(slow.Time)}, {slow.Split.Total.TotalMilliseconds:F0} ms: {slow.Split.Describe(slow.IsWrite)}.\n")
                .Append(AdviceFor(slow.Split.Cause));
        }

        if (SlotTable.HidesOtherShards(SlotTable.Of(node.Store), client))
        {
            _ = text.Append(OfOneShard);
        }

        reply.VerbatimText(Encoding.UTF8.GetBytes(DescribeWrites(node, shards) + text));
    }

    /// <summary>A slow write is a cause, and most other findings are its effects. So it comes first.</summary>
    private static string DescribeWrites(INodeControl node, ShardReply[] shards)
    {
        var own = CommandLogCommands.WithNodes(node, node.Stats.Latency.NotableWrites);
        var writes = own.Concat(shards.SelectMany(static shard => shard.Words ?? []).Select(CommandLog.Entry.Decode));
        var text = new StringBuilder();
        foreach (var write in writes.OrderByDescending(static write => write.Amount))
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"At {DescribeTime(DateTimeOffset.FromUnixTimeMilliseconds(write.TimeMs))}, ")
                .Append(CultureInfo.InvariantCulture, $"a write of user {Quote(Encoding.Latin1.GetBytes(write.Source.User))} at node {write.Source.Node} ")
                .Append(CultureInfo.InvariantCulture, $"ran for {write.Amount / 1000} ms: {string.Join(' ', write.Words.Select(Quote))}\n");
        }

        if (text.Length > 0)
        {
            _ = text.Append("  Other commands wait for a write at every member. SLOWLOG GET 10 WITHUSER lists the slow ones, and INFO users has each user's time.\n");
        }

        foreach (var shard in shards.Where(static shard => shard.Words is null))
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"Some slow writes may be missing, because {shard.Silence}.\n");
        }

        return text.ToString();
    }

    /// <summary>The age tells a stall that is over from one that goes on.</summary>
    private static string DescribeTime(DateTimeOffset time)
    {
        // The clock of another shard may be ahead.
        var seconds = Math.Max(0, (long)(DateTimeOffset.UtcNow - time).TotalSeconds);
        var (count, unit) = seconds switch
        {
            < 120 => (seconds, "s"),
            < 7200 => (seconds / 60, "min"),
            _ => (seconds / 3600, "h"),
        };
        return string.Create(CultureInfo.InvariantCulture, $"{time:u} ({count} {unit} ago)");
    }

    private static string Quote(byte[] word)
    {
        using var quoted = new RespWriter();
        Monitors.Quote(quoted, word, bytesMax: int.MaxValue);
        return $"\"{Encoding.ASCII.GetString(quoted.Written)}\"";
    }

    private static string AdviceFor(RequestStage? cause) => cause switch
    {
        RequestStage.Queue => "  Commands waited before they began: for a leader, a pause, cold pages, or costly commands before them.\n",
        RequestStage.LogSync => "  The log's disk is slow, or others use it too. `--log-dir` can name a disk of its own.\n",
        RequestStage.Majority => "  A majority of the members answered late: their disks, their processes or the network. INFO raft shows the round trips.\n",
        _ => "  SLOWLOG GET 10 WITHUSER shows the commands that took longest, and their users.\n",
    };

    // Each second: its end in milliseconds since 1970, commands, reads, writes.
    private static void Timeline(ref LocalContext cx)
    {
        long count = CommandLimits.TimelineSeconds;
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "LATENCY"u8, cx.Args[1]);
            return;
        }

        if (cx.Args.Count == 3 && (!CommandNumbers.TryParse(cx.Args[2], out count) || count < 0))
        {
            cx.Reply.Error("ERR seconds should be greater than or equal to 0"u8);
            return;
        }

        var seconds = cx.Node.Stats.Timeline.Last(count);
        cx.Reply.ArrayHeader(seconds.Length);
        foreach (var second in seconds)
        {
            cx.Reply.ArrayHeader(4);
            cx.Reply.Integer(second.UnixMs);
            cx.Reply.Integer(second.Commands);
            WriteFigures(cx.Reply, second.Reads);
            WriteFigures(cx.Reply, second.Writes);
        }
    }

    // Their number, then in microseconds: p50, p99, and the mean time in each stage.
    private static void WriteFigures(RespWriter reply, in RequestTimeline.Figures figures)
    {
        reply.ArrayHeader(3 + RequestSplit.StageNames.Count);
        reply.Integer(figures.Count);
        reply.Integer(figures.P50Microseconds);
        reply.Integer(figures.P99Microseconds);
        for (var stage = RequestStage.Queue; stage <= RequestStage.Apply; stage++)
        {
            reply.Integer((long)Math.Round(figures.Sums[stage].TotalMicroseconds / Math.Max(1, figures.Count)));
        }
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

        _ = rows.RemoveAll(static row => row.Stats.Times is null || row.Stats.Calls.Value == 0);
        cx.Reply.MapHeader(rows.Count);
        foreach (var row in rows)
        {
            var buckets = row.Stats.Cumulate(out var calls);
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
