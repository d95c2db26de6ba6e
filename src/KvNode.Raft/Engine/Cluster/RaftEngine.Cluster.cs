using System.Globalization;
using System.Text;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

// Changes of the cluster that people and nodes ask for. The leader makes them at once, any other node asks the leader.
// All refusals for people are worded here.
public sealed partial class RaftEngine
{
    private const string UnknownMember = "peer is unknown: RAFT SERVER LIST shows the members";

    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan InviteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AnswerTimeoutMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LookAgain = TimeSpan.FromMilliseconds(10);

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change) =>
        AskLeaderAsync(new ClusterAsk(AskKind.Change, (byte)change.Kind, change.NodeId, change.Address));

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address) =>
        AskLeaderAsync(new ClusterAsk(AskKind.Replace, 0, 0, member, address));

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> TransferLeadershipAsync(string? target) =>
        AskLeaderAsync(new ClusterAsk(AskKind.Transfer, 0, 0, target ?? ""));

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> HandOverToAsync(string target) =>
        AskLeaderAsync(new ClusterAsk(AskKind.Transfer, (byte)AskOptions.Automatic, 0, target));

    /// <inheritdoc/>
    public ValueTask<byte[]?> AskHostAsync(ulong member, ReadOnlyMemory<byte> question) =>
        _stopping ? new ValueTask<byte[]?>((byte[]?)null) : _questions.AskAsync(_links!, member, question);

    private async ValueTask<AdminOutcome> AskLeaderAsync(ClusterAsk ask)
    {
        if (_driver is null || _links is null || _stopping)
        {
            return new AdminOutcome(false, "the node is not running");
        }

        if (IsRemoved)
        {
            return new AdminOutcome(false, Joiner.RemovedReason);
        }

        // As long as a write would wait for one.
        var until = Now() + (long)_options.LeaderWait.TotalNanoseconds;
        while (true)
        {
            _ = await WhenAsync(static core => core.Leader != 0 ? "" : null, TimeSpan.FromTicks((until - Now()) / 100));
            var (answer, isFinal) = await AskOnceAsync(ask);
            if (isFinal || Now() > until)
            {
                return answer.ToOutcome();
            }

            await Task.Delay(JoinPause, _end);
        }
    }

    /// <summary>Not final: certainly nothing was done, because whoever led does not, or cannot be reached.</summary>
    private async Task<(AskAnswer Answer, bool IsFinal)> AskOnceAsync(ClusterAsk ask)
    {
        var answer = await AnswerAsync(ask);
        if (answer is not { Reply: AskReply.AskLeader, Text: { Length: > 0 } leader })
        {
            return (answer, answer.Reply != AskReply.AskLeader);
        }

        try
        {
            var reply = await _links!.AskAsync(leader, ask.ToRequest(_identity!.NodeId, isMember: true) with { Timeout = AskTimeout }, CancellationToken.None);
            answer = new AskAnswer((AskReply)reply.Status, Encoding.UTF8.GetString(reply.Body.Span));
            return (answer, answer.Reply != AskReply.AskLeader);
        }
        catch (TransportException e) when (!e.MayHaveArrived)
        {
            return (AskAnswer.Refused($"the leader at {leader} cannot be reached: {e.Message}"), false);
        }
        catch (Exception e) when (e is TransportException or OperationCanceledException)
        {
            return (AskAnswer.Refused($"the leader at {leader} did not answer, the change may have been made: {e.Message}"), true);
        }
    }

    /// <summary>As the leader, or with its address. Any thread.</summary>
    internal async Task<AskAnswer> AnswerAsync(ClusterAsk ask)
    {
        if (await OnRaftAsync(core => core.Role == CoreRole.Leader ? null : AddressOf(core.Leader) ?? "") is { } elsewhere)
        {
            return new AskAnswer(AskReply.AskLeader, elsewhere);
        }

        return ask.Kind switch
        {
            AskKind.Join => await JoinAsync(ask),
            AskKind.Change => await ChangeAsync((MembershipChangeKind)ask.Option, ask.Node, ask.First),
            AskKind.Replace => await ReplaceAsync(ask.First, ask.Second),
            AskKind.Transfer => await TransferAsync(ask.First, isChosen: ask.Option != (byte)AskOptions.Automatic),
            _ => AskAnswer.Refused("this program does not know what was asked"),
        };
    }

    /// <summary>Asks the core something, on its thread.</summary>
    private Task<T> OnRaftAsync<T>(Func<RaftCore, T> question) => _core!.AskAsync(question, _end);

    /// <summary>Asks again and again, until there is an answer or time is up; then null.</summary>
    private async Task<T?> WhenAsync<T>(Func<RaftCore, T?> question, TimeSpan patience)
        where T : class
    {
        using var time = new CancellationTokenSource(patience > TimeSpan.Zero ? patience : TimeSpan.Zero, RunningTime.Shared);
        while (true)
        {
            if (await OnRaftAsync(question) is { } answer)
            {
                return answer;
            }

            if (time.IsCancellationRequested)
            {
                return null;
            }

            await Task.Delay(LookAgain, _end);
        }
    }

    private async Task<AskAnswer> ChangeAsync(MembershipChangeKind kind, ulong node, string address)
    {
        if (kind is MembershipChangeKind.AddLearner or MembershipChangeKind.AddVoter && node == 0)
        {
            return await AddAsync(address, kind == MembershipChangeKind.AddVoter);
        }

        var member = node != 0 ? node : Find(address);
        if (!_driver!.Membership.Contains(member))
        {
            return AskAnswer.Refused(UnknownMember);
        }

        return kind switch
        {
            MembershipChangeKind.Promote => await PromoteAsync(member),
            MembershipChangeKind.Demote or MembershipChangeKind.Remove => await ProposeAsync(new NodeChange(kind, member, "")),
            _ => AskAnswer.Refused("a member cannot be added"),
        };
    }

    /// <summary>The member that a person means by an id (16 hexadecimal digits) or an address; 0 for none.</summary>
    private ulong Find(string member)
    {
        foreach (var (id, address) in _driver!.Membership.Addresses)
        {
            if (address == member)
            {
                return id;
            }
        }

        return ulong.TryParse(member, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var named)
            && _driver.Membership.Contains(named) ? named : 0;
    }

    private async Task<AskAnswer> AddAsync(string address, bool toVote)
    {
        if (Find(address) != 0)
        {
            return AskAnswer.Refused("peer already known");
        }

        var (answer, node, level) = await InviteAsync(address, toVote);
        if (answer.Reply != AskReply.Done)
        {
            return answer;
        }

        if (_driver!.Membership.Contains(node))
        {
            return AskAnswer.Refused($"the node at {address} is a member already, {node:x16}");
        }

        answer = await ProposeAsync(new NodeChange(MembershipChangeKind.AddLearner, node, address, level));
        // The node asks too, and may have been the first.
        if (answer.Reply != AskReply.Done && !_driver.Membership.Contains(node))
        {
            return answer;
        }

        if (toVote)
        {
            _ = await OnRaftAsync(_ => PromoteWhenReady(node));
        }

        return AskAnswer.Done($"{node:x16}");
    }

    /// <summary>Asks an empty node to belong to this cluster, and who it is. One that cannot be reached is never added, so
    /// it can cost no majority.</summary>
    /// <param name="expected">Only this node is asked; 0: whoever is there.</param>
    private async Task<(AskAnswer Answer, ulong Node, int Level)> InviteAsync(string address, bool toVote, ulong expected = 0)
    {
        var option = (toVote ? AskOptions.ToVote : AskOptions.None) | (_options.Condition?.IsInForce() == true ? AskOptions.OnCondition : AskOptions.None);
        var invitation = new ClusterAsk(AskKind.Invite, (byte)option, _identity!.ClusterId, _options.Address);
        try
        {
            var reply = await _links!.AskAsync(
                address, invitation.ToRequest(_identity.NodeId, isMember: true) with { Timeout = InviteTimeout }, _end, expected);
            var answer = new AskAnswer((AskReply)reply.Status, Encoding.UTF8.GetString(reply.Body.Span));
            if (answer.Reply != AskReply.Removed)
            {
                return (answer, reply.From, reply.Level);
            }

            // It has been a member, and cannot know whether it still is one. This leader may not have applied yet that it is.
            return (await IsMemberAsync(reply.From) switch
            {
                true => AskAnswer.Done(""),
                false => AskAnswer.Refused(answer.Text),
                null => AskAnswer.Refused("this leader does not know whether the node is a member"),
            }, reply.From, reply.Level);
        }
        catch (TransportException e) when (e.InnerException is PeerRefusedException { Refusal: PeerRefusal.Cluster })
        {
            return (AskAnswer.Refused(
                $"the node at {address} is in a cluster of its own; start it on a new directory with --join wait"), 0, 0);
        }
        catch (TransportException e)
        {
            return (AskAnswer.Refused($"no node can be added from {address}: {e.Message}"), 0, 0);
        }
        catch (OperationCanceledException)
        {
            _end.ThrowIfCancellationRequested();
            return (AskAnswer.Refused(
                $"no node can be added from {address}: nothing answered within {InviteTimeout.TotalSeconds:0} seconds; is it a kvnode?"), 0, 0);
        }
    }

    private bool PromoteWhenReady(ulong node)
    {
        _driver!.PromoteWhenReady(node);
        return true;
    }

    private async Task<AskAnswer> PromoteAsync(ulong node)
    {
        if (_driver!.Membership.IsVoter(node))
        {
            return AskAnswer.Done("it is a voter");
        }

        if (await WhyNotRestOnAsync(node, "be made a voter") is { } silent)
        {
            return silent;
        }

        // It asks from now on itself, for this leader may not last as long as the catching up.
        _ = await InviteAsync(AddressOf(node) ?? "", toVote: true);
        var promoted = await WhenAsync(
            core => core.Membership.IsVoter(node) || !PromoteWhenReady(node) ? "" : null, CatchUpTimeout);
        return promoted is not null
            ? AskAnswer.Done("it is a voter")
            : AskAnswer.Refused("the node is still catching up; it becomes a voter when it has caught up");
    }

    /// <summary>Null: the member answers when it is asked now, and this node leads. An answer of a moment ago proves
    /// nothing: the member may have died since.</summary>
    private async Task<AskAnswer?> WhyNotRestOnAsync(ulong node, string role)
    {
        var question = await OnRaftAsync(core => core.AskPeers());
        var answered = await WhenAsync(
            core => core.Role != CoreRole.Leader || RollCall.HasAnswered(core, node, question) ? "" : null, AnswerTimeout);
        // Not leading any more: nothing was done, and another leader is asked.
        return answered is null ? AskAnswer.Refused($"the node does not answer: it cannot {role}")
            : await OnRaftAsync(static core => core.Role) != CoreRole.Leader ? new AskAnswer(AskReply.AskLeader, "")
            : null;
    }

    /// <summary>A slow way, or a slow disk before the answer, is no death.</summary>
    private TimeSpan AnswerTimeout => _options.ElectionTimeout > AnswerTimeoutMin ? _options.ElectionTimeout : AnswerTimeoutMin;

    private async Task<AskAnswer> ReplaceAsync(string member, string address)
    {
        var leaving = Find(member);
        if (leaving == 0)
        {
            return AskAnswer.Refused(UnknownMember);
        }

        var coming = Find(address);
        if (coming == leaving)
        {
            return AskAnswer.Refused("a member cannot take its own place");
        }

        if (coming == 0)
        {
            var (invited, node, level) = await InviteAsync(address, toVote: false);
            coming = node;
            if (invited.Reply == AskReply.Done && !_driver!.Membership.Contains(node))
            {
                invited = await ProposeAsync(new NodeChange(MembershipChangeKind.AddLearner, node, address, level));
            }

            if (invited.Reply != AskReply.Done)
            {
                return invited;
            }
        }

        if (_driver!.Membership.IsVoter(coming))
        {
            return AskAnswer.Refused($"the node at {address} is a voter already; to remove {member}, use RAFT SERVER REMOVE");
        }

        // Until then the old member keeps its place, and with it the cluster its strength.
        var caughtUp = await WhenAsync(
            core => core.Peers.Any(peer => peer.Id == coming && peer.State == PeerState.Replicate && peer.Match >= core.Commit)
                || core.NodeId == coming || core.Role != CoreRole.Leader ? "" : null,
            CatchUpTimeout);
        return caughtUp is null
            ? AskAnswer.Refused($"the node at {address} learns and has not caught up yet; ask again to go on")
            : await ProposeAsync(
                new NodeChange(MembershipChangeKind.Promote, coming, ""), new NodeChange(MembershipChangeKind.Remove, leaving, ""));
    }

    private async Task<AskAnswer> TransferAsync(string target, bool isChosen)
    {
        var node = target.Length == 0 ? 0 : Find(target);
        if (target.Length > 0 && !_driver!.Membership.IsVoter(node))
        {
            return AskAnswer.Refused(node == 0 ? UnknownMember : "the node has no vote: it cannot lead");
        }

        if (node == _identity!.NodeId)
        {
            if (isChosen)
            {
                _core!.Post(static core => core.KeepLead());
            }

            return AskAnswer.Done("it leads already");
        }

        if (node != 0 && await WhyNotRestOnAsync(node, "lead") is { } silent)
        {
            return silent;
        }

        var (hasBegun, term) = await OnRaftAsync(core => (_driver!.TransferTo(node == 0 ? null : node, isChosen), core.Term));
        if (!hasBegun)
        {
            return AskAnswer.Refused("there is no other voter that could lead");
        }

        var outcome = await WhenAsync(new BegunTransfer(term, node).OutcomeAt, AnswerTimeout * 3);
        return outcome is "" ? AskAnswer.Done("handed over") : AskAnswer.Refused(outcome ?? BegunTransfer.TooLate);
    }

    /// <summary>Carries a change through, unless the voters there would be then cannot be trusted to go on.</summary>
    private async Task<AskAnswer> ProposeAsync(params NodeChange[] parts)
    {
        var change = new ConfigurationChange(ChangeTransition.Auto, parts);
        // Another change, or a promotion, may be under way: that is over soon.
        var wasFree = await WhenAsync(static core => IsFree(core) ? "" : null, InviteTimeout) is not null;
        Func<RaftCore, string?> refusal = static _ => null;
        if (parts[0].Kind != MembershipChangeKind.AddLearner)
        {
            var question = await OnRaftAsync(core => core.AskPeers());
            _ = await WhenAsync(core => RefusalOfHost(core, parts) ?? (RollCall.Danger(core, change, question) is null ? "" : null), AnswerTimeout);
            refusal = core => RefusalOfHost(core, parts) ?? RollCall.Danger(core, change, question);
        }

        // The leader begins changes by itself, and other callers wait too. So one of these may have come first again.
        var done = new TaskCompletionSource<AdminOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!wasFree || await WhenAsync(core => IsFree(core) ? Decide(core) : null, InviteTimeout) is null)
        {
            _ = await OnRaftAsync(Decide);
        }

        var outcome = await done.Task.WaitAsync(_end);
        return new AskAnswer(outcome.Ok ? AskReply.Done : AskReply.Refused, outcome.Detail);

        static bool IsFree(RaftCore core) => core.MayChange || core.Role != CoreRole.Leader;

        // One turn decides and proposes, so that no other change comes between.
        string Decide(RaftCore core)
        {
            if (refusal(core) is { } reason)
            {
                done.SetResult(new AdminOutcome(false, reason));
            }
            else
            {
                _driver!.Change(change, done);
            }

            return "";
        }
    }

    /// <summary>The host may need a voter that would leave. A change of two parts is exempt, because it brings a successor.</summary>
    private string? RefusalOfHost(RaftCore core, NodeChange[] parts) =>
        parts is [{ Kind: MembershipChangeKind.Demote or MembershipChangeKind.Remove } only] && core.Membership.IsVoter(only.NodeId)
            ? _machine!.RefusalOfVoters(core.Membership.Voters.Count - 1)
            : null;
}
