using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Health;

/// <summary>Gives all members the same events. A repair or a compaction is in no log, and a node forgets its events when it stops. So a node sends
/// its list to each member that has not got this list from it yet, and the answer is that member's list. A node that starts thus learns the past,
/// and an idle cluster sends nothing.</summary>
internal sealed class EventExchange
{
    private readonly IConsensusEngine _engine;
    private readonly ClusterEvents _events;

    // The last list that each member has answered. Only a round uses it.
    private readonly Dictionary<ulong, IReadOnlyList<ClusterEvent>> _sent = [];

    public EventExchange(IConsensusEngine engine, ClusterEvents events)
    {
        _engine = engine;
        _events = events;
        Rounds = new Rounds(ExchangeAsync);
    }

    public static MemberQuestion Question { get; } = new("cluster-events ", ArgumentShape.AtLeast(0), firstRelease: "1.4.0");

    /// <summary>A round changes only memory, so the node's stop does not wait for it. A frozen member would delay the handover by two seconds.</summary>
    public Rounds Rounds { get; }

    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        _events.Add(ClusterEvent.Decode(argument));
        return ClusterEvent.Encode(_events.NewestFirst);
    }

    private async Task ExchangeAsync(NodeStatus status)
    {
        var others = status.Members.Select(static member => member.Id).Where(id => id != status.NodeId).ToList();
        foreach (var gone in _sent.Keys.Except(others).ToList())
        {
            _ = _sent.Remove(gone);
        }

        var list = _events.NewestFirst;
        var lacking = others.FindAll(member => !ReferenceEquals(_sent.GetValueOrDefault(member), list));
        var answers = await Task.WhenAll(lacking.Select(member => _engine.AskHostAsync(member, Question.Encode(ClusterEvent.Encode(list))).AsTask()));
        foreach (var (member, answer) in lacking.Zip(answers))
        {
            if (answer is not null)
            {
                _sent[member] = list;
                _events.Add(ClusterEvent.Decode(answer));
            }
        }
    }
}
