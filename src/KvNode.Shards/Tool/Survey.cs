using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>Asks the nodes of the command line and their cluster for all that a plan needs. It changes nothing.</summary>
/// <remarks>Each method throws an <see cref="IOException"/> if a later attempt may succeed, and otherwise an <see cref="UnfinishedException"/>.</remarks>
internal sealed class Survey(ShardsOrder order, NodeCalls calls)
{
    /// <summary>The reader of the cluster that the last plan is for.</summary>
    public LayoutReader Reader { get; private set; } = null!;

    /// <returns>Null: the shards to drain have all been removed already.</returns>
    public Plan? MakePlan() => order.Action switch
    {
        ShardsAction.Create => PlanCreate(),
        ShardsAction.Add => PlanAdd(),
        ShardsAction.Rebalance => Plan.ToRebalance(ReadAt(calls.Introduce(order.Nodes[0])), order),
        _ => PlanDrain(),
    };

    /// <summary>One sentence on the keys that move with the slots. A Redis Cluster lacks the setting, and the user may lack the right.</summary>
    public string DescribeSpread(Layout layout)
    {
        const string Everything = "every key moves with its slot, and the keys of a write or script then need one slot";
        try
        {
            return calls.Ask(layout.Shards[0].Leader!.Address, "CONFIG", "GET", "spread-keys").ValueOf("spread-keys") switch
            {
                null => $"This cluster has no spread-keys: {Everything}.",
                "*" => $"spread-keys is '*': {Everything}.",
                var prefixes => $"spread-keys is '{ByteText.Decode(prefixes)}': only keys with these prefixes move, and all others stay on the anchor shard.",
            };
        }
        catch (RefusedException e)
        {
            return $"spread-keys decides which keys move, but {e.Message}";
        }
    }

    private static void RequireDistinct(Named[] nodes)
    {
        if (nodes.GroupBy(static node => node.Address, StringComparer.Ordinal).FirstOrDefault(static same => same.Count() > 1) is { } twice)
        {
            throw new UnfinishedException($"{string.Join(" and ", twice.Select(static node => node.Given))} have the same --advertise address, {twice.Key}");
        }
    }

    /// <summary>A node that has joined needs no answer, so the death of one does not stop a second run.</summary>
    private static Member[] ClusterOf(Named node, Layout layout)
    {
        var shard = layout.Find(node.Address);
        if (shard is null)
        {
            var facts = node.Facts ?? throw node.Failure!;
            if (facts.HasMet)
            {
                throw new RefusedException($"{node.Given} is in a shard of another cluster");
            }

            if (facts.HasKeys)
            {
                throw new UnfinishedException($"{node.Given} has keys. New nodes must be empty, and only the first address of 'kvnode shards add' may have data");
            }
        }

        return [.. (shard?.Members ?? node.Facts!.Members).OrderBy(member => member.Address != node.Address)];
    }

    private Plan PlanCreate()
    {
        var nodes = Array.ConvertAll(order.Nodes, Introduce);
        RequireDistinct(nodes);

        // The first node has all slots at first, but a second run may find it dead.
        var first = Array.Find(nodes, static node => node.Facts is { HasMet: true }) ?? nodes[0];
        var contact = first.Facts ?? throw first.Failure!;
        if (contact is { HasMet: false, HasKeys: true })
        {
            throw new UnfinishedException($"{first.Given} has keys. 'kvnode shards add' grows a cluster that has data");
        }

        var layout = ReadAt(contact);
        Reader.SwitchTo(layout.Shards.First(static shard => !shard.Slots.IsEmpty));
        return Plan.ToGrow(layout, Array.ConvertAll(nodes, node => ClusterOf(node, layout)), order.Members ?? ShardsOrder.DefaultMembers, order);
    }

    private Plan PlanAdd()
    {
        var contact = calls.Introduce(order.Nodes[0]);
        var nodes = Array.ConvertAll(order.Nodes[1..], Introduce);
        RequireDistinct(nodes);
        var layout = ReadAt(contact);
        var own = layout.Require(contact.Self.Address);
        if (Array.Find(nodes, node => own.Has(node.Address)) is { } member)
        {
            throw new UnfinishedException($"{member.Given} is a member of the shard at {order.Nodes[0]}. After the cluster's address, name only new nodes");
        }

        return Plan.ToGrow(layout, Array.ConvertAll(nodes, node => ClusterOf(node, layout)), order.Members ?? own.Members.Count(static one => one.IsVoter), order);
    }

    private Plan? PlanDrain()
    {
        var nodes = Array.FindAll(Array.ConvertAll(order.Nodes, calls.Introduce), facts => !IsRemoved(facts));
        if (nodes is [])
        {
            return null;
        }

        var plan = Plan.ToDrain(ReadAt(nodes[0]), Array.ConvertAll(nodes, static facts => facts.Self.Address), order);
        Reader.SwitchTo(plan.After.First());
        return plan;
    }

    /// <summary>A removed shard knows no other one, and serves no slot.</summary>
    private bool IsRemoved(NodeFacts facts) =>
        !facts.HasMet && LayoutReader.SlotsAt(calls, calls.FindLeader(new Shard(facts.Members, SlotSet.Empty), id: "").Self.Address).IsEmpty;

    private Layout ReadAt(NodeFacts contact)
    {
        Reader = new LayoutReader(calls, contact);
        return Reader.Read();
    }

    private Named Introduce(ServerAddress node)
    {
        try
        {
            return new Named(node, calls.Introduce(node), Failure: null);
        }
        catch (IOException e)
        {
            return new Named(node, Facts: null, e);
        }
    }

    /// <summary>A node of the command line, with its answer or the reason why it has none.</summary>
    private sealed record Named(ServerAddress Given, NodeFacts? Facts, IOException? Failure)
    {
        public string Address => Facts?.Self.Address ?? $"{Given}";
    }
}
