using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;

namespace KvNode.Shards.Records;

/// <summary>The shards in INFO, in the metrics and in CLUSTER's views. Every member has these numbers, but only a leader counts messages.</summary>
internal static class ShardReport
{
    public static IEnumerable<KnownShard> Others(ShardMap map) => map.Others.Values.Select(record =>
        new KnownShard(record.Id, record.Epoch, record.Leader, record.Members, IsFailed: StateOf(map, record) != "ok")
        {
            Difference = map.Own is { } own && SharedState.Differ(record.Digest, own.Digest) ? record.Digest : null,
        });

    public static void WriteInfo(InfoFields to, IFeatureHost host)
    {
        var relay = host.State.Records.Relay;
        if (SlotTable.Of(host.Store) is not { } table || host.State.Records.MapOf(table) is not { Own: { } own } map)
        {
            return;
        }

        var (slots, status) = (CountSlots(table, own), host.RaftStatus);
        map = WithOwnSilence(map, own, status);
        to.Add("shard_id", own.Name);
        to.Add("shard_state", host.State.StartCheck?.Waiting is not null && status.LeaderId != 0 ? "suspended" : StateOf(map, own));
        to.Add("shards", map.Others.Count + 1);
        to.Add("shards_failed", map.All.Count(record => StateOf(map, record) != "ok"));
        to.Add("shards_with_other_users_or_functions", Differing(map, own));
        to.Add("shard_slots_without_owner", slots.GetValueOrDefault(0UL));
        to.Add("shard_messages_sent", relay.Sent);
        to.Add("shard_messages_lost", relay.Lost);
        if (table.Rule.HasAnchor)
        {
            var anchor = OwnerOf(ClusterSlots.Anchor, table, own);
            to.Add("anchor_shard", anchor == 0 ? "none" : ShardRecord.NameOf(anchor));
        }

        foreach (var (i, record) in map.All.Index())
        {
            to.Add(
                $"shard{i}",
                $"id={record.Name},state={StateOf(map, record)},leader={InfoFields.InList(record.Address)},members={record.Members.Length},"
                + $"reachable={CountReachable(map, record, status)},slots={slots.GetValueOrDefault(record.Id)},epoch={record.Epoch}");
        }
    }

    public static void WriteMetrics(MetricsText text, IFeatureHost host)
    {
        var relay = host.State.Records.Relay;
        if (SlotTable.Of(host.Store) is not { } table || host.State.Records.MapOf(table) is not { Own: { } own, HasOthers: true } map)
        {
            return;
        }

        var slots = CountSlots(table, own);
        map = WithOwnSilence(map, own, host.RaftStatus);
        text.Gauge("kvnode_shards", "Shards of the Redis Cluster.", map.Others.Count + 1);
        text.Gauge("kvnode_shards_differing", "Shards with other users or functions than this one.", Differing(map, own));
        text.Gauge("kvnode_slots_without_owner", "Slots that no shard has.", slots.GetValueOrDefault(0UL));
        text.Counter("kvnode_shard_messages_sent_total", "Messages of PUBLISH that this node has brought to other shards.", relay.Sent);
        text.Counter("kvnode_shard_messages_lost_total", "Such messages that were dropped, or not confirmed.", relay.Lost);
        Write("kvnode_shard_up", "1 while a leader of the shard answers, and the shard is not suspended.", record => StateOf(map, record) == "ok" ? 1 : 0);
        Write("kvnode_shard_slots", "Slots of the shard.", record => slots.GetValueOrDefault(record.Id));

        void Write(string name, string meaning, Func<ShardRecord, int> figure)
        {
            text.Begin(name, "gauge", meaning);
            foreach (var record in map.All)
            {
                text.Add(MetricsText.Label("shard", record.Name), figure(record));
            }
        }
    }

    /// <summary>A shard without a leader cannot log that it has none.</summary>
    private static ShardMap WithOwnSilence(ShardMap map, ShardRecord own, NodeStatus status) => status.LeaderId == 0 ? map with { Silent = map.Silent.Add(own.Id) } : map;

    /// <summary>The record of a silent shard is stale.</summary>
    private static int CountReachable(ShardMap map, ShardRecord record, NodeStatus status) =>
        !map.Silent.Contains(record.Id) ? record.Members.Count(static member => member.IsReachable)
        : ReferenceEquals(record, map.Own) ? status.Members.Count(status.IsReachable)
        : 0;

    private static string StateOf(ShardMap map, ShardRecord record) => map.Silent.Contains(record.Id) ? "fail" : record.IsSuspended ? "suspended" : "ok";

    private static int Differing(ShardMap map, ShardRecord own) => map.Others.Values.Count(record => SharedState.Differ(record.Digest, own.Digest));

    /// <returns>By shard; 0 has the slots without an owner. The anchor slot counts only among these.</returns>
    private static Dictionary<ulong, int> CountSlots(SlotTable table, ShardRecord own)
    {
        var lacksAnchor = table.Rule.HasAnchor && OwnerOf(ClusterSlots.Anchor, table, own) == 0;
        return Enumerable.Range(0, lacksAnchor ? ClusterSlots.CountWithAnchor : ClusterSlots.Count).CountBy(slot => OwnerOf(slot, table, own)).ToDictionary();
    }

    private static ulong OwnerOf(int slot, SlotTable table, ShardRecord own) => table[slot] == SlotState.Served ? own.Id : table.OwnerOf(slot);
}
