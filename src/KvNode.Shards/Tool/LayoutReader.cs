using KvNode.Commands.Table.Shards;
using KvNode.Shards.Overview;

namespace KvNode.Shards.Tool;

/// <summary>Reads the <see cref="Layout"/> through any member of one shard, and fails unless all shards are up and agree on it.</summary>
/// <remarks>The slots in CLUSTER OVERVIEW are the asked node's hints, which lag behind a migration. So each leader says which slots its shard serves.
/// The migrations are read first: one that ends in between then counts for its target either way.</remarks>
/// <param name="contact">A member of a shard that stays in the cluster.</param>
internal sealed class LayoutReader(NodeCalls calls, NodeFacts contact)
{
    private const int FirstSlotColumn = 8;

    // The first one is asked. It goes to the end when that fails.
    private string[] _contacts = ContactsOf(contact.Self.Address, contact.Members);

    /// <summary>From now on the members of this shard are asked.</summary>
    public void SwitchTo(Shard shard) => _contacts = ContactsOf(shard.Leader!.Address, shard.Members);

    /// <exception cref="IOException">A shard is down or suspended, a slot has no owner, or the shards do not agree yet.</exception>
    public Layout Read()
    {
        var statuses = ReadOverview();
        var shards = Array.ConvertAll(statuses, status => ReadShard(status, statuses.Length));
        var running = new List<Move>();
        foreach (var (source, status) in statuses.Index())
        {
            foreach (var move in status.Moves)
            {
                var target = Array.Find(shards, shard => shard.Id == move.Target) ?? throw new IOException($"shard {status.Id} moves slots to the unknown shard {move.Target}");
                running.Add(new Move(shards[source].Name, target.Name, move.Slots));

                // The target of a job that trims has the slots already, and may have passed them on.
                if (move.State != "trimming")
                {
                    shards = Array.ConvertAll(shards, shard => shard with { Slots = shard.Id == move.Target ? shard.Slots.Union(move.Slots) : shard.Slots.Except(move.Slots) });
                }
            }
        }

        RequireOneOwner(shards);
        if (Array.Exists(statuses, static status => status.ReportsNoAnchor))
        {
            throw new IOException(ShardStatus.NoAnchor);
        }

        if (running.Count == 0 && shards.Where((shard, at) => !shard.Slots.Equals(statuses[at].HashedSlots)).Any())
        {
            throw new IOException($"{_contacts[0]} does not know yet where the slots are");
        }

        return new Layout(shards, [.. running]);
    }

    /// <summary>The slots that a leader serves. Its own line is the first of CLUSTER NODES.</summary>
    /// <exception cref="IOException">The node does not answer, or leads no more.</exception>
    public static SlotSet SlotsAt(NodeCalls calls, string leader)
    {
        var words = calls.Ask(leader, "CLUSTER", "NODES").ToString().Split('\n')[0].Split(' ');
        return words is [_, _, "myself,master", ..] && SlotSet.TryParse(string.Join(' ', words.Skip(FirstSlotColumn)), out var slots) ? slots
            : throw new IOException($"{leader} is no longer the leader of its shard");
    }

    private static string[] ContactsOf(string first, Member[] members) => [.. members.Select(static member => member.Address).OrderBy(address => address != first)];

    private static void RequireOneOwner(Shard[] shards)
    {
        var unowned = shards.Aggregate(SlotSet.All, static (left, shard) => left.Except(shard.Slots));
        if (!unowned.IsEmpty)
        {
            throw new RefusedException($"no shard has the slots {unowned}. CLUSTER ADDSLOTSRANGE gives them an owner");
        }

        if (shards.Sum(static shard => shard.Slots.Count) != ClusterSlots.Count)
        {
            throw new IOException("another client is moving slots");
        }
    }

    private ShardStatus[] ReadOverview()
    {
        try
        {
            var statuses = Array.ConvertAll(calls.Ask(_contacts[0], "CLUSTER", "OVERVIEW").Items, ShardStatus.Parse);

            // A cluster that waits for its first MEET shows as suspended.
            var isWaiting = statuses is [{ State: ShardStatus.Suspended }];
            if (!isWaiting && Array.Find(statuses, static status => status.State != ShardStatus.Ok) is { } sick)
            {
                var state = sick.State == ShardStatus.Failed ? "down" : sick.State;
                throw new IOException($"shard {ShardOf(sick).Name} is {state}: {sick.Problem}");
            }

            var own = Array.Find(statuses, status => ShardOf(status).Has(_contacts[0])) ?? throw new IOException($"{_contacts[0]} is no member of its shard");
            _contacts = ContactsOf(_contacts[0], ShardOf(own).Members);
            return statuses;
        }
        catch (IOException e) when (e is not RefusedException)
        {
            _contacts = [.. _contacts[1..], _contacts[0]];
            throw;
        }
    }

    private Shard ReadShard(ShardStatus status, int shardCount)
    {
        var listed = ShardOf(status);
        var leader = calls.FindLeader(listed, shardCount > 1 ? status.Id : "");
        if (leader.ShardCount != shardCount)
        {
            throw new IOException($"shard {listed.Name} knows {leader.ShardCount} shards, and {_contacts[0]} knows {shardCount}");
        }

        return new Shard(leader.Members, SlotsAt(calls, leader.Self.Address)) { Id = status.Id, Leader = leader.Self, IsAnchor = leader.IsAnchor };
    }

    private static Shard ShardOf(ShardStatus status) =>
        new(Array.ConvertAll(status.Members, static member => new Member(member.Address)), status.HashedSlots) { Leader = status.Leader is "" ? null : new Member(status.Leader) };
}
