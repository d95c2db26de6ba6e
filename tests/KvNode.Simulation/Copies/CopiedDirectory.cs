using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;

namespace KvNode.Simulation.Copies;

/// <summary>The files of a member at one moment.</summary>
internal sealed record CopiedDirectory(ulong Id, Membership Founders, DirectoryPrint Print)
{
    public const int ElectionTicks = 10;

    private static readonly EntryId First = new(1, 1);

    public HardState HardState { get; init; } = new(1, 0);

    public ulong Commit { get; init; } = 1;

    public LogEntry[] Entries { get; init; } = [];

    public SeatState Seats { get; init; } = new();

    public byte[] Held { get; init; } = new HeldEntries().Encode();

    public RaftCore Open(ulong seed) => new(
        new CoreOptions { NodeId = Id, ElectionTicks = ElectionTicks, HeartbeatTicks = 2, HasQuickFailover = true, ProbeTicks = 10, Seed = seed },
        new InitialState { HardState = HardState, Commit = Commit, Applied = First, BeforeFirst = First, Membership = Founders, Tail = Entries });

    public CopiedDirectory With(RaftCore core) => this with
    {
        HardState = new HardState(core.Term, core.Vote),
        Commit = core.Commit,
        Entries = core.Log.Slice(First.Index + 1, core.Log.Last.Index, long.MaxValue).ToArray(),
    };
}
