using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A blocking pop is in the leader's log when the quorum is lost for longer than <c>--leader-wait</c>. Its worker must get the job, or the job must stay.</summary>
public sealed class PopInDoubtTests : IDisposable
{
    private static readonly string[] Takers =
    [
        "BRPOP list 0", "BLPOP list 1", "BLMPOP 0 1 list LEFT", "BLMOVE list moved LEFT RIGHT 0", "BZPOPMIN zset 0", "BZMPOP 0 1 zset MAX",
        "XREADGROUP GROUP group worker BLOCK 0 NOACK STREAMS stream >",
    ];

    private readonly List<RespClient> _clients = [];

    public void Dispose() => _clients.ForEach(static client => client.Dispose());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void WorkersGetTheirJobsWhenTheFollowersReturn(bool hangsUp)
    {
        using var cluster = StartWith(hangsUp ? ["--hang-up"] : []);
        var leader = cluster.WaitForLeader();
        foreach (var line in (string[])["RPUSH list job job job job", "ZADD zset 1 job1 2 job2", "XGROUP CREATE stream group 0 MKSTREAM", "XADD stream * job job"])
        {
            Assert.False(Send(Own(leader), line).Read().IsError);
        }

        var (idle, writer, workers) = (Own(leader), Own(leader), Array.ConvertAll(Takers, _ => Own(leader)));
        var followers = cluster.Nodes.Where(node => node != leader).ToList();
        followers.ForEach(static node => node.Pause());
        foreach (var (line, worker) in Takers.Zip(workers))
        {
            _ = Send(worker, line);
        }

        _ = Send(writer, "SET key value");

        // The other clients are sent away as ever.
        AssertClosed(Send(idle, "BRPOP empty 0"));
        Assert.Matches(hangsUp ? "^$" : "^-(UNKNOWN|CLUSTERDOWN) ", Rest(writer));
        followers.ForEach(static node => node.Resume());

        // A new leader may have dropped the pops. Their clients are then sent away too, and the jobs stay.
        var jobs = workers.Count(static worker => GetsJob(worker));
        var any = cluster.WaitForLeader();
        var undelivered = Ask(any, "XINFO", "GROUPS", "stream")[0].Field("lag")!.Integer;
        Assert.Equal(Takers.Length, jobs + Ask(any, "LLEN", "list").Integer + Ask(any, "ZCARD", "zset").Integer + undelivered);
    }

    /// <summary>The followers' disks are full, so the leader stays, and the pop is certain to run.</summary>
    [Fact]
    public void TheWaitEndsWithTheJobOrByClientKill()
    {
        using var cluster = StartWith([]);
        var leader = cluster.WaitForLeader();
        Assert.Equal(":3", Ask(leader, "RPUSH", "list", "job", "job", "job").ToString());
        var (worker, killed) = (Own(leader), Own(leader));
        var id = killed.Call("CLIENT", "ID").Integer;
        var followers = cluster.Nodes.Where(node => node != leader).ToList();
        followers.ForEach(static node => node.Faults.Set("write=ENOSPC allocate=ENOSPC"));

        // The injector keeps its last orders for 20 ms.
        Thread.Sleep(50);
        var logged = leader.TryInfo()!.LastLog;

        // Both pops of a pipeline share their entry, and so its fate.
        worker.Send("BRPOP", "list", "0");
        _ = Send(worker, "BRPOP list 0");
        cluster.WaitUntil(() => leader.TryInfo()?.LastLog > logged, "the pop is not logged");
        _ = Send(killed, "BRPOP list 0");
        cluster.WaitUntil(() => Ask(leader, "SET", "key", "value").ToString().StartsWith("-CLUSTERDOWN ", StringComparison.Ordinal), "the leader takes writes");

        Assert.False(Ask(leader, "CLIENT", "KILL", "ID", id).IsError);
        AssertClosed(killed);
        followers.ForEach(static node => node.Faults.Set(""));
        Assert.Equal(["list", "job", "list", "job"], [.. worker.Read().Texts(), .. worker.Read().Texts()]);
    }

    /// <summary>The others elect a leader without the pop, which never runs.</summary>
    [Theory]
    [InlineData("forward")]
    [InlineData("moved")]
    public void APopThatALaterLeaderHasDroppedEndsTheWaitAndLeavesTheJob(string follower)
    {
        using var cluster = StartWith([ClusterOptions.FollowerFlag, follower]);
        var leader = cluster.WaitForLeader();
        Assert.Equal(":1", Ask(leader, "RPUSH", "list", "job").ToString());
        var (worker, idle) = (Own(leader), Own(leader));
        var followers = cluster.Nodes.Where(node => node != leader).ToList();
        followers.ForEach(static node => node.Kill9());
        _ = Send(worker, "BRPOP list 0");
        AssertClosed(Send(idle, "BRPOP empty 0"));

        leader.Pause();
        followers.ForEach(static node => node.Start());
        _ = cluster.WaitForLeader(leader);
        leader.Resume();
        Assert.Equal(GetsJob(worker) ? ":0" : ":1", Ask(cluster.WaitForLeader(), "LLEN", "list").ToString());
    }

    [Fact]
    public void AStopDoesNotWaitForThePop()
    {
        using var cluster = StartWith([]);
        var leader = cluster.WaitForLeader();
        Assert.Equal(":1", Ask(leader, "RPUSH", "list", "job").ToString());
        var (worker, idle) = (Own(leader), Own(leader));
        cluster.Nodes.Where(node => node != leader).ToList().ForEach(static node => node.Kill9());
        _ = Send(worker, "BRPOP list 0");
        AssertClosed(Send(idle, "BRPOP empty 0"));
        Assert.Equal(0, leader.Terminate());
        AssertClosed(worker);
    }

    private static Harness.Cluster StartWith(string[] flags) => Start(3, new ClusterOptions
    {
        Arguments = [.. ClusterOptions.Small, ClusterOptions.LeaderWaitFlag, "1000", ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.MediumElectionMs}", .. flags],
        WithFaults = true,
    });

    private static RespClient Send(RespClient client, string line)
    {
        client.Send([.. line.Split(' ').Select(static word => (RespArgument)word)]);
        client.Flush();
        return client;
    }

    /// <summary>The bytes up to the end of the connection.</summary>
    private static string Rest(RespClient client) => Encoding.ASCII.GetString(client.ReadToEnd());

    private static void AssertClosed(RespClient client) => Assert.Equal("", Rest(client));

    private static bool GetsJob(RespClient worker)
    {
        try
        {
            return worker.Read().ToString().Contains("job", StringComparison.Ordinal);
        }
        catch (EndOfStreamException)
        {
            return false;
        }
    }

    private RespClient Own(ClusterNode node)
    {
        var client = Connect(node, TimeSpan.FromMinutes(1));
        _clients.Add(client);
        Assert.Equal("+PONG", client.Text("PING"));
        return client;
    }
}
