using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>Forms and removes shards. Each attempt looks at the layout first, and sends only the command that is still missing.</summary>
internal sealed class Membership(NodeCalls calls, LayoutReader reader, Retries retries, TextWriter output)
{
    /// <summary>All shards meet before any gets replicas. Otherwise the first one would be a standalone cluster again after each REPLICATE.</summary>
    /// <exception cref="UnfinishedException">A step has failed.</exception>
    public void Form(Shard[] shards)
    {
        foreach (var first in shards.Select(static shard => shard.Members[0].Address))
        {
            Reach(layout => layout.Find(first) is not null, layout => Meet(first, layout), $"{first} has not met the others");
        }

        foreach (var shard in shards)
        {
            var first = shard.Members[0].Address;
            foreach (var node in shard.Members.Skip(1).Select(static member => member.Address))
            {
                Reach(
                    layout => Array.Exists(layout.Require(first).Members, member => member.Address == node && member.IsVoter),
                    layout => Join(node, layout.Require(first), layout),
                    $"{node} is no voter of shard {shard.Name}");
                output.WriteLine($"{node} has joined its shard");
            }

            output.WriteLine($"shard {shard.Name} is formed");
        }
    }

    /// <summary>Moves the clients of load balancers away from these shards' nodes, which can serve them only until their removal.</summary>
    public void AnnounceRemoval(Shard[] shards)
    {
        List<string> nodes = [.. shards.SelectMany(static shard => shard.Members).Select(static member => member.Address)];
        string[] notice = ["CLUSTER", "LEAVING", $"{ShardLimits.LeavingNoticeSeconds}"];
        TellAndWait(nodes, notice, ShardLimits.BalancerWaitSeconds, "load balancers that check /readyz stop using the drained nodes");
        TellAndWait(nodes, [.. notice, "CLOSE"], ShardLimits.ClosingWaitSeconds, "the drained nodes finish the clients of their balancer ports");
    }

    /// <exception cref="UnfinishedException">A step has failed.</exception>
    public void Remove(Shard shard)
    {
        Reach(layout => !Array.Exists(layout.Shards, one => one.Id == shard.Id), layout => Forget(shard.Id, layout), $"shard {shard.Name} is not removed");
        output.WriteLine($"shard {shard.Name} is removed, and its nodes can be stopped");
    }

    private static string LeaderWithSlots(Layout layout) => layout.Shards.First(static shard => !shard.Slots.IsEmpty).Leader!.Address;

    /// <param name="nodes">It loses those that fail. A member that is down must not keep its shard from leaving.</param>
    private void TellAndWait(List<string> nodes, string[] command, int seconds, string meanwhile)
    {
        var mustWait = false;
        foreach (var node in nodes.ToArray())
        {
            try
            {
                mustWait |= calls.Ask(node, command).Text is [(byte)'1'];
            }
            catch (IOException e)
            {
                output.WriteLine($"{node} gets no notice of its removal: {e.Message}");
                _ = nodes.Remove(node);
            }
        }

        if (mustWait)
        {
            output.WriteLine($"waiting {seconds} seconds, in which {meanwhile}");
            Task.Delay(TimeSpan.FromSeconds(seconds), retries.Time).GetAwaiter().GetResult();
        }
    }

    /// <summary>The reply to a command proves nothing: it may be lost, and other shards learn of the change later. Only the layout ends a step.</summary>
    private void Reach(Func<Layout, bool> isDone, Action<Layout> send, string otherwise) => retries.Until(() =>
    {
        var layout = reader.Read();
        if (!isDone(layout))
        {
            send(layout);
            if (!isDone(reader.Read()))
            {
                throw new IOException($"{otherwise} yet");
            }
        }
    });

    /// <summary>Of two empty clusters, the one that gets the command gives up its slots.</summary>
    private void Meet(string node, Layout layout)
    {
        if (!calls.FactsOf(node).HasMet)
        {
            var other = ServerAddress.Require(LeaderWithSlots(layout));
            calls.Change(node, "CLUSTER", "MEET", other.Host, $"{other.Port}");
        }
    }

    /// <summary>REPLICATE needs a node that knows the shard. The node then leaves the others, and restarts as a learner.</summary>
    private void Join(string node, Shard shard, Layout layout)
    {
        if (!shard.Has(node) && !calls.FactsOf(node).Members.Any(member => member.Id == shard.Leader!.Id))
        {
            Meet(node, layout);
            calls.Change(node, "CLUSTER", "REPLICATE", shard.Leader!.Id);
        }
    }

    /// <summary>FORGET also removes a shard that has just died with its slots. So this checks that it has none.</summary>
    private void Forget(string id, Layout layout)
    {
        var shard = layout.Shards.First(one => one.Id == id);
        if (!shard.Slots.IsEmpty)
        {
            throw new UnfinishedException($"another client has moved slots to shard {shard.Name}");
        }

        calls.Change(LeaderWithSlots(layout), "CLUSTER", "FORGET", shard.Leader!.Id);
    }
}
