using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Bootstrap;

/// <summary>One process on one disk: the server's own core. Its disk takes no time.</summary>
internal sealed class ListedNode(ulong id, int place, int[] list, ulong seed)
{
    private const int Level = 3;

    public ulong Id => id;

    public int Place => place;

    public int[] List => list;

    public string ListText => string.Join(',', list.Select(AddressOf));

    public RaftCore Core { get; } = new(
        new CoreOptions { NodeId = id, ElectionTicks = 10, HeartbeatTicks = 2, HasQuickFailover = true, Seed = seed }, new InitialState());

    public ulong Cluster { get; set; }

    public bool IsFirstVoter { get; set; }

    /// <summary>Its disk is gone, and so is its process.</summary>
    public bool IsDead { get; set; }

    /// <summary>It does nothing until then.</summary>
    public int DownUntil { get; set; }

    /// <summary>Rises with each crash: answers to an earlier life are lost.</summary>
    public int Life { get; set; }

    public bool IsAsking { get; set; }

    public bool HasBegun => Core.Log.Last.Index > 1 || Core.Term > 1;

    public SeedStatus Status => new(id, AddressOf(place), Level, ListText)
    {
        Cluster = Cluster,
        Members = Core.Membership,
        HasBegun = HasBegun,
        HasLeader = Core.Leader != 0,
    };

    public static string AddressOf(int place) => $"kv{place}:4920";

    /// <summary>As the leader: the next step that makes another node a voter.</summary>
    public void Admit(ListedNode other)
    {
        var (members, address) = (Core.Membership, AddressOf(other.Place));
        NodeChange[] changes = members.Contains(other.Id)
            ? [new NodeChange(MembershipChangeKind.Promote, other.Id, "")]
            : [
                .. members.Addresses.Where(member => member.Value == address).Select(static member => new NodeChange(MembershipChangeKind.Remove, member.Key, "")),
                new NodeChange(MembershipChangeKind.AddLearner, other.Id, address, Level),
            ];
        if (members.Contains(other.Id) && !Core.Peers.Any(peer => peer.Id == other.Id && peer.Match >= Core.Commit))
        {
            return;
        }

        _ = Core.ProposeChange(new ConfigurationChange(ChangeTransition.Auto, changes), out _, out _);
    }

    /// <summary>Does what the core wants.</summary>
    public void Drain(Action<Message> send)
    {
        while (Core.TakeReady() is { IsEmpty: false } ready)
        {
            foreach (var message in ready.Messages.Concat(ready.MessagesAfterPersist))
            {
                send(message with { From = id, Entries = message.Entries.ToArray() });
            }

            var applied = ready.Committed.IsEmpty ? 0 : ready.Committed.Span[^1].Id.Index;
            Core.OnPersisted(ready.Persist.Sequence);
            Core.OnApplied(applied);
        }
    }
}
