using System.Text;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

// The start of a node's way into its cluster, and the leader's answers to nodes on that way.
public sealed partial class RaftEngine
{
    private static readonly TimeSpan JoinPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    /// <summary>News of this node's membership, for the log; true: somebody should do something. Any thread.</summary>
    public event Action<bool, string>? Noted;

    /// <summary>The node can be of use only as a new, empty one. The host may stop it, and delete its state if it was removed or <see cref="IsUnused"/>. Any thread.</summary>
    public event Action? Stranded;

    /// <summary>The node has stored nothing but a cluster's first voters, and has given no vote.</summary>
    public bool IsUnused => !IsRemoved && _log is { Last.Index: <= 1, HardState.Term: <= 1 } && AppliedIndex <= 1;

    /// <summary>This node is a first voter of a cluster that a list has begun, until <see cref="EndFounding"/>. That lasts through restarts.</summary>
    public bool IsFounding => _identity?.IsBootstrapping == true;

    /// <summary>This start has found no files and no cluster to join, and has begun a cluster of one.</summary>
    public bool HasBootstrappedAlone { get; private set; }

    private bool IsRemoved => _joiner?.IsRemoved == true;

    /// <summary>The host has made the first writes of a new cluster, or has found them made.</summary>
    public void EndFounding() => _joiner!.EndBootstrap();

    /// <inheritdoc cref="Joiner.OnInvitation"/>
    internal AskAnswer OnInvitation(ClusterAsk ask)
    {
        try
        {
            return _joiner!.OnInvitation(ask);
        }
        catch (IOException e) when (Wal.DiskFullException.Explains(e))
        {
            return AskAnswer.Refused($"the node cannot store its membership: {e.Message}");
        }
    }

    private static void CheckNotRemoved(NodeIdentity? identity)
    {
        if (identity is { IsRemoved: true })
        {
            throw new NodeRemovedException(
                $"{Joiner.RemovedReason} ({identity.ClusterId:x16}) and takes no part in it any more. To come back, start it on a new "
                + "directory with --join, or add --rejoin; its data can still be had with 'kvnode recover'");
        }
    }

    /// <summary>A node that is in no cluster yet begins one, or notes that it is to join one.</summary>
    private void BeginCluster(WriteAheadLog log, NodeIdentity identity)
    {
        if (_options is { Join: null, JoinList.Count: 0 } && !identity.IsJoining)
        {
            EngineStart.Bootstrap(log, identity.NodeId, _options.Address, _options.ReportedLevel(inForce: 1));
            HasBootstrappedAlone = true;
        }
        else if (_options.Join is not (null or RaftOptions.WaitToBeAdded) || _options.JoinList.Count > 0)
        {
            identity.Note(isJoining: true, isMember: false);
        }
    }

    /// <summary>Leader: asked again and again by a node that is not where it wants to be; does the next step that is missing.</summary>
    private async Task<AskAnswer> JoinAsync(ClusterAsk ask)
    {
        await _options.WhenOpenToMembers().WaitAsync(_end);
        var options = (AskOptions)ask.Option;
        var members = _driver!.Membership;
        if (ask.Level < members.Level)
        {
            return AskAnswer.Refused(members.RefusalOfLevel(ask.Level));
        }

        if (!members.Contains(ask.Node) && options.HasFlag(AskOptions.WasMember))
        {
            // A leader that was deposed may not know yet who is a member now; and the node takes it as said for good.
            return await IsMemberAsync(ask.Node) is false
                ? new AskAnswer(AskReply.Removed, "")
                : new AskAnswer(AskReply.Pending, "");
        }

        if (members.Addresses.TryGetValue(ask.Node, out var known) && known == ask.First)
        {
            if (!members.IsVoter(ask.Node) && options.HasFlag(AskOptions.ToVote))
            {
                _ = await OnRaftAsync(_ => PromoteWhenReady(ask.Node));
            }

            return AskAnswer.Done("");
        }

        if (Find(ask.First) is not 0 and var other && other != ask.Node)
        {
            return members.Contains(ask.Node)
                ? AskAnswer.Refused($"{ask.First} is the address of the member {other:x16}; remove that one first (RAFT SERVER REMOVE {other:x16})")
                : await TakePlaceAsync(ask, other);
        }

        if (!members.Contains(ask.Node) && ask.FormerNode is not 0 and var former && members.Contains(former))
        {
            switch (await WhyNotRestOnAsync(former, "stay"))
            {
                case null:
                    // The files were a copy. Their member stays, and the node comes as a further one.
                    break;
                case { Reply: AskReply.AskLeader } elsewhere:
                    return elsewhere;
                default:
                    return await ReplaceByLearnerAsync(ask, former, "whose files it has set aside");
            }
        }

        if (!await OnRaftAsync(core => core.MayChange))
        {
            return new AskAnswer(AskReply.Pending, "");
        }

        // The configuration follows a member's seat, which only the witnesses move. A node that comes must be where it says.
        // A copy of a single node asks its original too, until it has elected itself.
        if (ask.Node == _identity!.NodeId ? ask.First != _options.Address : !_seats!.Witness.Admits(ask.Node, ask.First))
        {
            return new AskAnswer(AskReply.Pending, "");
        }

        if (!members.Contains(ask.Node) && await WhyNotReachedAsync(ask) is { } reason)
        {
            return new AskAnswer(AskReply.Pending, reason);
        }

        var kind = members.IsVoter(ask.Node) ? MembershipChangeKind.AddVoter : MembershipChangeKind.AddLearner;
        var done = new TaskCompletionSource<AdminOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        _mailbox.Post(() => _driver.Change(
            new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(kind, ask.Node, ask.First, ask.Level)]), done));
        return (await done.Task.WaitAsync(_end)).Ok ? AskAnswer.Done("") : new AskAnswer(AskReply.Pending, "");
    }

    /// <summary>A new node has a member's address, so that member has lost its disk.</summary>
    private async Task<AskAnswer> TakePlaceAsync(ClusterAsk ask, ulong member) => await WhyNotRestOnAsync(member, "stay") switch
    {
        null => AskAnswer.Refused($"{ask.First} is the address of the member {member:x16}, which still answers. Correct --advertise, or stop that one first"),
        { Reply: AskReply.AskLeader } elsewhere => elsewhere,
        _ => await ReplaceByLearnerAsync(ask, member, "which does not answer there"),
    };

    /// <summary>One change removes a member that does not answer, and adds the new node as a learner.</summary>
    /// <remarks>A voter that does not answer only raises the quorum. So the cluster loses nothing by its removal while the learner catches up.</remarks>
    private async Task<AskAnswer> ReplaceByLearnerAsync(ClusterAsk ask, ulong member, string cause)
    {
        if (await WhyNotReachedAsync(ask) is { } reason)
        {
            return new AskAnswer(AskReply.Pending, reason);
        }

        var answer = await ProposeAsync(
            new NodeChange(MembershipChangeKind.Remove, member, ""), new NodeChange(MembershipChangeKind.AddLearner, ask.Node, ask.First, ask.Level));
        if (answer.Reply != AskReply.Done)
        {
            return new AskAnswer(AskReply.Pending, answer.Text);
        }

        Noted?.Invoke(true, $"the new node {ask.Node:x16} at {ask.First} replaces the member {member:x16}, {cause}");
        return AskAnswer.Done("");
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
        // The lead must not come back while this node stops.
        const int StoppingTimeouts = 10_000;
        _core?.Post(static core => core.DeclineLead(StoppingTimeouts));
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

    private sealed class Sink(RaftEngine engine, CallerRules? callers) : MailboxSink(engine._mailbox), IPeerSink
    {
        public ICallerRules? CallerRules => callers;

        public bool IsSeated => engine._seats!.Book.IsSeated;

        public bool Admits(PeerIdentity peer) => engine._seats!.Witness.Admits(peer.NodeId, peer.Address);

        public void OnCallFromElsewhere(PeerIdentity caller) => engine._seats!.Witness.OnCallFromElsewhere(caller.Address);

        public void OnSeatInDoubt(string memberAddress) => engine._seats!.Keeper.OnDoubt(memberAddress);

        public byte[]? GreetingFor(ulong peer) => engine._seats!.History.GreetingFor(peer).Encode();

        public bool NeedsNewGreeting(in Message message) => HistoryCheck.NeedsGreeting(message);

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
                    engine._questions.Answer(engine._links!, engine._machine!, from, tag.Number, note.ToArray());
                    break;
                case NoteKind.Answer:
                    engine._questions.OnAnswer(tag.Number, note);
                    break;
                case NoteKind.Memory:
                    engine._mailbox.Post(new Event { Kind = EventKind.Memory, Peer = from, Index = tag.Number });
                    break;
                case NoteKind.Greeting when Greeting.Decode(note) is { } greeting:
                    engine._mailbox.Post(new Event { Kind = EventKind.Greeting, Peer = from, State = greeting });
                    break;
                default:
                    engine.NotesReader?.OnNote(from, note);
                    break;
            }
        }

        public async ValueTask<ControlReply> OnControlAsync(ControlRequest request, CancellationToken cancellation)
        {
            if (request.Kind == (byte)AskKind.Survey)
            {
                return new ControlReply((byte)AskReply.Done, engine._joiner!.Status().Encode());
            }

            if (request.Kind == (byte)AskKind.Claim)
            {
                return await engine._seats!.Witness.AnswerAsync(request);
            }

            var answer = await engine.OnControlAsync(request);
            return new ControlReply((byte)answer.Reply, Encoding.UTF8.GetBytes(answer.Text));
        }

        public ISnapshotReceiver? OnSnapshotOffer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal) =>
            engine._transfers!.Offer(from, offer, out refusal);
    }

    private async Task<AskAnswer> OnControlAsync(ControlRequest request)
    {
        if (!ClusterAsk.TryRead(request, out var ask))
        {
            return AskAnswer.Refused("this program does not know what was asked");
        }

        if (ask.Kind == AskKind.Invite)
        {
            return OnInvitation(ask);
        }

        if (ask.Kind == AskKind.Join && request.IsMember && !_seats!.Witness.Admits(ask.Node, ask.First))
        {
            _seats.Witness.OnCallFromElsewhere(ask.First);
        }

        return request.IsMember || ask.Kind == AskKind.Join
            ? await AnswerAsync(ask)
            : AskAnswer.Refused("only members may ask this");
    }
}
