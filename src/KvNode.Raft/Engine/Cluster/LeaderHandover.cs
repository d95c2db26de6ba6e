using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides when this node should not lead, and hands the lead to a better voter. Raft replaces only a leader that is silent. A leader whose
/// disk is full, for example, goes on sending heartbeats, so it would stay for ever and refuse every write, while two healthy followers stand by.
/// The other reasons are a disk that is much slower than the others', a port that no member can connect to, a blocked thread pool, and a
/// voter that reaches more members or has a better standing.
/// </summary>
/// <remarks>Within a turn.</remarks>
/// <param name="warn">Gets a warning for the log.</param>
/// <param name="inform">Gets a line for the log that needs no action.</param>
internal sealed class LeaderHandover(
    DriverOptions options,
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    PersistStage persist,
    IReplicatedStateMachine machine,
    IPeerTransport links,
    Action<string> warn,
    Action<string> inform)
{
    // A leader with a full store hands over after so many election timeouts.
    private const int FullLeaderTimeouts = 10;

    // A node that has handed over because of its disk is not given the lead for its reach or its standing, for so many election timeouts.
    private const int SlowLeaderTimeouts = 60;

    // A node declines the lead for so many election timeouts after its pool was blocked. A starved pool runs an item now and then.
    private const int BlockedPoolTimeouts = 10;

    // A handover that fails holds up writes for an election timeout. A leader with a blocked pool tries again after so many.
    private const int PoolRetryTimeouts = 3;

    private readonly long _electionTimeoutNs = (long)options.ElectionTimeout.TotalNanoseconds;
    private bool _isLeavingForDisk;
    private long _leaderSince;
    private long _nextPoolHandover = long.MinValue;
    private DiskRace _race;
    private PortWatch _port;

    /// <summary>A leader whose store is full refuses all writes, so another node should lead. If the disks of all nodes are full, the lead
    /// goes round slowly, and reads go on.</summary>
    private bool IsStoreFull => machine is { WriteRefusal: not null, IsMakingRoom: false } && time.Now - _leaderSince > FullLeaderTimeouts * _electionTimeoutNs;

    /// <summary>A leader on its disk reserve still takes deletions. A successor that declines the lead would do no better.</summary>
    private bool HasNoBetterSuccessor => machine.AdmitsSomeWrites && core.Standings.Of(BestSuccessor()).Declines;

    public void OnElected() => _leaderSince = time.Now;

    /// <summary>Hands the lead to a node, or to the best successor.</summary>
    /// <returns>False: there is no such node.</returns>
    public bool TryTransferTo(ulong? target, bool isChosen)
    {
        var to = target ?? BestSuccessor();
        if (to == 0 || to == core.NodeId)
        {
            return false;
        }

        core.TransferLeader(to, isChosen);
        return true;
    }

    /// <summary>After each tick of the core: a leader hands over to a voter that reaches more members, or else to one with a better standing.</summary>
    public void MoveToBetterLeader()
    {
        if (core.BetterLeader is not 0 and var better)
        {
            HandOver(better, "which reaches members that do not answer here: check the network");
        }
        else if (core.PreferredLeader is not 0 and var preferred)
        {
            var own = core.Standings.Own;
            var other = core.Standings.Of(preferred);
            var reason = own.Priority != other.Priority
                ? $"whose --replica-priority is {other.Priority}; this node's is {own.Priority}"
                : $"whose round trip to a majority is {other.DistanceNs / 1_000_000} ms; this node's is {own.DistanceNs / 1_000_000} ms";
            inform($"this leader hands over to {cluster.AddressOf(preferred)}, {reason}");
            core.TransferLeader(preferred);
        }
    }

    /// <summary>At each tick: a leader hands over when no member can connect to it.</summary>
    public void WatchPort()
    {
        // A first learner calls nobody until its snapshot has told it the members.
        if (!_port.IsClosed(cluster.Membership.Voters.Count == 1 || links.IsCalled, time.RunningNs))
        {
            return;
        }

        core.DeclineLead(timeouts: 1);
        if (core.IsLeader && core.TransferTarget == 0 && BestSuccessor() is not 0 and var voter && _port.TryBeginHandover(time.Now))
        {
            HandOver(voter, "because no member can connect to this node's port: check the network");
        }
    }

    /// <summary>At each tick while <see cref="PoolWatch"/> finds the pool blocked. A leader stays if the other voters decline too.</summary>
    public void OnPoolBlocked()
    {
        core.DeclineLead(BlockedPoolTimeouts);
        if (!core.IsLeader || core.TransferTarget != 0 || time.Now < _nextPoolHandover)
        {
            return;
        }

        if (BestSuccessor() is not 0 and var voter && core.Standings.IsWilling(voter))
        {
            _nextPoolHandover = time.Now + (PoolRetryTimeouts * _electionTimeoutNs);
            HandOver(voter, "because the thread pool of this process is blocked: check the application");
        }
    }

    /// <summary>At each tick of a node that is not alone: a leader whose disk is full, or slower than the others', hands over or resigns.</summary>
    /// <returns>True: it has just done so, and the core has output.</returns>
    public bool WatchDisk()
    {
        core.Standings.Priority = machine.LeadPriority ?? core.Standings.Priority;
        if (_isLeavingForDisk || persist.Refusal is not null || machine.WriteRefusal is not null || machine.DeclinesLead)
        {
            // Else the lead would go back and forth between the node with the better disk and the one with the better network.
            core.DeclineLead(_isLeavingForDisk ? SlowLeaderTimeouts : 1);
        }

        if (!core.IsLeader)
        {
            _race = default;
            _isLeavingForDisk = false;
            return false;
        }

        var isOutpaced = _race.IsLost(core, time.RunningNs, _electionTimeoutNs);
        var isFull = persist.Refusal is not null || (IsStoreFull && !HasNoBetterSuccessor);
        if (!isOutpaced && !isFull)
        {
            _isLeavingForDisk = false;
            return false;
        }

        // First the gentle way, as soon as another one has been heard of. Then the other way.
        if (!_isLeavingForDisk && BestSuccessor() is not 0 and var voter)
        {
            HandOver(voter, $"because this node's disk is {(isFull ? "full" : "much slower than the others'")}: check the disk");
            _isLeavingForDisk = true;
            return true;
        }

        if (_isLeavingForDisk && core.TransferTarget == 0)
        {
            _isLeavingForDisk = false;
            core.Resign();
            return true;
        }

        return false;
    }

    /// <summary>The voter that should lead next, of those that answer; 0 for none.</summary>
    private ulong BestSuccessor()
    {
        var best = 0UL;
        foreach (var peer in core.Peers)
        {
            var mayLead = peer.RecentlyActive && links.IsConnected(peer.Id) && cluster.Membership.IsVoter(peer.Id);
            if (mayLead && (best == 0 || core.IsBetterSuccessor(peer.Id, best)))
            {
                best = peer.Id;
            }
        }

        return best;
    }

    private void HandOver(ulong voter, string reason)
    {
        warn($"this leader hands over to {cluster.AddressOf(voter)}, {reason}");
        core.TransferLeader(voter);
    }
}
