using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The driver's state for other threads, published after each turn. Each value is true by itself, not with the others.
/// </summary>
internal sealed class DriverView
{
    private int _role;
    private ulong _term;
    private ulong _leader;
    private ulong _commit;
    private ulong _lastIndex;
    private ulong _lastTerm;
    private bool _servesAlone;
    private volatile bool _isLastLeader;
    private long _leaseEnd = long.MinValue;
    private long _clockOffsetMs;
    private long _lastContact = long.MinValue;
    private long _tickedAt;
    private long _awayAt;
    private long _lateUntil;
    private IReadOnlyList<PeerView> _peers = [];

    public RaftRole Role => (RaftRole)Volatile.Read(ref _role);

    public ulong Term => Volatile.Read(ref _term);

    /// <summary>Node id; 0 when unknown.</summary>
    public ulong Leader => Volatile.Read(ref _leader);

    /// <inheritdoc cref="IConsensusEngine.IsLastLeader"/>
    public bool IsLastLeader => _isLastLeader;

    public ulong Commit => Volatile.Read(ref _commit);

    public EntryId LastLog => new(Volatile.Read(ref _lastTerm), Volatile.Read(ref _lastIndex));

    /// <summary>
    /// This node is the whole cluster and has caught up. A thread that sees this may serve a linearizable read from the
    /// present state or a later one: every acknowledged write is applied here at this moment.
    /// </summary>
    public bool ServesAlone => Volatile.Read(ref _servesAlone);

    /// <summary>Monotonic nanoseconds until which nobody else can lead; long.MinValue: unknown.</summary>
    public long LeaseEnd => Volatile.Read(ref _leaseEnd);

    /// <summary>Monotonic nanoseconds of the last message of a leader that is another node; long.MinValue: none came.</summary>
    public long LastContact
    {
        get => Volatile.Read(ref _lastContact);
        set => Volatile.Write(ref _lastContact, value);
    }

    /// <summary>Monotonic nanoseconds of the last tick. When that is long ago, the process has been stopped meanwhile.</summary>
    public long TickedAt
    {
        get => Volatile.Read(ref _tickedAt);
        set => Volatile.Write(ref _tickedAt, value);
    }

    /// <summary>Monotonic nanoseconds of the last tick without a leader, or after a pause.</summary>
    public long AwayAt
    {
        get => Volatile.Read(ref _awayAt);
        set => Volatile.Write(ref _awayAt, value);
    }

    /// <summary>Monotonic nanoseconds until which the network may bring what was sent while this node was away.</summary>
    public long LateUntil
    {
        get => Volatile.Read(ref _lateUntil);
        set => Volatile.Write(ref _lateUntil, value);
    }

    /// <summary>The cluster's time minus the monotonic clock, in milliseconds.</summary>
    public long ClockOffsetMs
    {
        get => Volatile.Read(ref _clockOffsetMs);
        set => Volatile.Write(ref _clockOffsetMs, value);
    }

    /// <summary>The leader's view of the other members, a tick old at most; empty on other nodes.</summary>
    public IReadOnlyList<PeerView> Peers
    {
        get => Volatile.Read(ref _peers);
        set => Volatile.Write(ref _peers, value);
    }

    /// <summary>A tick old at most.</summary>
    public PairCounts Pairs { get; set; }

    /// <summary>Raft thread. Unchanged values are not written again: other processors have them in their caches.</summary>
    public void Publish(RaftCore core, bool alone)
    {
        var role = (int)(core.Role switch
        {
            CoreRole.Leader => RaftRole.Leader,
            CoreRole.Follower => RaftRole.Follower,
            _ => RaftRole.Candidate,
        });
        if (core.Leader != 0 && _isLastLeader != (core.Role == CoreRole.Leader))
        {
            _isLastLeader = core.Role == CoreRole.Leader;
        }

        if (_role != role)
        {
            Volatile.Write(ref _role, role);
        }

        Set(ref _term, core.Term);
        Set(ref _leader, core.Leader);
        Set(ref _commit, core.Commit);
        Set(ref _lastTerm, core.Log.Last.Term);
        Set(ref _lastIndex, core.Log.Last.Index);
        // Every write that an earlier leader acknowledged stands before this term's first entry, so it is applied when
        // that entry is.
        var isReadable = core.Role == CoreRole.Leader && core.Log.TryTerm(core.Applied, out var term) && term == core.Term;
        var leaseEnd = isReadable ? core.LeaseEnd : long.MinValue;
        if (_leaseEnd != leaseEnd)
        {
            Volatile.Write(ref _leaseEnd, leaseEnd);
        }

        // Without leading, too (its disk is full, say): all that was ever acknowledged is in its log.
        var hasAll = core.Role != CoreRole.Leader && core.Applied == core.Log.Last.Index;
        var servesAlone = alone && (isReadable || hasAll);
        if (_servesAlone != servesAlone)
        {
            Volatile.Write(ref _servesAlone, servesAlone);
        }
    }

    private static void Set(ref ulong field, ulong value)
    {
        if (field != value)
        {
            Volatile.Write(ref field, value);
        }
    }

    public PeerView? FindPeer(ulong node)
    {
        foreach (var peer in Peers)
        {
            if (peer.Id == node)
            {
                return peer;
            }
        }

        return null;
    }
}
