using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Members;

/// <summary>A caller has expected a member of a shard at this empty cluster's address, and has then fallen silent. So this may be a stray.</summary>
internal sealed class UnansweredCall(IFeatureHost host, string reason) : INewShard
{
    public string? Waiting
    {
        get
        {
            if (SlotTable.Of(host.Store) is null && !host.Store.HasKeys() && !SlotPlan.WantsAll(host))
            {
                return $"this cluster serves no keys until CLUSTER MEET, or CLUSTER ADDSLOTSRANGE 0 16383, because {reason}";
            }

            host.State.NewShard = null;
            return null;
        }
    }

    public bool IsFirst => false;
}
