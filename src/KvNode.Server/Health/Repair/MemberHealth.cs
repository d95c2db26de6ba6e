using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Health;

/// <summary>A member's answer to another one that wants to repair its store.</summary>
/// <param name="CanSend">It serves clients from a store without a finding.</param>
/// <param name="Turn">While it serves: its claim to stop serving. While it repairs: its claim to receive a snapshot.</param>
internal readonly record struct MemberHealth(HealthState State, bool CanSend, TurnState Turn, FallbackState Fallback)
{
    public static MemberQuestion Question { get; } = new("store health", ArgumentShape.None, firstRelease: "1.4.0");

    /// <summary>Asks for a snapshot, and gets 1 if it will come. Its argument is the asker's id.</summary>
    public static MemberQuestion SnapshotQuestion { get; } = new("repair", ArgumentShape.Numbers(1), firstRelease: "1.4.0");

    public static MemberHealth Decode(ReadOnlySpan<byte> answer) => answer switch
    {
        [var state, var canSend, var turn, var fallback, ..] => new((HealthState)state, canSend == 1, (TurnState)turn, (FallbackState)fallback),
        _ => default,
    };

    /// <returns>The health is null for a member that has not answered.</returns>
    public static Task<(RaftMember Member, MemberHealth? Health)[]> AskOthersAsync(IConsensusEngine engine, NodeStatus status)
    {
        return Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId).Select(AskAsync));

        async Task<(RaftMember, MemberHealth?)> AskAsync(RaftMember member) =>
            (member, await engine.AskHostAsync(member.Id, Question.Encode()) is { } answer ? Decode(answer) : null);
    }

    /// <summary>A leader with a bad store cannot send snapshots to members that need them, so it hands over if a voter has a good one.</summary>
    public static async Task HandOverAsync(IConsensusEngine engine, NodeStatus status, (RaftMember Member, MemberHealth? Health)[] others)
    {
        var successors = others.Where(static other => other is { Member.Voter: true, Health.State: HealthState.Ok }).Select(static other => other.Member).ToList();
        if (status.Role == RaftRole.Leader && successors.Count > 0)
        {
            _ = await engine.HandOverToAsync(MemberCommands.IdOf(successors.MaxBy(static member => (!member.ShouldNotLead, member.Match)).Id));
        }
    }

    /// <summary>ON THE WIRE: one byte for each.</summary>
    public byte[] Encode() => [(byte)State, CanSend ? (byte)1 : (byte)0, (byte)Turn, (byte)Fallback];
}
