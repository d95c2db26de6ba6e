using KvNode.Testing;

namespace KvNode.Conformance.Processors;

/// <summary>The same log gives the same state on x86-64 and on arm64. tests/mixed.sh names the programs for arm64, and runs these tests.</summary>
public sealed class MixedClusterTests
{
    private static Machine[] Machines =>
    [
        new("x86-64", Repository.NodeBinary, PageBytes: 4096),
        new("arm64", ProgramOf("KVNODE_ARM64_BIN"), PageBytes: 4096),
        new("arm64 with pages of 16 KiB", ProgramOf("KVNODE_ARM64_16K_BIN"), PageBytes: 16_384),
    ];

    /// <summary>Each machine leads once. In between, all directories move one machine on and then back, which makes all six moves between three machines.</summary>
    [Fact(Explicit = true)]
    public void MembersStayEqualWhileTheirDirectoriesMoveBetweenProcessors() => Seeds.Run(nameof(MembersStayEqualWhileTheirDirectoriesMoveBetweenProcessors), static random =>
    {
        var machines = Machines;
        using var cluster = new MixedCluster(machines);
        var load = new MixedLoad(random);
        foreach (var (round, leader) in machines.Index())
        {
            if (round > 0)
            {
                // A killed member has these writes only in its log, which its next machine replays.
                Send(cluster.Leader, load.SendNumbers);
                foreach (var (i, member) in cluster.Members.Index())
                {
                    cluster.Move(member, machines[(i + (round % 2)) % machines.Length], isKilled: (i + round) % 2 == 0);
                }
            }

            cluster.Lead(cluster.Members.Single(member => member.Machine == leader));
            if (round == 0)
            {
                Send(cluster.Leader, load.SendFirst);
            }

            Send(cluster.Leader, load.SendRound);
            cluster.RequireEqualResults(load);
            cluster.RequireEqualBackups();
            cluster.RequireCleanScrub();
        }

        load.RequireEachFormHasSucceeded();
        cluster.StopAndCheck();
    });

    /// <summary>The test of the comparisons: one member skips an entry.</summary>
    [Fact(Explicit = true)]
    public void EachComparisonFailsWhenAMemberDiffers()
    {
        using var cluster = new MixedCluster([Machines[1], Machines[2], Machines[0]]);
        var load = new MixedLoad(new Random(1));
        var member = cluster.Members[^1];
        member.Stop(isKilled: false);
        Send(cluster.Leader, static client => Assert.Equal("+OK", client.Text("SET", "sum", "0.1")));
        member.Start("--skip-entry", $"{cluster.Leader.Field("raft_last_log_index")}@{cluster.Leader.Field("raft_term")}");
        Send(cluster.Leader, client => load.SendRecorded(client, "INCRBYFLOAT sum 0.2"));

        Assert.Contains("INCRBYFLOAT sum 0.2", FailureOf(() => cluster.RequireEqualResults(load)), StringComparison.Ordinal);
        Assert.Contains("the backups differ", FailureOf(cluster.RequireEqualBackups), StringComparison.Ordinal);
        Assert.Contains("the scrub has found a difference", FailureOf(cluster.RequireCleanScrub), StringComparison.Ordinal);
    }

    private static string FailureOf(Action comparison)
    {
        var message = Assert.Throws<Xunit.Sdk.FailException>(comparison).Message;
        Console.WriteLine(message.Split("\n---")[0]);
        return message;
    }

    private static void Send(Member member, Action<RespClient> commands)
    {
        using var client = member.Node.Connect(Member.Patience);
        commands(client);
    }

    private static string ProgramOf(string variable) =>
        Environment.GetEnvironmentVariable(variable) ?? throw new InvalidOperationException($"{variable} is not set: run tests/mixed.sh");
}
