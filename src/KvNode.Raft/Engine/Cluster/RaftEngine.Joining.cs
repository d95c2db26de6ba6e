using System.Text;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

// This node's own way into its cluster and out of it.
public sealed partial class RaftEngine
{
    private const string RemovedReason = "this node was removed from its cluster";
    private const string ComesBackEmpty = "the node was removed from its cluster; it can come back with a new directory";

    private static readonly TimeSpan JoinPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan JoinPauseMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan JoinAskTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan NotJoinedAgain = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    // Under it the identity is changed: by invitations and by the keeping of the membership.
    private readonly Lock _identityGate = new();

    // The last notice about each node that was asked in vain, and its time.
    private readonly Dictionary<string, (string Reason, long At)> _notJoined = [];
    private string? _hint;
    private int _asked;
    private bool? _notedVoter;
    private volatile bool _removed;

    /// <summary>News of this node's membership, for the log; true: somebody should do something. Any thread.</summary>
    public event Action<bool, string>? Noted;

    /// <summary>Whether the cluster is a shard now. Any thread.</summary>
    public Func<bool>? IsShard { get; set; }

    /// <summary>The reason why this node cannot be a member of a shard; null: it can. It refuses such an invitation, so no quorum ever counts on it.</summary>
    public string? ShardRefusal { get; set; }

    private bool IsRemoved => _removed;

    private static void CheckNotRemoved(NodeIdentity? identity)
    {
        if (identity is { IsRemoved: true })
        {
            throw new NodeRemovedException(
                $"{RemovedReason} ({identity.ClusterId:x16}) and takes no part in it any more. To come back, start it on a new "
                + "directory with --join; its data can still be had with 'kvnode recover'");
        }
    }

    /// <summary>A node that is in no cluster yet begins one, or notes that it is to join one.</summary>
    private void BeginCluster(WriteAheadLog log, NodeIdentity identity)
    {
        if (_options.Join is null && !identity.IsJoining)
        {
            EngineStart.Bootstrap(log, identity.NodeId, _options.Address, _options.Level);
        }
        else if (_options.Join is not (null or RaftOptions.WaitToBeAdded))
        {
            identity.Note(isJoining: true, isMember: false);
        }
    }

    /// <summary>
    /// For as long as the node runs: until it is a voter at its present address, it asks to be; it finds out when it was
    /// removed. A node that joins asks whom it was told to; others ask the members that they know, and all of them
    /// whoever leads.
    /// </summary>
    private async Task KeepMembershipAsync()
    {
        var backoff = new Backoff(JoinPause, JoinPauseMax);
        try
        {
            SayHowItBegins();
            while (!_removed)
            {
                await Task.Delay(backoff.Next(), _end);
                NoteMembership();
                if (IsSettled())
                {
                    backoff = new Backoff(JoinPauseMax / 2, JoinPauseMax);
                    continue;
                }

                await AskToBeMemberAsync();
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    private void SayHowItBegins()
    {
        var identity = _identity!;
        var isMember = _driver!.Membership.Contains(identity.NodeId);
        if (isMember && _options.Join is not null && _driver.Membership.Addresses.Count == 1)
        {
            Noted?.Invoke(
                true,
                $"node {identity.NodeId:x16} is the only member of cluster {identity.ClusterId:x16} and joins no other: --join has no effect. "
                + "To join, start on a new directory");
        }
        else if (isMember && _options.Join is not null)
        {
            Noted?.Invoke(false, $"node {identity.NodeId:x16} is a member of cluster {identity.ClusterId:x16}: --join has no effect");
        }
        else if (isMember)
        {
            Noted?.Invoke(false, $"node {identity.NodeId:x16} of cluster {identity.ClusterId:x16}");
        }
        else if (_options.Join is { } member && member != RaftOptions.WaitToBeAdded)
        {
            Noted?.Invoke(false, $"node {identity.NodeId:x16} joins the cluster of {member}");
        }
        else
        {
            Noted?.Invoke(
                _options.Join is null,
                $"node {identity.NodeId:x16} is in no cluster's configuration yet and waits to be added "
                + $"(RAFT SERVER ADD {_options.Address}, or start it with --join and a member's address)");
        }
    }

    /// <summary>Takes down what the configuration in force says of this node.</summary>
    private void NoteMembership()
    {
        var members = _driver!.Membership;
        var identity = _identity!;
        lock (_identityGate)
        {
            if (members.Contains(identity.NodeId))
            {
                var isVoter = members.IsVoter(identity.NodeId);
                identity.Note(isJoining: identity.IsJoining && !isVoter, isMember: true);
                if (_notedVoter != isVoter)
                {
                    _notedVoter = isVoter;
                    Noted?.Invoke(false, $"node {identity.NodeId:x16} is a {(isVoter ? "voter" : "learner")} of cluster {identity.ClusterId:x16}");
                }
            }
        }
    }

    private void LearnRemoved()
    {
        lock (_identityGate)
        {
            _identity!.MarkRemoved();
        }

        // Posted before the node is seen to be removed, so that later writes are refused in these words.
        _mailbox.Post(() => _driver!.Exclude(RemovedReason));
        _removed = true;
        Noted?.Invoke(true, $"{RemovedReason} ({_identity.ClusterId:x16}): it accepts no writes any more and can be stopped");
    }

    private bool IsSettled()
    {
        var members = _driver!.Membership;
        var identity = _identity!;
        if (!members.Contains(identity.NodeId))
        {
            // One that was never a member and does not ask to be one waits for the leader that invites it, or has.
            return !identity.IsMember && !identity.IsJoining;
        }

        var isWhereItSays = members.Addresses[identity.NodeId] == _options.Address;
        return isWhereItSays && !identity.IsJoining && (_driver.View.Leader != 0 || members.Addresses.Count == 1);
    }

    private async Task AskToBeMemberAsync()
    {
        var identity = _identity!;
        var options = (identity.IsMember ? AskOptions.WasMember : AskOptions.None)
            | (identity.IsJoining ? AskOptions.ToVote : AskOptions.None);
        var ask = new ClusterAsk(AskKind.Join, (byte)options, identity.NodeId, _options.Address) { Level = _options.Level };
        if (_driver!.View.Role == RaftRole.Leader)
        {
            _ = await AnswerAsync(ask);
            return;
        }

        if (NextToAsk() is not { } target)
        {
            return;
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_end);
        timeout.CancelAfter(JoinAskTimeout);
        try
        {
            var reply = await _links!.AskAsync(
                target, ask.ToRequest(identity.NodeId, identity.ClusterId != 0), timeout.Token);
            OnJoinAnswer(target, reply);
        }
        catch (TransportException e)
        {
            if (target == _options.Join && !identity.IsMember && IsForGood(e))
            {
                throw new JoinRefusedException($"this node cannot join: {e.Message}");
            }

            NoteNotJoined(target, e.Message);
        }
        catch (OperationCanceledException)
        {
            _end.ThrowIfCancellationRequested();
            NoteNotJoined(target, "it does not answer in time");
        }
    }

    /// <summary>Why a node that joins gets nowhere, once for each node asked, and again when it changes or has lasted.</summary>
    private void NoteNotJoined(string target, string reason)
    {
        // The connections' own notices tell why a member does not reach the others.
        if (_driver!.Membership.Contains(_identity!.NodeId)
            || (_notJoined.TryGetValue(target, out var said) && said.Reason == reason && Now() - said.At < NotJoinedAgain.TotalNanoseconds))
        {
            return;
        }

        _notJoined[target] = (reason, Now());
        Noted?.Invoke(true, $"this node does not get into the cluster of {target} yet and tries again: {reason}");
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
                _hint = target;
                EnterCluster(reply.ClusterId, isMember: (AskReply)reply.Status == AskReply.Done);
                break;
            case AskReply.AskLeader:
                _hint = text.Length > 0 ? text : null;
                if (_hint is null)
                {
                    NoteNotJoined(target, reply.ClusterId == 0
                        ? "that node is in no cluster itself"
                        : "that node knows of no leader. If it was removed from the cluster, name another member");
                }

                break;
            case AskReply.Removed:
                LearnRemoved();
                break;
            case AskReply.Refused when _identity!.IsMember:
                Noted?.Invoke(true, $"the leader at {target} does not take over the address {_options.Address}: {text}");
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
            if (_identity!.ClusterId == 0)
            {
                _identity.SetCluster(cluster);
                _links!.SetCluster(cluster);
                Noted?.Invoke(false, $"node {_identity.NodeId:x16} enters cluster {cluster:x16}");
            }

            _identity.Note(_identity.IsJoining, isMember || _identity.IsMember);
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
        Add(AddressOf(_driver!.View.Leader));
        Add(_options.Join == RaftOptions.WaitToBeAdded ? null : _options.Join);
        foreach (var (_, address) in _driver.Membership.Addresses)
        {
            Add(address);
        }

        return candidates.Count == 0 ? null : candidates[_asked++ % candidates.Count];

        void Add(string? address)
        {
            if (address is not null && address != _options.Address && !candidates.Contains(address))
            {
                candidates.Add(address);
            }
        }
    }

    /// <summary>A leader asks this node to be a member of its cluster, or to become a voter of it. A node that has been a member
    /// answers <see cref="AskReply.Removed"/>: the leader knows whether it still is one, and if not, it does not come back under
    /// its id, for its vote and its acks of then must not count twice. Any thread.</summary>
    internal Answer OnInvitation(ClusterAsk ask)
    {
        lock (_identityGate)
        {
            NoteMembership();
            var identity = _identity!;
            if (identity.IsRemoved)
            {
                return Answer.Refused(ComesBackEmpty);
            }

            if (identity.ClusterId != 0 && identity.ClusterId != ask.Node)
            {
                return Answer.Refused("the node is in another cluster");
            }

            if (((AskOptions)ask.Option).HasFlag(AskOptions.OfShard) && ShardRefusal is { } flags)
            {
                if (identity.IsJoining)
                {
                    Fail(new JoinRefusedException($"the cluster is a shard, and this node {flags}"));
                }

                return Answer.Refused($"the cluster is a shard, and the node {flags}");
            }

            var toVote = ((AskOptions)ask.Option).HasFlag(AskOptions.ToVote);
            if (identity.IsMember)
            {
                identity.Note(
                    isJoining: identity.IsJoining || (toVote && !_driver!.Membership.IsVoter(identity.NodeId)), isMember: true);
                return new Answer(AskReply.Removed, ComesBackEmpty);
            }

            identity.Note(isJoining: toVote, isMember: false);
            EnterCluster(ask.Node);
            _hint = ask.First;
            return Answer.Done("");
        }
    }

    /// <summary>Leader: asked again and again by a node that is not where it wants to be; does the next step that is missing.</summary>
    private async Task<Answer> JoinAsync(ClusterAsk ask)
    {
        var options = (AskOptions)ask.Option;
        var members = _driver!.Membership;
        if (ask.Level < members.Level)
        {
            return Answer.Refused(new LevelTooLowException(members.Level, ask.Level).Message);
        }

        if (!members.Contains(ask.Node) && options.HasFlag(AskOptions.WasMember))
        {
            // A leader that was deposed may not know yet who is a member now; and the node takes it as said for good.
            return await IsMemberAsync(ask.Node) is false
                ? new Answer(AskReply.Removed, "")
                : new Answer(AskReply.Pending, "");
        }

        if (members.Addresses.TryGetValue(ask.Node, out var known) && known == ask.First)
        {
            if (!members.IsVoter(ask.Node) && options.HasFlag(AskOptions.ToVote))
            {
                _ = await OnRaftAsync(_ => PromoteWhenReady(ask.Node));
            }

            return Answer.Done("");
        }

        if (Find(ask.First) is not 0 and var other && other != ask.Node)
        {
            return Answer.Refused(
                $"{ask.First} is the address of the member {other:x16}; remove that one first (RAFT SERVER REMOVE {other:x16})");
        }

        if (!await OnRaftAsync(core => core.MayChange))
        {
            return new Answer(AskReply.Pending, "");
        }

        // A member that has moved is believed: it asks, and its vote is where it was. A node that comes must be where it says.
        if (!members.Contains(ask.Node) && await WhyNotReachedAsync(ask) is { } reason)
        {
            return new Answer(AskReply.Pending, reason);
        }

        var kind = members.IsVoter(ask.Node) ? MembershipChangeKind.AddVoter : MembershipChangeKind.AddLearner;
        var done = new TaskCompletionSource<AdminOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        _mailbox.Post(() => _driver.Change(
            new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(kind, ask.Node, ask.First, ask.Level)]), done));
        return (await done.Task.WaitAsync(_end)).Ok ? Answer.Done("") : new Answer(AskReply.Pending, "");
    }

    /// <summary>Whether a node is a member now; null: not known. An applied configuration is in force a moment
    /// later.</summary>
    private async Task<bool?> IsMemberAsync(ulong node)
    {
        var barrier = await ReadBarrierAsync(ReadLevel.Linearizable);
        return barrier.Ok
            ? await WhenAsync(core => core.Applied >= barrier.AppliedIndex ? core.Membership : null, InviteTimeout) is { } members
                ? members.Contains(node)
                : null
            : null;
    }

    private async Task<string?> WhyNotReachedAsync(ClusterAsk ask)
    {
        // Nobody else: who waits to be added elsewhere would take the invitation for its own.
        var toVote = ((AskOptions)ask.Option).HasFlag(AskOptions.ToVote);
        var (answer, _, _) = await InviteAsync(ask.First, toVote, expected: ask.Node);
        return answer.Reply == AskReply.Done ? null : answer.Text + " (is its --advertise right?)";
    }

    /// <summary>Before this node stops: a leader of others hands over, as far as a few seconds allow.</summary>
    public async ValueTask HandOverAsync()
    {
        if (_driver is not { IsAlone: false, View.Role: RaftRole.Leader } driver || _stopping
            || !await OnRaftAsync(_ => driver.TransferTo(null)))
        {
            return;
        }

        // Given up by the core when nobody takes over: the others are gone already.
        _ = await WhenAsync(static core => core.Role != CoreRole.Leader || core.TransferTarget == 0 ? "" : null, LeaveTimeout);
    }

    /// <summary>Lets proposals finish, for a few seconds at most.</summary>
    private async Task FinishAsync()
    {
        var until = Now() + (long)LeaveTimeout.TotalNanoseconds;
        while ((_pending.Count > 0 || _mailbox.ProposalCount > 0 || _driver is { AheadCount: > 0 }) && _driver is { View.Leader: not 0 }
            && Volatile.Read(ref _failed) == 0 && Now() < until)
        {
            await Task.Delay(2);
        }
    }

    private sealed class Sink(RaftEngine engine) : MailboxSink(engine._mailbox), IPeerSink
    {
        public void OnDelivered() => engine.OnDelivered();

        public override void OnConnected(ulong peer, string address, int level)
        {
            base.OnConnected(peer, address, level);
            engine.NotesReader?.OnConnected(peer);
        }

        public override void OnUnreachable(ulong peer)
        {
            base.OnUnreachable(peer);
            engine.NotesReader?.OnUnreachable(peer);
        }

        public void OnNote(ulong from, NoteTag tag, ReadOnlySpan<byte> note)
        {
            switch (tag.Kind)
            {
                case NoteKind.Question:
                    HostQuestions.Answer(engine._links!, engine._machine!, from, tag.Number, note.ToArray());
                    break;
                case NoteKind.Answer:
                    engine._questions.OnAnswer(tag.Number, note);
                    break;
                case NoteKind.Memory:
                    engine._mailbox.Post(new Event { Kind = EventKind.Memory, Peer = from, Index = tag.Number });
                    break;
                default:
                    engine.NotesReader?.OnNote(from, note);
                    break;
            }
        }

        public async ValueTask<ControlReply> OnControlAsync(ControlRequest request, CancellationToken cancellation)
        {
            var answer = await engine.OnControlAsync(request);
            return new ControlReply((byte)answer.Reply, Encoding.UTF8.GetBytes(answer.Text));
        }

        public ISnapshotReceiver? OnSnapshotOffer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal) =>
            engine._transfers!.Offer(from, offer, out refusal);
    }

    private async Task<Answer> OnControlAsync(ControlRequest request)
    {
        if (!ClusterAsk.TryRead(request, out var ask))
        {
            return Answer.Refused("this program does not know what was asked");
        }

        if (ask.Kind == AskKind.Invite)
        {
            return OnInvitation(ask);
        }

        return request.IsMember || ask.Kind == AskKind.Join
            ? await AnswerAsync(ask)
            : Answer.Refused("only members may ask this");
    }
}
