using KvNode.Commands.Table.Shards;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The shards and their slots at one moment, for CLUSTER's views. A cluster that has met nobody is one shard of all slots.</summary>
internal sealed class ClusterLayout
{
    private readonly NodeStatus _status;
    private readonly SlotTable? _table;
    private readonly bool _isClusterMode;

    public ClusterLayout(INodeControl node)
    {
        (_status, _table, _isClusterMode) = (node.StatusForClients, SlotTable.Of(node.Store), node.IsClusterMode);

        // While nobody leads, the last leader keeps the slots, as in Redis: a client tries it, and then asks again.
        var last = node.Sentinel.LeaderAddress;
        var leader = _status.LeaderId != 0 ? _status.LeaderId : _status.Members.FirstOrDefault(member => member.Address == last).Id;
        var members = _status.Members.Select(member => new ShardMember(member.Id, member.Address, _status.IsReachable(member), member.Match ?? 0));
        var isFailed = _status.LeaderId == 0 || _table is { IsSuspended: true };
        Own = new KnownShard(Id: 0, _table?.Epoch ?? _status.Term, leader, ShardMember.LeaderFirst(members, leader), isFailed);
        Shards = [Own, .. node.State.Features.OfType<IOtherShards>().SelectMany(feature => feature.OtherShards(_table))];
        Ranges = _table is not null ? RangesOf(_table) : leader == 0 ? [] : [(new SlotRange(0, ClusterSlots.Count - 1), Own)];
    }

    public KnownShard Own { get; }

    /// <summary>The own one is the first.</summary>
    public KnownShard[] Shards { get; }

    /// <summary>The slots that have an owner with a leader, in ascending order.</summary>
    public List<(SlotRange Slots, KnownShard Shard)> Ranges { get; }

    public ulong NodeId => _status.NodeId;

    public string IdOf(ulong node) => ShardMember.TextOf(node, isShard: _table is not null);

    /// <summary>With <c>--follower moved</c> alone, an IPv6 host keeps the brackets of release 1.0.0.</summary>
    public string AddressOf(ShardMember member) => _isClusterMode ? ShardMember.WithoutBrackets(member.ForClients) : member.ForClients;

    /// <summary>The members of a silent shard are out of reach, whatever its last record says.</summary>
    public bool IsReachable(ShardMember member, KnownShard shard) => member.IsReachable && (!shard.IsFailed || ReferenceEquals(shard, Own));

    public ILookup<ulong, SlotRange> RangesByShard() => Ranges.ToLookup(static range => range.Shard.Id, static range => range.Slots);

    private List<(SlotRange, KnownShard)> RangesOf(SlotTable table)
    {
        var others = Shards.Skip(1).ToDictionary(static shard => shard.Id);
        var ranges = new List<(SlotRange, KnownShard)>();
        for (int first = 0, end = 1; first < ClusterSlots.Count; first = end++)
        {
            var (isOwn, owner) = (table[first] == SlotState.Served, table.OwnerOf(first));
            while (end < ClusterSlots.Count && table[end] == SlotState.Served == isOwn && table.OwnerOf(end) == owner)
            {
                end++;
            }

            if ((isOwn ? Own : others.GetValueOrDefault(owner)) is { Leader: not 0 } shard)
            {
                ranges.Add((new SlotRange(first, end - 1), shard));
            }
        }

        return ranges;
    }
}
