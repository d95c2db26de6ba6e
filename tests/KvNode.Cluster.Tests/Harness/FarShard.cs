using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>A shard of three members that serves all keys, and another shard's only node, whose balancer port reaches it over a link.</summary>
internal sealed class FarShard(TimeSpan leaderWait) : IDisposable
{
    /// <summary>No request gives up, however slow the machine is.</summary>
    public static readonly TimeSpan LongWait = TimeSpan.FromSeconds(100);

    // A held link carries no beats, and the front closes it after a time that grows with the election timeout.
    private readonly ShardedCluster _sharded = ShardedCluster.Start([3, 1], ShardedCluster.Options with
    {
        Arguments =
        [
            .. ShardedCluster.Options.Arguments, "--balancer-addr", "127.0.0.1:0", ClusterOptions.LeaderWaitFlag, $"{leaderWait.TotalMilliseconds}",
            ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.MediumElectionMs}", "--log-level", "debug",
        ],
    });

    public Cluster Owner => _sharded[0];

    public ClusterNode Front => _sharded[1].Nodes[0];

    public void Dispose() => _sharded.Dispose();

    public void WaitUntil(Func<bool> condition, string failure) => _sharded.WaitUntil(condition, failure);

    /// <summary>A client of the front, whose link to the leader is open.</summary>
    public RespClient Connect()
    {
        var client = FrontLoad.Connect(Front);
        WaitUntil(() => !client.Call("SET", "warm", "1").IsError, "the front does not reach the shard");
        return client;
    }

    /// <summary>If the front has closed the connection, the failure shows the logs. These name the reason at the level debug.</summary>
    public RespValue Read(RespClient client)
    {
        try
        {
            return client.Read();
        }
        catch (EndOfStreamException e)
        {
            _sharded.Require(false, e.Message);
            throw;
        }
    }

    public Link LinkToFront(ClusterNode member) => _sharded.Links[member.Index, Front.Index];

    /// <returns>The leader, whose replies do not reach the front from now on.</returns>
    public ClusterNode HoldReplies()
    {
        var leader = Owner.WaitForLeader();
        LinkToFront(leader).IsHeld = true;
        return leader;
    }

    public void WaitUntilBlocked(int clients) =>
        WaitUntil(() => Owner.Nodes.Where(static node => node.IsRunning).Sum(BlockedAt) == clients, "the clients do not wait");

    private static int BlockedAt(ClusterNode node) => int.Parse(RaftInfo.Parse(Cluster.Ask(node, "INFO", "clients").Text).Fields["blocked_clients"]);
}
