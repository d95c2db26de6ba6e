using System.Text;
using KvNode.Raft.Identity;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The parts of the engine that a <see cref="Joiner"/> needs.</summary>
/// <param name="Note">As <see cref="RaftEngine.Noted"/>.</param>
/// <param name="AnswerAsync">Answers a request as the leader.</param>
internal sealed record JoinerHost(Action<bool, string> Note, Action<Exception> Fail, Func<ClusterAsk, Task<AskAnswer>> AnswerAsync, Action Stranded, SeatBook Seat);

/// <summary>This node's own way into its cluster and out of it.</summary>
internal sealed class Joiner(
    RaftOptions options, NodeIdentity identity, RaftDriver driver, CoreMailbox core, IPeerTransport links, JoinerHost host, CancellationToken end)
{
    public const string RemovedReason = "this node was removed from its cluster";

    private const string ComesBackEmpty = "the node was removed from its cluster; it can come back with a new directory";

    private static readonly TimeSpan JoinPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan JoinPauseMax = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MemberPauseMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan JoinAskTimeout = TimeSpan.FromSeconds(10);

    // Under it the identity is changed: by invitations and by the keeping of the membership.
    private readonly Lock _identityGate = new();

    private readonly JoinNotices _notices = new(host.Note, TimeProvider.System);
    private volatile SeedList? _list;
    private volatile string? _obstacle;
    private volatile string? _inviter;
    private volatile bool _isRemoved;
    private volatile bool _isBootstrapped;
    private string[] _found = [];
    private string? _hint;
    private int _asked;
    private bool? _notedVoter;
    private bool _hasServed;

    public bool IsRemoved => _isRemoved;

    /// <summary>The address of the leader whose invitation this start has accepted.</summary>
    public string? Inviter => _inviter;

    /// <inheritdoc cref="NodeStatus.Waiting"/>
    public string? Waiting => identity.IsJoining && !driver.Membership.IsVoter(identity.NodeId) ? _obstacle ?? "it has no vote yet"
        : !identity.IsBootstrapping ? null
        : driver.View.Leader == 0 ? _obstacle ?? "the new cluster has no leader yet"
        : "the new cluster is storing its first users and settings";

    private bool HasBegun => driver.View.LastLog.Index > 1 || driver.View.Term > 1;

    /// <summary>Any thread.</summary>
    public SeedStatus Status()
    {
        // The members first: they come after the cluster, and change only after it has begun.
        return new SeedStatus(identity.NodeId, options.Address, options.Level, string.Join(',', options.JoinList))
        {
            Members = driver.Membership,
            Cluster = identity.ClusterId,
            HasBegun = HasBegun,
            HasLeader = driver.View.Leader != 0,
            Objection = _list?.Objection ?? "it is starting",
            LevelMin = options.LevelMin,
        };
    }

    /// <summary>Any thread.</summary>
    public void EndBootstrap()
    {
        _isBootstrapped = true;
        try
        {
            NoteMembership();
        }
        catch (IOException e) when (DiskFullException.Explains(e))
        {
            // The next round tries again.
        }
    }

    /// <summary>
    /// For as long as the node runs: until it is a voter at its present address, it asks to be; it finds out when it was
    /// removed. A node that joins asks whom it was told to; others ask the members that they know, and all of them
    /// whoever leads.
    /// </summary>
    public async Task RunAsync()
    {
        var backoff = new Backoff(JoinPause, identity.IsJoining ? JoinPauseMax : MemberPauseMax);
        try
        {
            _list = options.JoinList.Count > 0 ? new SeedList(options, links, Status, _notices) : null;
            SayHowItBegins();
            var isSettled = false;
            while (!IsRemoved)
            {
                var pause = backoff.Next();
                await Task.Delay(isSettled ? IdleBeat.Round(pause) : pause, end);
                isSettled = await RunRoundAsync();
                if (isSettled)
                {
                    backoff = new Backoff(MemberPauseMax / 2, MemberPauseMax);
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
        catch (Exception e)
        {
            host.Fail(e);
        }
    }

    /// <returns>True: the node has nothing to ask for.</returns>
    private async Task<bool> RunRoundAsync()
    {
        try
        {
            NoteMembership();
            PassLostIncarnation();
            if (IsSettled())
            {
                return true;
            }

            if (_list is not { } list || HasBegun || driver.View.Leader != 0)
            {
                await AskToBeMemberAsync();
            }
            else if (await list.NextAsync(identity.IsBootstrapping, end) is { } step)
            {
                await TakeAsync(step);
            }
        }
        catch (IOException e) when (DiskFullException.Explains(e))
        {
            // A copy-on-write file system needs room even for the draft that is kept ready. The identity is as it was.
            _notices.Say(NodeIdentity.FileName, $"this node cannot store a change of its membership yet and tries again: {e.Message}");
        }

        return false;
    }

    private async Task TakeAsync(BootstrapStep step)
    {
        switch (step)
        {
            case BootstrapStep.Wait wait:
                _obstacle = wait.Reason;
                _notices.Say(wait.Reason, $"this node is no voter of a working cluster yet: {wait.Reason}", mayPass: !wait.IsConflict);
                break;
            case BootstrapStep.Store store when BeginBootstrap(store.FirstEntry.Cluster):
                core.Post(raft => raft.Bootstrap(store.FirstEntry.ToChange()));
                while (driver.Membership.Voters.Count == 0 && !HasBegun)
                {
                    await Task.Delay(JoinPause / 10, end);
                }

                break;
            case BootstrapStep.Begin begin:
                _obstacle = null;
                core.Post(raft => raft.Begin(campaigns: begin.IsFirst));
                break;
            case BootstrapStep.Join join:
                _found = join.Members;
                await AskToBeMemberAsync();
                break;
            case BootstrapStep.Forget:
                _notices.Say("", $"cluster {identity.ClusterId:x16} has lost a disk before its first election: this node begins again as an empty one");
                host.Stranded();
                break;
            default:
                break;
        }
    }

    /// <returns>False: an invitation has taken the node into another cluster meanwhile.</returns>
    private bool BeginBootstrap(ulong cluster)
    {
        lock (_identityGate)
        {
            if (identity.ClusterId == 0)
            {
                identity.BeginBootstrap(cluster);
                links.SetCluster(cluster);
                _obstacle = null;
                host.Note(false, $"node {identity.NodeId:x16} is one of the first voters of cluster {cluster:x16}");
            }

            return identity.ClusterId == cluster;
        }
    }

    private void SayHowItBegins()
    {
        var isMember = driver.Membership.Contains(identity.NodeId);
        if (isMember && (options.Join is not null || options.JoinList.Count > 1) && driver.Membership.Addresses.Count == 1)
        {
            host.Note(
                true,
                $"node {identity.NodeId:x16} is the only member of cluster {identity.ClusterId:x16} and joins no other: --join has no effect. "
                + "To join, start on a new directory");
        }
        else if (isMember && options.Join is not null)
        {
            host.Note(false, $"node {identity.NodeId:x16} is a member of cluster {identity.ClusterId:x16}: --join only helps it find members that have moved");
        }
        else if (isMember)
        {
            host.Note(false, $"node {identity.NodeId:x16} of cluster {identity.ClusterId:x16}");
        }
        else if (options.JoinList.Count > 0)
        {
            host.Note(false, $"node {identity.NodeId:x16} joins the cluster of {string.Join(", ", options.JoinList)}, or begins one with them");
        }
        else if (options.Join is { } member && member != RaftOptions.WaitToBeAdded)
        {
            host.Note(false, $"node {identity.NodeId:x16} joins the cluster of {member}");
        }
        else
        {
            host.Note(
                options.Join is null,
                $"node {identity.NodeId:x16} is in no cluster's configuration yet and waits to be added "
                + $"(RAFT SERVER ADD {options.Address}, or start it with --join and a member's address)");
        }
    }

    /// <summary>Takes down what the configuration in force and the host say of this node.</summary>
    private void NoteMembership()
    {
        var members = driver.Membership;
        lock (_identityGate)
        {
            if (_isBootstrapped)
            {
                identity.EndBootstrap();
            }

            if (members.Contains(identity.NodeId))
            {
                var isVoter = members.IsVoter(identity.NodeId);
                _hasServed |= driver.View.Leader != 0;
                identity.Note(isJoining: identity.IsJoining && !isVoter, isMember: true);
                if (_notedVoter != isVoter)
                {
                    _notedVoter = isVoter;
                    host.Note(false, $"node {identity.NodeId:x16} is a {(isVoter ? "voter" : "learner")} of cluster {identity.ClusterId:x16}");
                }
            }
        }
    }

    /// <summary>A restored directory gets a used incarnation if its clock is behind, as that of a restored virtual machine can be. The node waits until
    /// it has caught up, because the log may have several such starts.</summary>
    private void PassLostIncarnation()
    {
        if (driver.LostIncarnation is not 0 and var lost && driver.CatchUp.IsDone)
        {
            lock (_identityGate)
            {
                identity.NoteUsed(lost);
            }

            // The stop would wait for writes that can get no answer.
            core.Post(_ => driver.Exclude("this node restarts after a restore of its directory"));
            options.Restart("to start again, because its directory is restored and its clock is behind that of an earlier start");
        }
    }

    private void LearnRemoved()
    {
        lock (_identityGate)
        {
            identity.MarkRemoved();
        }

        // Posted before the node is seen to be removed, so that later writes are refused in these words.
        core.Post(_ => driver.Exclude(RemovedReason));
        _isRemoved = true;
        host.Note(true, $"{RemovedReason} ({identity.ClusterId:x16}): it accepts no writes any more and can be stopped");

        // A node that is removed while it serves is meant to go.
        if (!_hasServed)
        {
            host.Stranded();
        }
    }

    private bool IsSettled()
    {
        var members = driver.Membership;
        if (!members.Contains(identity.NodeId))
        {
            // One that was never a member and does not ask to be one waits for the leader that invites it, or has.
            return !identity.IsMember && !identity.IsJoining;
        }

        var isWhereItSays = members.Addresses[identity.NodeId] == options.Address;
        return isWhereItSays && !identity.IsJoining && (HasBegun || !identity.IsBootstrapping) && (driver.View.Leader != 0 || members.Addresses.Count == 1);
    }

    private async Task AskToBeMemberAsync()
    {
        if (!host.Seat.IsSeated)
        {
            return;
        }

        var wishes = (identity.IsMember ? AskOptions.WasMember : AskOptions.None)
            | (identity.IsJoining ? AskOptions.ToVote : AskOptions.None);
        var ask = new ClusterAsk(AskKind.Join, (byte)wishes, identity.NodeId, options.Address) { Level = options.Level, FormerNode = options.FormerNodeId };
        if (driver.View.Role == RaftRole.Leader)
        {
            _ = await host.AnswerAsync(ask);
            return;
        }

        if (NextToAsk() is not { } target)
        {
            return;
        }

        try
        {
            var reply = await links.AskAsync(
                target, ask.ToRequest(identity.NodeId, identity.ClusterId != 0) with { Timeout = JoinAskTimeout }, end);
            OnJoinAnswer(target, reply);
        }
        catch (TransportException e)
        {
            if (target == options.Join && options.FurtherMembers.Count == 0 && !identity.IsMember && IsForGood(e))
            {
                throw new JoinRefusedException($"this node cannot join: {e.Message}");
            }

            NoteNotJoined(target, e.Message);
        }
        catch (OperationCanceledException)
        {
            end.ThrowIfCancellationRequested();
            NoteNotJoined(target, "it does not answer in time");
        }
    }

    /// <summary>Why a node that joins gets nowhere, once for each node asked, and again when it changes or has lasted.</summary>
    private void NoteNotJoined(string target, string reason)
    {
        // The connections' own notices tell why a member does not reach the others.
        if (!driver.Membership.Contains(identity.NodeId))
        {
            _notices.Say(target, _obstacle = $"this node does not get into the cluster of {target} yet and tries again: {reason}", mayPass: true);
        }
    }

    private static bool IsForGood(TransportException e) => e.InnerException is PeerRefusedException
    {
        Refusal: PeerRefusal.Cluster or PeerRefusal.Proof or PeerRefusal.User or PeerRefusal.Version or PeerRefusal.SameNode,
    };

    private void OnJoinAnswer(string target, ControlReply reply)
    {
        var text = Encoding.UTF8.GetString(reply.Body.Span);
        switch ((AskReply)reply.Status)
        {
            case AskReply.Pending when text.Length > 0:
                NoteNotJoined(target, text);
                break;
            case AskReply.Done or AskReply.Pending:
                (_hint, _obstacle) = (target, null);
                EnterCluster(reply.ClusterId, isMember: (AskReply)reply.Status == AskReply.Done);
                break;
            case AskReply.AskLeader:
                _hint = text.Length > 0 ? text : null;
                if (_hint is null)
                {
                    NoteNotJoined(target, reply.ClusterId == 0
                        ? "that node is in no cluster itself"
                        : "that node knows of no leader, and a cluster needs a majority of its voters for one. If it was removed from the cluster, name another member");
                }

                break;
            case AskReply.Removed:
                LearnRemoved();
                break;
            case AskReply.Refused when identity.IsMember:
                host.Note(true, $"the leader at {target} does not take over the address {options.Address}: {text}");
                break;
            default:
                throw new JoinRefusedException($"the cluster of {target} does not take this node: {text}");
        }
    }

    /// <param name="isMember">The leader says that the node is a member. The node may apply that entry much later. If the cluster removes it
    /// before, it must not ask to be added again.</param>
    private void EnterCluster(ulong cluster, bool isMember = false)
    {
        lock (_identityGate)
        {
            if (identity.ClusterId == 0)
            {
                identity.SetCluster(cluster);
                links.SetCluster(cluster);
                host.Note(false, $"node {identity.NodeId:x16} enters cluster {cluster:x16}");
            }

            identity.Note(identity.IsJoining, isMember || identity.IsMember);
        }
    }

    /// <summary>The leader, if it is known; else one after another whoever might know it.</summary>
    private string? NextToAsk()
    {
        if (_hint is { } hint)
        {
            _hint = null;
            return hint;
        }

        var candidates = new List<string>();
        Add(driver.Membership.Addresses.GetValueOrDefault(driver.View.Leader));
        Add(options.Join == RaftOptions.WaitToBeAdded ? null : options.Join);
        foreach (var address in _found.Concat(options.FurtherMembers).Concat(driver.Membership.Addresses.Values).Concat(HasBegun ? options.JoinList : []))
        {
            Add(address);
        }

        return candidates.Count == 0 ? null : candidates[_asked++ % candidates.Count];

        void Add(string? address)
        {
            if (address is not null && address != options.Address && !candidates.Contains(address))
            {
                candidates.Add(address);
            }
        }
    }

    /// <summary>A leader asks this node to be a member of its cluster, or to become a voter of it. A node that has been a member
    /// answers <see cref="AskReply.Removed"/>: the leader knows whether it still is one, and if not, it does not come back under
    /// its id, for its vote and its acks of then must not count twice. Any thread.</summary>
    public AskAnswer OnInvitation(ClusterAsk ask)
    {
        lock (_identityGate)
        {
            NoteMembership();
            if (identity.IsRemoved)
            {
                return AskAnswer.Refused(ComesBackEmpty);
            }

            if (identity.ClusterId != 0 && identity.ClusterId != ask.Node)
            {
                return AskAnswer.Refused("the node is in another cluster");
            }

            if (((AskOptions)ask.Option).HasFlag(AskOptions.OnCondition) && options.Condition is { Unmet: { } unmet } condition)
            {
                if (identity.IsJoining)
                {
                    host.Fail(new JoinRefusedException($"{condition.Reason}, and this node {unmet}"));
                }

                return AskAnswer.Refused($"{condition.Reason}, and the node {unmet}");
            }

            var toVote = ((AskOptions)ask.Option).HasFlag(AskOptions.ToVote);
            if (identity.IsMember)
            {
                identity.Note(
                    isJoining: identity.IsJoining || (toVote && !driver.Membership.IsVoter(identity.NodeId)), isMember: true);
                return new AskAnswer(AskReply.Removed, ComesBackEmpty);
            }

            identity.Note(isJoining: toVote, isMember: false);
            _inviter = ask.First;
            EnterCluster(ask.Node);
            _hint = ask.First;
            return AskAnswer.Done("");
        }
    }
}
