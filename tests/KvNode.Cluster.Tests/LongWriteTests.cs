using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Writes that walk the whole keyspace take as long as it takes, and the cluster goes on meanwhile.</summary>
[Collection<Timing>]
public sealed class LongWriteTests
{
    private const int Keys = 600_000;
    private const int KeysAtOnce = 10_000;
    private const int Attempts = 5;

    /// <summary>
    /// Each node is busy with the entry for several election timeouts. A busy machine may cause an election too: only one
    /// in each attempt is the entry's doing.
    /// </summary>
    [Fact]
    public void DeletingVeryManyKeysCausesNoElection()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = ["--election-timeout", "300"] });

        // The longest pattern, and it matches every key.
        var pattern = string.Concat(Enumerable.Repeat("*[0-9a-z]", 110)) + "*";
        foreach (var command in (string[][])[["PDEL", pattern], ["FLUSHDB"]])
        {
            var quiet = 0;
            for (var attempt = 0; attempt < Attempts && quiet == 0; attempt++)
            {
                Fill(cluster);
                var leader = cluster.WaitForLeader();
                var term = leader.TryInfo()?.Term;
                var answer = Harness.Cluster.Ask(leader, [.. command.Select(static word => (RespArgument)word)]).ToString();
                Assert.Equal(command[0] == "PDEL" ? $":{Keys}" : "+OK", answer);
                cluster.WaitUntilLevel();
                quiet += cluster.WaitForLeader() == leader && leader.TryInfo()?.Term == term ? 1 : 0;
            }

            cluster.Require(quiet > 0, $"an election at each {command[0]}");
        }

        cluster.RequireEqualStates();
    }

    private static void Fill(Harness.Cluster cluster)
    {
        using var client = Harness.Cluster.Connect(cluster.WaitForLeader(), TimeSpan.FromMinutes(2));
        var padding = new string('x', 120);
        for (var first = 0; first < Keys; first += KeysAtOnce)
        {
            var words = new List<RespArgument> { "MSET" };
            for (var i = first; i < first + KeysAtOnce; i++)
            {
                words.Add($"{i:D7}{padding}");
                words.Add("v");
            }

            Assert.Equal("+OK", client.Text([.. words]));
        }
    }
}
