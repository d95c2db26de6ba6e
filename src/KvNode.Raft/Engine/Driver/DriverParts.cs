using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The parts that a driver works with. A server and a simulation differ only in the implementations of the
/// interfaces.</summary>
internal sealed record DriverParts
{
    public required NodeStart Start { get; init; }

    public required RaftCore Core { get; init; }

    public required WriteAheadLog Log { get; init; }

    public required IReplicatedStateMachine Machine { get; init; }

    public required Mailbox Mailbox { get; init; }

    public required PendingProposals Pending { get; init; }

    public required PersistStage Persist { get; init; }

    public required ApplyStage Apply { get; init; }

    public required IPeerTransport Links { get; init; }

    public required IEntryFetcher Fetcher { get; init; }

    public required ISnapshotTransfers Snapshots { get; init; }

    public HeldEntries Held { get; init; } = new();

    /// <summary>Null: the node has no seat to lose, and compares no histories.</summary>
    public HistoryCheck? History { get; init; }

    /// <summary>Null: the node does not share its thread pool with an application.</summary>
    public PoolWatch? SharedPool { get; init; }

    /// <summary>Null: no member moves, and this node's directory loses no entries.</summary>
    public SeatBook? Seat { get; init; }

    /// <inheritdoc cref="SeatBook.AddressOf"/>
    public string? AddressOf(ulong node, Membership members) => Seat is { } seat ? seat.AddressOf(node, members) : members.Addresses.GetValueOrDefault(node);

    /// <summary>This node's clock: milliseconds since 1970. It may be wrong, and jump.</summary>
    public required Func<long> ClockMs { get; init; }

    /// <summary>Reads the clock of the turns again. Null: no time passes within a turn.</summary>
    public Func<long>? Now { get; init; }

    /// <summary>Gets a warning for the log. Raft thread; must not block.</summary>
    public Action<string> Warn { get; init; } = static _ => { };

    /// <summary>As <see cref="Warn"/>, for an event that needs no action.</summary>
    public Action<string> Inform { get; init; } = static _ => { };

    /// <summary>Term and node id of the leader (0: unknown). Raft thread; must not block.</summary>
    public required Action<ulong, ulong> LeaderChanged { get; init; }

    /// <summary>Another configuration is in force. Raft thread; must not block.</summary>
    public Action MembersChanged { get; init; } = static () => { };
}

/// <summary>Reads entries that left memory back from the log on disk, and posts them as an event.</summary>
internal interface IEntryFetcher
{
    void Fetch(in FetchRequest request);
}

/// <summary>Snapshots on their way out and in. Raft thread; nothing blocks.</summary>
internal interface ISnapshotTransfers
{
    /// <summary>Starts to bring a snapshot to a peer, or lets a transfer under way go on.</summary>
    void Send(ulong peer, ulong term);

    /// <summary>Receivers of a snapshot will need the entries after this index next;
    /// <see cref="ulong.MaxValue"/> while none is under way.</summary>
    ulong KeepAfter { get; }

    /// <summary>The installation of the snapshot that the core has just accepted: replaces the state machine's state.</summary>
    Action TakeInstall();
}
