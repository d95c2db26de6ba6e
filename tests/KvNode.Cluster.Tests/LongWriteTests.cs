using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Writes that walk the whole keyspace take as long as it takes, and the cluster goes on meanwhile.</summary>
[Collection<Timing>]
public sealed class LongWriteTests
{
    private const int Keys = 600_000;
    private const int KeysAtOnce = 10_000;

    /// <summary>Two heartbeat intervals.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromMilliseconds(2 * ClusterOptions.MediumElectionMs / 10);

    /// <summary>Each node is busy with the entry for several heartbeat intervals.</summary>
    [Fact]
    public void DeletingVeryManyKeysCausesNoElection()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [] }.WithElectionTimeout(ClusterOptions.MediumElectionMs));

        // The longest pattern, and it matches every key.
        var pattern = string.Concat(Enumerable.Repeat("*[0-9a-z]", 110)) + "*";
        foreach (var command in (string[][])[["PDEL", pattern], ["FLUSHDB"]])
        {
            BusyMachine.RequireInTime(() =>
            {
                Fill(cluster);
                var leader = cluster.WaitForLeader();
                var term = leader.TryInfo()?.Term;
                using var heartbeats = new HeartbeatWatch(cluster, leader);
                var clock = Stopwatch.StartNew();
                var answer = Harness.Cluster.Ask(leader, [.. command.Select(static word => (RespArgument)word)]).ToString();
                cluster.WaitUntilLevel();
                Console.WriteLine($"{command[0]} took {clock.ElapsedMilliseconds} ms");
                var silence = heartbeats.Stop();
                cluster.Require(cluster.WaitForLeader() == leader && leader.TryInfo()?.Term == term, $"an election at {command[0]}");
                Assert.Equal(command[0] == "PDEL" ? $":{Keys}" : "+OK", answer);
                return [new($"the leader's silence during {command[0]}", silence, SilenceMax)];
            });
        }

        cluster.RequireEqualStates();
    }

    private static void Fill(Harness.Cluster cluster)
    {
        var padding = new string('x', 120);
        for (var first = 0; first < Keys; first += KeysAtOnce)
        {
            var words = new List<RespArgument> { "MSET" };
            for (var i = first; i < first + KeysAtOnce; i++)
            {
                words.Add($"{i:D7}{padding}");
                words.Add("v");
            }

            // An election can leave a write in doubt.
            cluster.WaitUntil(() => Harness.Cluster.Ask(cluster.WaitForLeader(), [.. words]).ToString() == "+OK", "the keys are not written");
        }
    }
}
