using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The number of other members that have a committed entry in their logs, for one WAIT. Only the leader knows it, so a follower asks.</summary>
/// <remarks>ON THE WIRE, little-endian: the argument is the index and the id of the asking member. The answer is an i32.
/// A node that does not lead gives an empty answer.</remarks>
internal sealed class MemberCopies(INodeControl node, ulong index)
{
    private Task _asking = Task.CompletedTask;
    private volatile int _told;

    public static MemberQuestion Question { get; } = new("copies", ArgumentShape.Numbers(2), firstRelease: "1.3.0");

    public static byte[] Answer(IConsensusEngine engine, ReadOnlySpan<byte> argument)
    {
        if (engine.Status is not { Role: RaftRole.Leader } status)
        {
            return [];
        }

        var entry = MemberQuestion.NumberIn(argument, position: 0);
        var asking = MemberQuestion.NumberIn(argument, position: 1);
        var answer = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(answer, CountAtLeader(status, entry, asking));
        return answer;
    }

    public int Count()
    {
        var status = node.Status;
        return status.Role == RaftRole.Leader ? CountAtLeader(status, index, status.NodeId) : Math.Max(_told, CountOfQuorum(status));
    }

    /// <summary>It does not wait for the answer, so a silent leader delays no timeout.</summary>
    public void AskLeader()
    {
        if (_asking.IsCompleted && node.Status is { Role: not RaftRole.Leader, LeaderId: not 0 } status && node.Engine is { } engine)
        {
            _asking = AskAsync(engine, status);
        }
    }

    /// <summary>The other members that a follower can count without an answer, because a majority has committed the entry.</summary>
    /// <remarks>That majority may be of the voters before the last change: of the old set in a joint configuration, or of one voter less.
    /// So two of three can have committed the entry that makes them four. Of two voters, the other one is the leader.</remarks>
    private static int CountOfQuorum(NodeStatus status)
    {
        var voters = status.VoterSets.Select(static set => set.Count).DefaultIfEmpty().Min();
        return voters == 2 ? 1 : Math.Max(0, voters - 1) / 2;
    }

    private static int CountAtLeader(NodeStatus status, ulong entry, ulong asking) => status.Members.Count(member => member.Id != asking && member.Match >= entry);

    private async Task AskAsync(IConsensusEngine engine, NodeStatus status)
    {
        var question = Question.EncodeNumbers(index, status.NodeId);
        if (await engine.AskHostAsync(status.LeaderId, question) is { Length: sizeof(int) } answer)
        {
            _told = BinaryPrimitives.ReadInt32LittleEndian(answer);
        }
    }
}
