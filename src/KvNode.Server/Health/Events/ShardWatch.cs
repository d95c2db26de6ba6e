using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Health;

/// <summary>Records as events that another shard comes, goes, fails or returns, and that slots have a new owner.</summary>
/// <remarks>Each member compares what it knows with its last poll, so that it can take over. Only the leader records the difference, so that
/// a shard has one event for one change. One thread at a time.</remarks>
internal sealed class ShardWatch(ClusterEvents events)
{
    // Null before the first poll: a node that starts meets shards that have been there for long.
    private Dictionary<ulong, KnownShard>? _others;
    private SlotTable? _table;
    private ulong _own;

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status, IOtherShards? shards, SlotTable? table, long nowMs)
    {
        // Without a leader the difference is left for the next one.
        if (shards is null || status.LeaderId == 0)
        {
            return;
        }

        var others = shards.OtherShards(table).ToDictionary(static shard => shard.Id);
        _own = shards.OwnShard ?? _own;

        // A move may still fail during its handover.
        var settled = table is { IsHandingOver: true } ? _table : table;
        if (status.Role == RaftRole.Leader && _others is not null)
        {
            events.Add(FindChanges(_others, others).Select(found => EventOf(found.Shard.Id, AddressOf(found.Shard), found.Change)));
            foreach (var (id, count) in CountMovedSlots(_table, settled))
            {
                var address = others.TryGetValue(id, out var target) ? AddressOf(target) : status.LeaderAddress;
                if (id == _own || target is not null)
                {
                    events.Add(EventOf(id, address, ShardChange.Move) with { Slots = count });
                }
            }
        }

        _others = others;
        _table = settled;

        ClusterEvent EventOf(ulong id, string? address, ShardChange change) => new(ClusterEventKind.Shard, nowMs, id, address ?? "") { Change = change };
    }

    private static string? AddressOf(KnownShard shard) => shard.Members.FirstOrDefault().Address;

    private static IEnumerable<(KnownShard Shard, ShardChange Change)> FindChanges(Dictionary<ulong, KnownShard> before, Dictionary<ulong, KnownShard> after)
    {
        foreach (var shard in after.Values)
        {
            if (!before.TryGetValue(shard.Id, out var old))
            {
                yield return (shard, ShardChange.Join);
            }
            else if (old.IsFailed != shard.IsFailed)
            {
                yield return (shard, shard.IsFailed ? ShardChange.Fail : ShardChange.Ok);
            }
        }

        foreach (var shard in before.Values.Where(shard => !after.ContainsKey(shard.Id)))
        {
            yield return (shard, ShardChange.Removal);
        }
    }

    /// <returns>By new owner. A slot that had no owner has not moved.</returns>
    private IEnumerable<KeyValuePair<ulong, int>> CountMovedSlots(SlotTable? before, SlotTable? after)
    {
        if (before is null || after is null || ReferenceEquals(before, after))
        {
            return [];
        }

        return Enumerable.Range(0, ClusterSlots.CountWithAnchor)
            .Where(slot => OwnerOf(before, slot) != 0 && OwnerOf(after, slot) != 0 && OwnerOf(before, slot) != OwnerOf(after, slot))
            .CountBy(slot => OwnerOf(after, slot));
    }

    private ulong OwnerOf(SlotTable table, int slot) => table[slot] == SlotState.Served ? _own : table.OwnerOf(slot);
}
