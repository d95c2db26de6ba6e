using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The metrics, LATENCY and SLOWLOG name the stage in which a command has waited.</summary>
public sealed partial class LatencyTests
{
    private const int WaitMs = 600;

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    public void ASlowCommandShowsUnderItsCause()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions
        {
            WithFaults = true,
            Arguments = [.. ClusterOptions.Small, "--http", "127.0.0.1:0", "--election-timeout", "10000"],
        });
        var leader = cluster.WaitForLeader();
        ClusterNode[] followers = [.. cluster.Nodes.Where(node => node != leader)];
        Assert.Equal("+OK", Harness.Cluster.Ask(leader, "CONFIG", "SET", "latency-monitor-threshold", "100").ToString());

        Expect(cluster, leader, "write", "majority", WaitMs, () => RunWhileFrozen(cluster, leader, followers, "SET", "a", "1"));
        Expect(cluster, leader, "read", "majority", WaitMs, () => RunWhileFrozen(cluster, leader, followers, "GET", "a"));
        Expect(cluster, followers[0], "write", "majority", WaitMs, () => RunWhileFrozen(cluster, followers[0], [leader], "SET", "a", "2"));
        Expect(cluster, followers[0], "read", "majority", WaitMs, () => RunWhileFrozen(cluster, followers[0], [leader], "GET", "a"));

        foreach (var node in (ClusterNode[])[leader, followers[0]])
        {
            _ = cluster.WaitUntilLevel();
            node.Faults.Set($"fsync=delay:{WaitMs}");
            Thread.Sleep(50);
            Expect(cluster, node, "write", "log-sync", WaitMs, () => Harness.Cluster.Ask(node, "SET", "a", "3"));
            node.Faults.Set("");
        }

        _ = cluster.WaitUntilLevel();
        Expect(cluster, leader, "write", "apply", 100, () => Harness.Cluster.Ask(leader, "EVAL", "for i = 1, 4e7 do end return redis.call('set', 'a', 4)", "0"));
    }

    /// <summary>GET waits for its loop's round, and KEYS for a barrier of its own.</summary>
    [Fact]
    public void AReadBehindALongScriptWaitsInTheStageApply()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--threads", "2", "--election-timeout", "10000"] });
        var leader = cluster.WaitForLeader();
        using var writer = Harness.Cluster.Connect(leader, TimeSpan.FromMinutes(1));
        using var reader = Harness.Cluster.Connect(cluster.SomeFollower(leader), TimeSpan.FromMinutes(1));
        Assert.Equal("+OK", writer.Text("CONFIG", "SET", "latency-monitor-threshold", "100"));

        cluster.WaitUntil(() => ReportAfter("GET", "SLOWLOG", "GET", "-1").Contains("(slow read, cause apply: ", StringComparison.Ordinal), "GET has another cause");
        cluster.WaitUntil(() => ReportAfter("KEYS", "LATENCY", "LATEST").Contains("read-apply", StringComparison.Ordinal), "KEYS has another cause");

        string ReportAfter(string read, params RespArgument[] report)
        {
            _ = reader.Call("LATENCY", "RESET");
            var mark = Guid.NewGuid().ToString();
            writer.Send("EVAL", "for i = 1, 4e7 do end return redis.call('set', ARGV[1], ARGV[1])", "0", mark);
            writer.Flush();
            cluster.WaitUntil(() => reader.Text(read, mark).Contains(mark, StringComparison.Ordinal), "the script does not end");
            Assert.Equal("+OK", writer.Read().ToString());
            return reader.Text(report);
        }
    }

    [Fact]
    public void EachNodeKnowsTheRoundTripsAndDisksOfTheOthersAndWhoDoesNotAnswer()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--http", "127.0.0.1:0"] });
        var frozen = cluster.SomeFollower(cluster.WaitForLeader());
        var id = frozen.TryInfo()!.NodeId;
        ClusterNode[] others = [.. cluster.Nodes.Where(node => node != frozen)];
        WaitForProbe(@"answers=1,round_trip_usec=\d+,disk_used=[1-9]\d*,disk_free=[1-9]\d*,disk_size=[1-9]\d*");
        Assert.True(Metric(others[0], $"kvnode_raft_member_round_trip_seconds_count{{member=\"{frozen.Advertised}\"}}") > 0);
        Assert.True(Metric(others[0], $"kvnode_raft_member_sent_bytes_total{{member=\"{frozen.Advertised}\"}}") > 0);
        frozen.Pause();
        WaitForProbe("answers=0,");
        Assert.Equal(0, Metric(others[0], $"kvnode_raft_member_answers{{member=\"{frozen.Advertised}\"}}"));
        Assert.Equal(3, Metric(others[0], "kvnode_raft_voters"));
        WaitForTolerance(0);
        frozen.Resume();
        WaitForProbe("answers=1,");
        WaitForTolerance(1);

        void WaitForTolerance(int voters) => cluster.WaitUntil(
            () => Array.TrueForAll(others, node => Metric(node, "kvnode_raft_failure_tolerance") == voters
                && Harness.Cluster.Ask(node, "INFO", "raft").Text.Contains($"raft_failure_tolerance:{voters}\r", StringComparison.Ordinal)),
            $"the failure tolerance is not {voters}");

        void WaitForProbe(string fields) => cluster.WaitUntil(
            () => Array.TrueForAll(others, node => Regex.IsMatch(Harness.Cluster.Ask(node, "INFO", "raft").Text, $@"raft_probe\d:id={id},{fields}", default, TimeSpan.FromMinutes(1))),
            $"no probe has {fields}");
    }

    private static void Expect(Harness.Cluster cluster, ClusterNode node, string kind, string cause, int milliseconds, Action run) =>
        BusyMachine.RequireInTime(() => Measure(cluster, node, kind, cause, milliseconds, run), nameof(ASlowCommandShowsUnderItsCause));

    private static MeasuredTime[] Measure(Harness.Cluster cluster, ClusterNode node, string kind, string cause, int milliseconds, Action run)
    {
        using var admin = Harness.Cluster.Connect(node);
        string[] names =
        [
            $"kvnode_request_duration_seconds_count{{kind=\"{kind}\"}}",
            $"kvnode_request_duration_seconds_bucket{{kind=\"{kind}\",le=\"{(milliseconds > 500 ? "0.5" : "0.05")}\"}}",
            $"kvnode_request_stage_seconds_sum{{kind=\"{kind}\",stage=\"{cause}\"}}",
            $"kvnode_request_duration_seconds_sum{{kind=\"{kind}\"}}",
        ];
        _ = admin.Call("LATENCY", "RESET");
        _ = admin.Call("SLOWLOG", "RESET");
        var before = Array.ConvertAll(names, name => Metric(node, name));
        run();
        cluster.WaitUntil(() => Metric(node, names[0]) > before[0], $"the {kind} does not count");
        Assert.Equal(before[0] + 1, Metric(node, names[0]));
        cluster.Require(Metric(node, names[1]) == before[1], $"the {kind} counts as a quick one");
        var least = TimeSpan.FromMilliseconds(0.9 * milliseconds);
        var stage = TimeSpan.FromSeconds(Metric(node, names[2]) - before[2]);
        var total = TimeSpan.FromSeconds(Metric(node, names[3]) - before[3]);
        cluster.Require(total >= least, $"the {kind} counts with only {total}");

        // Load lengthens the other stages. They must leave the cause its least time, and more than half of the total.
        var others = new MeasuredTime($"the stages of a {kind} other than {cause}", total - stage, total < 2 * least ? total - least : total / 2);
        if (!others.IsLate)
        {
            RequireReports(cluster, admin, kind, cause, milliseconds);
        }

        return [others];
    }

    private static void RequireReports(Harness.Cluster cluster, RespClient admin, string kind, string cause, int milliseconds)
    {
        var noun = kind == "write" ? "commit" : "read";

        // On a busy machine SLOWLOG also has ordinary entries.
        var text = $"(slow {noun}, cause {cause}: ";
        RespValue? slow = null;
        cluster.WaitUntil(
            () => (slow = admin.Call("SLOWLOG", "GET", "128").Items!.FirstOrDefault(entry => entry.ToString().Contains(text, StringComparison.Ordinal))) is not null,
            $"SLOWLOG has no {text}");
        Assert.Equal(6, slow!.Count);
        Assert.Contains(admin.Call("LATENCY", "LATEST").Items!, each => each[0].Text == $"{noun}-{cause}" && each[2].Integer >= 0.9 * milliseconds && each.Count == 4);
        Assert.Equal(1, admin.Call("LATENCY", "HISTORY", $"{noun}-{cause}").Count);
        Assert.Contains($"{noun}-{cause}: 1 slow seconds", admin.Call("LATENCY", "DOCTOR").Text, StringComparison.Ordinal);
        Assert.Contains($"slow {noun}, cause {cause}: ", admin.Call("LATENCY", "DOCTOR").Text, StringComparison.Ordinal);
    }

    private static void RunWhileFrozen(Harness.Cluster cluster, ClusterNode node, ClusterNode[] frozen, params RespArgument[] command)
    {
        const string Commands = "kvnode_commands_processed_total";
        using var client = Harness.Cluster.Connect(node);
        var before = Metric(node, Commands);
        Array.ForEach(frozen, static each => each.Pause());
        client.Send(command);
        client.Flush();
        cluster.WaitUntil(() => Metric(node, Commands) > before, "the node does not read the command");
        Stalls.Sleep(TimeSpan.FromMilliseconds(WaitMs));
        Array.ForEach(frozen, static each => each.Resume());
        Assert.False(client.Read().IsError);
    }

    private static double Metric(ClusterNode node, string name)
    {
        var address = AddressLine().Match(node.Process.LogWith("Listening for HTTP on ")).Groups["address"].Value;
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{address}/metrics");
        using var response = Http.Send(request);
        using var reader = new StreamReader(response.Content.ReadAsStream());
        var line = Assert.Single(reader.ReadToEnd().Split('\n'), each => each.StartsWith(name + ' ', StringComparison.Ordinal));
        return double.Parse(line[name.Length..], CultureInfo.InvariantCulture);
    }

    [GeneratedRegex(@"Listening for HTTP on (?<address>\S+)\n", RegexOptions.ExplicitCapture)]
    private static partial Regex AddressLine();
}
