using System.Globalization;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>The fields of one node's INFO that the tool needs.</summary>
/// <param name="Members">Of its Raft cluster, with the node itself.</param>
internal sealed record NodeFacts(Member Self, Member[] Members)
{
    public static string[] Command => ["INFO", "raft", "cluster", "shards", "keyspace"];

    public bool IsLeader { get; private init; }

    public bool HasKeys { get; private init; }

    /// <summary>Empty for a cluster that is no shard.</summary>
    public string ShardId { get; private init; } = "";

    /// <summary>The shards that it knows, with its own.</summary>
    public int ShardCount { get; private init; }

    public bool IsAnchor { get; private init; }

    public bool HasMet => ShardCount > 1;

    /// <param name="needsClusterMode">False: the node may still lack that flag.</param>
    /// <exception cref="IOException">The node is not ready.</exception>
    /// <exception cref="UnfinishedException">The node cannot be a member of a shard.</exception>
    public static NodeFacts Parse(ServerReply info, string address, bool needsClusterMode = true)
    {
        if ((needsClusterMode && info.Field("cluster_enabled") != "1") || info.Field("raft_node_id") is not { } nodeId)
        {
            throw new UnfinishedException(ShardAdvice.ForNoClusterMode(address));
        }

        var zones = Rows(info, "raft_place").ToDictionary(static row => row["id"], static row => row["zone"], StringComparer.Ordinal);
        Member[] members =
        [
            .. Rows(info, "raft_member").Select(row => new Member(row["addr"], zones.GetValueOrDefault(row["id"], ""))
            {
                Id = ClusterIdOf(row["id"]),
                IsVoter = row["voter"] == "1",
            }),
        ];
        var self = Array.Find(members, member => member.Id == ClusterIdOf(nodeId));
        if (self is null || info.Field("raft_leader_id") is null or "")
        {
            throw new IOException($"{address} has no leader, or is no member of a cluster");
        }

        var shardId = info.Field("shard_id") ?? "";
        return new NodeFacts(self, members)
        {
            IsLeader = info.Field("raft_role") == "leader",
            HasKeys = info.ToString().Contains(":keys=", StringComparison.Ordinal),
            ShardId = shardId,
            ShardCount = int.Parse(info.Field("shards") ?? "1", CultureInfo.InvariantCulture),
            IsAnchor = shardId.Length > 0 && info.Field("anchor_shard") == shardId,
        };
    }

    /// <summary>Reads the numbered lines of the form <c>name0:a=1,b=2</c>.</summary>
    public static IEnumerable<Dictionary<string, string>> Rows(ServerReply info, string name)
    {
        for (var number = 0; info.Field($"{name}{number}") is { } line; number++)
        {
            yield return line.Split(',').Select(static pair => pair.Split('=', 2)).ToDictionary(static pair => pair[0], static pair => pair[^1], StringComparer.Ordinal);
        }
    }

    private static string ClusterIdOf(string raftId) => ShardMember.TextOf(ulong.Parse(raftId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), isShard: true);
}
