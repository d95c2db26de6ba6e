using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>The steps of docs/shards.md from one cluster to three shards, and back. Faults hit the shards while their slots move.</summary>
internal sealed class Resharding(Deployment deployment, Faults faults, Random random)
{
    private const int FaultsOfMove = 3;

    /// <summary>Two of three nodes leave, so some of these clients are at such a node.</summary>
    private const int Counters = 12;

    /// <summary>The copy of a large value then takes minutes, so the move lasts until the faults are over.</summary>
    private const int SlowBytesPerSecond = 20_000;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

    private ShardedCluster Sharded => deployment.Sharded;

    private string AddressOfFirst => deployment.First.WaitForLeader().Advertised;

    /// <summary>The check of the shards has seen the application's requests, and must find none that shards would refuse.</summary>
    public void Prepare(HistoryLoad load)
    {
        foreach (var node in deployment.First.Nodes)
        {
            deployment.RestartInClusterMode(node);
            load.WaitForProgress(50);
        }

        using var client = new RetryingClient(deployment.Connect);
        _ = client.Require("CONFIG", "SET", "spread-keys", Application.SpreadKeys, "loose-keys", Application.LooseKeys);
        load.WaitForProgress();
        _ = Run(["check", AddressOfFirst]);
    }

    public void Grow(HistoryLoad load)
    {
        for (var shard = 1; shard < 3; shard++)
        {
            var nodes = deployment.StartNodesOfShard().Nodes;
            _ = Run(["add", AddressOfFirst, .. nodes.Select(static node => node.Advertised), "--no-rebalance"]);
        }

        deployment.Balance([.. Sharded.Shards]);
        MoveThroughFaults(["rebalance", AddressOfFirst], "Done: 3 shards have 5462, 5461, 5461 slots.", load);
        foreach (var shard in Sharded.Shards)
        {
            using var client = new RetryingClient(shard);
            Sharded.Require(client.Require("DBSIZE").Integer > 0, "a shard has no keys");
        }
    }

    /// <summary>One shard gives its slots away under faults. The other one follows in peace, where the clients must notice nothing.</summary>
    public void Shrink(HistoryLoad load)
    {
        Harness.Cluster[] leaving = [.. Sharded.Shards.Skip(1)];
        MoveThroughFaults(["drain", leaving[^1].Nodes[0].Advertised, "--keep"], "Done:", load);
        DrainBehindBalancer(leaving);
        foreach (var shard in leaving)
        {
            Assert.All(shard.Nodes, static node => Assert.Equal(ExitCodes.Success, node.Terminate()));
            StoreFaults.RequireNoDifference(shard);
            Sharded.Drop(shard);
        }

        load.WaitForProgress();
    }

    /// <summary>Only <c>/readyz</c> tells the balancer of the drain, and only the leaving nodes tell their clients.</summary>
    private void DrainBehindBalancer(Harness.Cluster[] leaving)
    {
        using var checks = new HealthChecks(Sharded.Nodes);
        using var load = new FrontLoad(Sharded, deployment.Connect);
        deployment.Obey(checks);
        ExactCounter[] counters = [.. Enumerable.Range(0, Counters).Select(i => new ExactCounter(load, i % 4 == 0 ? $"count:{i}" : $"spread:count:{i}"))];
        load.Start(random, counters);
        WaitForCounts();

        var output = Run(["drain", .. leaving.Select(static shard => shard.Nodes[0].Advertised)]);
        Sharded.Require(output.Contains("Done: one cluster", StringComparison.Ordinal), "the shards stay");
        WaitForCounts();
        load.StopAndCheck();
        Sharded.Require(Array.Exists(counters, static counter => counter.HasReconnected), "no client has moved to another node");
        foreach (var node in leaving.SelectMany(static shard => shard.Nodes))
        {
            Sharded.Require(checks.HasAnnouncedRemoval(node), $"{node} has not warned the balancer of its removal");
            Sharded.WaitUntil(() => !checks.IsReady(node), $"{node} is ready after its removal");
        }

        deployment.Balance(deployment.First);

        void WaitForCounts()
        {
            foreach (var (counter, goal) in counters.Select(static counter => (counter, counter.Count + 20)).ToArray())
            {
                load.WaitUntil(() => counter.Count >= goal, $"{counter} stands still");
            }
        }
    }

    private void MoveThroughFaults(string[] words, string done, HistoryLoad load)
    {
        faults.CorrectClocks();
        SetMoveRate(SlowBytesPerSecond);
        using var tool = deployment.StartTool([.. words, "--wait", "0"]);
        Sharded.WaitUntil(() => tool.HasExited || tool.OutputText.Contains("copying", StringComparison.Ordinal), "no slots move");
        for (var fault = 0; fault < FaultsOfMove; fault++)
        {
            faults.CauseDuringMove(load);
        }

        SetMoveRate(0);

        // A slow move rightly fails if the faults take more than a minute. The same command then continues the work.
        var wasTooSlow = WaitFor(tool) != ExitCodes.Success && tool.ErrorText.Contains("faster than slot-move-rate allows", StringComparison.Ordinal);
        var output = wasTooSlow ? Run(words) : Finish(tool);
        Sharded.Require(output.Contains(done, StringComparison.Ordinal), $"the tool does not say '{done}':\n{output}");
    }

    private void SetMoveRate(int bytesPerSecond)
    {
        using var client = new RetryingClient(deployment.Connect);
        _ = client.Require("CONFIG", "SET", "slot-move-rate", bytesPerSecond);
    }

    private string Run(string[] words)
    {
        using var tool = deployment.StartTool(words);
        return Finish(tool);
    }

    /// <returns>Its exit code.</returns>
    private int WaitFor(ChildProcess tool)
    {
        var hasEnded = SpinWait.SpinUntil(() => tool.HasExited, Patience);
        Sharded.Require(hasEnded, $"kvnode shards does not end:\n{tool.OutputText}{tool.ErrorText}");
        return tool.WaitForExit(Patience);
    }

    /// <returns>Its output.</returns>
    private string Finish(ChildProcess tool)
    {
        Sharded.Require(WaitFor(tool) == ExitCodes.Success, $"kvnode shards fails:\n{tool.OutputText}{tool.ErrorText}");
        Console.WriteLine(tool.OutputText.TrimEnd().Split('\n')[^1]);
        return tool.OutputText;
    }
}
