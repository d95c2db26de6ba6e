using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The changes of the configuration that this node proposes while it leads. An operator asks for some, and waits for the answer. Others follow
/// by themselves: a learner that has caught up gets its vote, and the configuration notes each member's cluster level and memory. The core
/// takes one change at a time, and tells nobody how it ended. An operator who removes a node, for example, must not stop that node before a
/// majority knows of the change, or the rest may lose its quorum. This class gives the answer only then.
/// </summary>
/// <remarks>Within a turn. A method named Try returns true when it has proposed an entry, so that the core has output.</remarks>
/// <param name="ownLevel">The cluster level that this node reports for its program.</param>
internal sealed class MemberChanges(DriverOptions options, RaftCore core, OwnCluster cluster, TurnTime time, CommitWatch commits, MemberMemories memories, int ownLevel)
{
    private readonly List<PendingChange> _changes = [];
    private readonly Dictionary<ulong, Promotion> _promotions = [];

    // The cluster level of the program that each node runs, as it told when it connected last.
    private readonly Dictionary<ulong, int> _levels = new() { [core.NodeId] = ownLevel };

    /// <summary>The configuration does not know yet which build this node runs.</summary>
    public bool HasNewLevel => IsNews(core.NodeId, ownLevel);

    public void OnConnected(ulong peer, int level) => _levels[peer] = level;

    /// <param name="done">Completes when the change is over: in force here, and known to a majority of the voters there are then.</param>
    public bool TryPropose(ConfigurationChange change, TaskCompletionSource<AdminOutcome> done)
    {
        if (commits.Stall is { } stall)
        {
            done.SetResult(new AdminOutcome(false, stall));
            return false;
        }

        var result = core.ProposeChange(change, out var id, out var refusal);
        if (result != ProposeResult.Accepted)
        {
            done.SetResult(new AdminOutcome(false, refusal ?? Words(result)));
            return false;
        }

        _changes.Add(new PendingChange(id, done));
        return true;
    }

    /// <summary>Answers the changes that are over.</summary>
    public void OnApplied(ulong applied)
    {
        for (var i = _changes.Count - 1; i >= 0; i--)
        {
            var (id, done) = _changes[i];
            if (id.Index <= applied && !core.IsChangePending)
            {
                _changes.RemoveAt(i);
                // An entry of another term in its place: another leader came between.
                var ok = !core.Log.TryTerm(id.Index, out var term) || term == id.Term;
                done.SetResult(new AdminOutcome(ok, ok ? "done" : "another leader was elected before the change was agreed"));
            }
        }
    }

    public void FailAll(string reason)
    {
        foreach (var (_, done) in _changes)
        {
            done.SetResult(new AdminOutcome(false, reason));
        }

        _changes.Clear();
    }

    /// <summary>At each tick.</summary>
    public void FailIfStalled()
    {
        if (_changes.Count > 0 && commits.Stall is { } stall)
        {
            FailAll($"{stall}; the change may still take effect");
        }
    }

    /// <summary>At the end of each turn.</summary>
    public void FailIfDeposed()
    {
        if (!core.IsLeader && (_changes.Count > 0 || _promotions.Count > 0))
        {
            FailAll("leadership was lost; the change may still take effect");
            _promotions.Clear();
        }
    }

    /// <summary>Makes a learner a voter once it has caught up. Leader only, and forgotten when another node leads.</summary>
    public void PromoteWhenReady(ulong learner)
    {
        if (core.IsLeader && core.Membership.IsLearner(learner) && !_promotions.ContainsKey(learner))
        {
            var promotion = new Promotion();
            promotion.BeginRound(core, time.Now);
            _promotions.Add(learner, promotion);
        }
    }

    /// <summary>Forgets promotions of nodes that are no longer learners. A kept one would undo a later demotion.</summary>
    public void ForgetPromotions()
    {
        foreach (var (node, _) in _promotions)
        {
            if (!cluster.Membership.IsLearner(node))
            {
                _ = _promotions.Remove(node);
            }
        }
    }

    /// <summary>
    /// Rounds of catching up (thesis 4.2.1): a learner that covered what there was at a round's start within an election
    /// timeout is close enough to vote.
    /// </summary>
    public bool TryPromote(IReadOnlyList<PeerView> peers)
    {
        if (_promotions.Count == 0 || !core.IsLeader)
        {
            return false;
        }

        foreach (var peer in peers)
        {
            if (!_promotions.TryGetValue(peer.Id, out var round))
            {
                continue;
            }

            round.WaitForVoters(core, time.Now);
            if (peer.Match < round.Target || peer.EchoedRound < round.Question)
            {
                continue;
            }

            if (time.Now - round.Since >= options.ElectionTimeout.TotalNanoseconds)
            {
                round.BeginRound(core, time.Now);
                continue;
            }

            if (TryPropose(new NodeChange(MembershipChangeKind.Promote, peer.Id, cluster.AddressOf(peer.Id) ?? "")))
            {
                _ = _promotions.Remove(peer.Id);
                return true;
            }
        }

        return false;
    }

    /// <summary>The leader writes into the configuration that a member runs another build now. When the last member has a newer
    /// one, the cluster's level rises with that entry.</summary>
    public bool TryNoteLevel()
    {
        if (!core.IsLeader || !core.MayChange)
        {
            return false;
        }

        if (cluster.IsBelowLevelMin)
        {
            return core.ProposeChange(RiseToMinimum(), out _, out _) == ProposeResult.Accepted;
        }

        // The lowest comes first. Otherwise the level could rise just before a member's hold or downgrade is noted.
        NodeChange? lowest = null;
        foreach (var (node, level) in _levels)
        {
            if (IsNews(node, level) && level < (lowest?.Level ?? int.MaxValue))
            {
                lowest = new NodeChange(MembershipChangeKind.NoteLevel, node, "", level);
            }
        }

        return lowest is { } change && TryPropose(change);
    }

    /// <summary>At each tick, and at each node: a follower only updates what it knows.</summary>
    public bool TryNoteMemories()
    {
        memories.Update(cluster.Membership);
        return core.MayChange && memories.FindNews(cluster.Membership) is { } news && core.ProposeChange(news, out _, out _) == ProposeResult.Accepted;
    }

    private bool TryPropose(NodeChange change) =>
        core.ProposeChange(new ConfigurationChange(ChangeTransition.Auto, [change]), out _, out _) == ProposeResult.Accepted;

    /// <summary>One change that gives each lower member the minimum level, also a member that is down. Otherwise one absent member would keep the
    /// cluster at a level whose faults this program has mended. That is safe, because the member can connect again only with a program of that
    /// level. The level rises no further here, so a hold at the minimum still counts when its member returns.</summary>
    private ConfigurationChange RiseToMinimum()
    {
        List<NodeChange> changes = [];
        foreach (var (node, level) in cluster.Membership.Levels)
        {
            if (level < options.LevelMin)
            {
                changes.Add(new NodeChange(MembershipChangeKind.NoteLevel, node, "", options.LevelMin));
            }
        }

        return new ConfigurationChange(ChangeTransition.Auto, changes);
    }

    private bool IsNews(ulong node, int level)
    {
        var members = cluster.Membership;
        return members.Levels.TryGetValue(node, out var known) && known != level && level >= members.Level;
    }

    private static string Words(ProposeResult result) => result switch
    {
        ProposeResult.NotLeader => "this node is not the leader",
        ProposeResult.Transferring => "leadership is being handed over",
        ProposeResult.Full => "too many writes are on their way",
        _ => "not possible now",
    };

    private sealed record PendingChange(EntryId Id, TaskCompletionSource<AdminOutcome> Done);

    private sealed class Promotion
    {
        /// <summary>Index that ends the round.</summary>
        public ulong Target { get; private set; }

        public long Since { get; private set; }

        /// <summary>Put to the learner when the round began: one that died may have caught up before.</summary>
        public ulong Question { get; private set; }

        public void BeginRound(RaftCore core, long now)
        {
            Target = core.Log.Last.Index;
            Since = now;
            Question = core.AskPeers();
        }

        /// <summary>The round is timed from when the voters have its entries: slow disks are no fault of the learner's.</summary>
        public void WaitForVoters(RaftCore core, long now) => Since = core.Commit < Target ? now : Since;
    }
}
