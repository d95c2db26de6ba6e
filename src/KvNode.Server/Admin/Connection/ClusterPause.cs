using System.Diagnostics;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The pause of the writes at all members. An operator stops writes for a cutover, and a pause of the leader alone would let them go on through
/// the followers.</summary>
/// <remarks>
/// <para>The pause is in no log, so it works on a full disk, and no backup or replay brings it back. Members exchange their <see cref="PauseState"/>
/// instead, and both keep the one with the higher stamp. A paused member repeats that each second, so a member that has missed a PAUSE or an UNPAUSE
/// catches up. A node that starts takes no write until it has asked. Any thread.</para>
/// </remarks>
/// <param name="beginDrain">Called once writes are held. Its result tells whether this node's earlier writes are over, to one thread at a time.</param>
/// <param name="leaderWait">So long a member may take to finish these writes.</param>
internal sealed class ClusterPause(IConsensusEngine engine, ClientPause pause, Func<Func<bool>> beginDrain, TimeSpan leaderWait)
{
    // The low bits of a stamp are random, so that two members never give the same one.
    private const int RandomBits = 16;

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _known = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ulong _stamp;
    private Func<bool>? _isDrained;
    private long _nextLearningMs;

    /// <summary>Since its start, this node has heard whether the cluster is paused: from a member that knows, or as the leader from all that answer.</summary>
    public bool IsKnown => _known.Task.IsCompleted;

    /// <summary>Pauses all members, or ends their pause. A pause under way is not made shorter.</summary>
    /// <param name="milliseconds">Null: the pause ends.</param>
    /// <returns>A sentence for each member that has not confirmed it.</returns>
    public async Task<string[]> OrderAsync(long? milliseconds)
    {
        var mustReachAll = milliseconds is not null || await MayBePausedAsync();
        for (var attempt = 0; attempt < Limits.PauseAttemptsMax; attempt++)
        {
            var stamp = Issue(milliseconds);
            var status = engine.Status;
            var problems = await Task.WhenAll(status.Members.Select(member => ConfirmAsync(member, status.NodeId, stamp, isPause: milliseconds is not null)));
            if (Volatile.Read(ref _stamp) == stamp)
            {
                return mustReachAll ? [.. problems.OfType<string>()] : [];
            }
        }

        return ["other clients pause or unpause the cluster at the same time"];
    }

    /// <summary>Completes when the pause <see cref="IsKnown"/>, or when a write has waited long enough for a leader.</summary>
    public async Task WhenKnownAsync(CancellationToken gone)
    {
        var began = Stopwatch.GetTimestamp();
        while (!Learn() && Stopwatch.GetElapsedTime(began) < leaderWait + (engine.Status.LeaderId == 0 ? TimeSpan.Zero : Limits.PausePatienceMin))
        {
            _ = await Task.WhenAny(_known.Task, Task.Delay(Limits.PauseLearnMilliseconds, gone));
            gone.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        if (Learn() && pause.ClusterMs > 0)
        {
            _ = ExchangeWithOthersAsync(status);
        }
    }

    /// <summary>Answers <see cref="PauseState.Question"/>.</summary>
    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        Adopt(PauseState.Read(argument)!.Value);
        _ = Learn();
        return State(drains: true).ToAnswer();
    }

    /// <summary>Asks the other members, unless the pause is known or they were asked a moment ago.</summary>
    /// <returns><see cref="IsKnown"/>.</returns>
    public bool Learn()
    {
        var (nowMs, nextMs) = (Environment.TickCount64, Volatile.Read(ref _nextLearningMs));
        if (!IsKnown && nowMs >= nextMs && Interlocked.CompareExchange(ref _nextLearningMs, nowMs + Limits.PauseLearnMilliseconds, nextMs) == nextMs)
        {
            _ = LearnAsync(engine.Status);
        }

        return IsKnown;
    }

    /// <summary>After a start of all members nobody knows, so the leader decides that there is no pause.</summary>
    private async Task LearnAsync(NodeStatus status)
    {
        Task exchange = ExchangeWithOthersAsync(status);
        await exchange.WaitAsync(Limits.PauseLearnPatience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (status.Role == RaftRole.Leader || (status.Members is [var only] && only.Id == status.NodeId))
        {
            _ = _known.TrySetResult();
        }
    }

    /// <summary>False: a majority knows of no pause. An UNPAUSE that is meant for this node's own pause then does not fail for a member that is down.</summary>
    private async Task<bool> MayBePausedAsync()
    {
        if (pause.ClusterMs > 0)
        {
            return true;
        }

        var status = engine.Status;
        var answers = await ExchangeWithOthersAsync(status);
        return pause.ClusterMs > 0 || 2 * (1 + answers.Count(static answer => answer is not null)) <= status.Members.Count;
    }

    private ulong Issue(long? milliseconds)
    {
        using var locked = _lock.EnterScope();
        var timeMs = Math.Max((ulong)engine.TimeMs, (_stamp >> RandomBits) + 1);
        Set((timeMs << RandomBits) | (uint)Random.Shared.Next(1 << RandomBits), milliseconds is { } wanted ? Math.Max(wanted, pause.ClusterMs) : 0);
        return _stamp;
    }

    private void Adopt(PauseState other)
    {
        using var locked = _lock.EnterScope();

        // A question that was delayed has begun the same pause late.
        if (other.Stamp > _stamp || (other.Stamp == _stamp && other.RestMs == 0))
        {
            Set(other.Stamp, other.RestMs);
        }
    }

    // Under the lock.
    private void Set(ulong stamp, long restMs)
    {
        Volatile.Write(ref _stamp, stamp);
        _isDrained = null;
        pause.FollowCluster(restMs);
    }

    /// <param name="drains">The receiver may want to know whether the writes are over.</param>
    private PauseState State(bool drains)
    {
        using var locked = _lock.EnterScope();
        var restMs = pause.ClusterMs;
        return new PauseState(_stamp, restMs, IsKnown, IsDrained: drains && (restMs == 0 || (_isDrained ??= beginDrain())()));
    }

    /// <returns>Null: the member has confirmed the order, or has a later one.</returns>
    private async Task<string?> ConfirmAsync(RaftMember member, ulong self, ulong stamp, bool isPause)
    {
        var began = Stopwatch.GetTimestamp();
        for (var backoff = new Backoff(minMs: 1, Limits.PauseLearnMilliseconds); ; await Task.Delay(backoff.Next()))
        {
            var answer = member.Id == self ? State(drains: true).ToAnswer() : await ExchangeAsync(member.Id);
            if (answer is null)
            {
                return $"member {member.Address} does not answer";
            }

            if (PauseState.Read(answer) is not { } state)
            {
                return isPause ? $"member {member.Address} is not ready" : null;
            }

            if (state.Stamp != stamp || state.IsDrained)
            {
                return null;
            }

            if (Stopwatch.GetElapsedTime(began) > leaderWait + Limits.PausePatienceMin)
            {
                return $"member {member.Address} still has writes in flight";
            }
        }
    }

    private Task<byte[]?[]> ExchangeWithOthersAsync(NodeStatus status) =>
        Task.WhenAll(status.Members.Select(static member => member.Id).Union([status.LeaderId]).Except([status.NodeId, 0UL]).Select(ExchangeAsync));

    private async Task<byte[]?> ExchangeAsync(ulong member)
    {
        var answer = await engine.AskHostAsync(member, State(drains: false).ToQuestion());
        var state = PauseState.Read(answer);
        if (state is { } other)
        {
            Adopt(other);
        }

        // A leader that repairs its store gives an empty answer. It never decides that there is no pause, so this node would refuse writes for good.
        if (state is { IsKnown: true } || (answer is [] && member == engine.Status.LeaderId))
        {
            _ = _known.TrySetResult();
        }

        return answer;
    }
}
