using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Moves the slot of the keys <c>{foo}…</c> between real shards.</summary>
internal static class Moves
{
    public const string FooSlot = "12182";

    public static string Text(ClusterNode node, params ReadOnlySpan<RespArgument> words) => Ask(node, words).ToString();

    public static IReadOnlyDictionary<string, string> Info(ClusterNode node) => RaftInfo.Parse(Ask(node, "INFO", "moves").Text).Fields;

    public static string Field(ClusterNode node, string name) => Info(node)[name];

    /// <summary>The number of keys, with the hidden ones, in the form of an integer reply.</summary>
    public static string Stored(ClusterNode node) => Ask(node, "INFO", "keyspace").Text.Split("db0:keys=") is [_, var rest] ? $":{rest.Split(',')[0]}" : ":0";

    /// <summary>A field of the newest job.</summary>
    public static string Last(ClusterNode node, string name) => Ask(node, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field(name)!.Text;

    public static string Move(ClusterNode source, ClusterNode target) => Text(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", FooSlot, FooSlot, "NODE", IdOf(target));

    /// <summary>Makes the job for a slot once, also if a busy machine changes the leader in between.</summary>
    public static void Begin(ShardedCluster sharded, Cluster source, Cluster target, string slot)
    {
        var id = IdOf(target.Nodes[0]);
        sharded.WaitUntil(
            () => Ask(source.WaitForLeader(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", id).Text is var text &&
                (text == "OK" || text.Contains("already being migrated", StringComparison.Ordinal) || text.Contains("not served", StringComparison.Ordinal)),
            $"no job for slot {slot}");
    }

    public static void Fill(ClusterNode node, string prefix, int keys, int valueBytes = 100)
    {
        using var client = Connect(node);
        foreach (var chunk in Enumerable.Range(0, keys).Chunk(1_000))
        {
            Array.ForEach(chunk, key => client.Send("SET", $"{prefix}{key}", new string('v', valueBytes)));
            client.Flush();
            Array.ForEach(chunk, _ => Assert.Equal("+OK", client.Read().ToString()));
        }
    }

    /// <summary>At this rate the move stands still after its first piece.</summary>
    public static void BeginSlowMove(ShardedCluster sharded, ClusterNode source, ClusterNode target)
    {
        Assert.Equal("+OK", Text(source, "CONFIG", "SET", "slot-move-rate", "1"));
        Assert.Equal("+OK", Move(source, target));
        sharded.WaitUntil(() => Info(source).GetValueOrDefault("move_bytes_sent", "0") != "0", "the target gets no piece");
    }

    public static void WaitForEnd(ShardedCluster sharded, ClusterNode source, string state, string message = "")
    {
        sharded.WaitUntil(() => Last(source, "state") is "success" or "failed" or "cancelled", "the job does not end");
        sharded[0].Require(Last(source, "state") == state && Last(source, "message").Contains(message, StringComparison.Ordinal), Text(source, "CLUSTER", "GETSLOTMIGRATIONS"));
    }
}
