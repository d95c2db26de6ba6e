using KvNode.Native;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

// The engine's status, and requests of the operator that concern this node alone.
public sealed partial class RaftEngine
{
    // CatchUpAsync waits for two seconds at most: client libraries give a new connection about five.
    private const int CatchUpPollsMax = 40;
    private static readonly TimeSpan CatchUpPoll = TimeSpan.FromMilliseconds(50);

    // CatchUpAsync has given up on it. Barriers complete in order, so later callers would wait in vain too.
    private volatile Task? _overdueBarrier;

    public EngineMetrics Metrics
    {
        get
        {
            var log = _log?.Metrics ?? default;
            return new EngineMetrics(
                log.Entries,
                Interlocked.Read(ref _proposals),
                log.Syncs,
                log.SyncMicroseconds,
                log.SyncMicrosecondsMax,
                log.BytesWritten)
            {
                Pairs = _driver?.View.Pairs ?? default,
                CopiesSeen = _seats?.Witness.CopiesSeen ?? 0,
            };
        }
    }

    /// <summary>Why a write was refused since the last call, also if smaller writes succeed; null: none was.</summary>
    public string? TakeLastRefusal() => _persist?.TakeLastRefusal();

    /// <summary>The path of the identity or of a segment in use that somebody has deleted, moved or replaced; null: there is none.
    /// Any thread, after the start.</summary>
    public string? FindLostFile() => _log?.FindLostSegment() ?? _identity?.FindLostFile();

    public NodeStatus Status
    {
        get
        {
            var over = Volatile.Read(ref _disposed) + Volatile.Read(ref _failed) > 0;
            var view = _driver?.View ?? new DriverView();
            var role = over ? RaftRole.Shutdown : view.Role;
            return new NodeStatus
            {
                NodeId = _identity?.NodeId ?? 0,
                ClusterId = _identity?.ClusterId ?? 0,
                Level = _driver?.Membership.Level ?? 1,
                ProgramLevel = _options.Level,
                LevelHold = _options.LevelHold,
                IsBelowLevelMin = ClusterLevel < _options.LevelMin,
                Role = role,
                Term = view.Term,
                LeaderAddress = over ? null : AddressOf(view.Leader),
                LeaderId = over ? 0 : view.Leader,
                LastContact = view.LastContact == long.MinValue ? null
                    : role == RaftRole.Leader ? TimeSpan.Zero
                    : TimeSpan.FromMicroseconds(Math.Max(0, Now() - view.LastContact) / 1000),
                IsRemoved = IsRemoved,
                Waiting = _seats?.Keeper.Waiting ?? _joiner?.Waiting ?? _driver?.WaitForLevel,
                CommitIndex = view.Commit,
                AppliedIndex = _apply?.AppliedIndex ?? 0,
                DurableIndex = _log?.DurableIndex ?? 0,
                LastLog = view.LastLog,
                FirstLogIndex = _log?.FirstIndex ?? 1,
                LastSnapshot = _snapshots.Latest,
                Members = Members(view, role),
                VoterSets = _driver?.Membership is { Voters.Count: > 0 } known ? known.IsJoint ? [known.Voters, known.Outgoing] : [known.Voters] : [],
                Transfers = _transfers?.Progress ?? [],
                Links = _links?.Links,
                LogBytes = _log?.Bytes ?? 0,
                WriteRefusal = _persist?.Refusal ?? _machine?.WriteRefusal,
                LogRefusal = _persist?.Refusal,
                CommitStall = _driver?.Commits.Stall,
                IsLeftBehind = (_persist?.Refusal is not null && view.Commit > _apply?.AppliedIndex) || _transfers?.HasNoRoom == true,
                IsLoading = _driver?.CatchUp.IsLoading(Now()) == true,
                IsLagging = role == RaftRole.Follower && IsLagging,
            };
        }
    }

    /// <inheritdoc/>
    public long TimeMs => Math.Max(_apply?.ClockMs ?? 0, _driver is { View: var view } ? view.ClockOffsetMs + (Now() / 1_000_000) : 0);

    /// <summary>The newest steps of the clock that this node has applied. Any thread.</summary>
    public ClockSteps ClockSteps => _apply?.Steps ?? ClockSteps.None;

    /// <inheritdoc/>
    public TimeSpan SinceAway => _driver is { IsAlone: false } driver ? driver.SinceAway(Now()) : TimeSpan.MaxValue;

    /// <inheritdoc/>
    public string? WriteRefusal => (_driver is { IsAlone: true } ? _persist?.Refusal : null)
        ?? (_driver is { View.Role: RaftRole.Leader } ? _machine?.WriteRefusal : null);

    /// <inheritdoc/>
    public bool CanMoveClock => _driver is { View: var view, Commits.Stall: null }
        && (view.Role == RaftRole.Leader
            ? WriteRefusal is null
            : view.Leader != 0 && _persist?.Refusal is null && _options.Follower == FollowerMode.Forward);

    /// <inheritdoc/>
    public bool IsCommitLate => _pending.IsCommitLate;

    /// <inheritdoc/>
    public int ClusterLevel => _driver?.Membership.Level ?? 1;

    /// <inheritdoc/>
    public WriteMemory WriteMemory => _driver?.WriteMemory ?? default;

    /// <inheritdoc/>
    public bool CanReadLocally(ReadLevel level)
    {
        if (level == ReadLevel.Local)
        {
            // A stale answer is allowed. That of a node which has not got its cluster's data yet is not.
            return !_isNewcomer || _driver is { CatchUp.IsDone: true };
        }

        if (_driver is not { View: var view })
        {
            return false;
        }

        // In this order: what was committed when the clock still lay within the lease must be applied.
        return view.ServesAlone
            || (level == ReadLevel.LeaderLease && view.Commit <= AppliedIndex && Now() < view.LeaseEnd && view.Commit <= AppliedIndex);
    }

    private bool IsLagging => _driver is { CatchUp.IsDone: false } or { Lag.IsLagging: true } || _overdueBarrier is { IsCompleted: false };

    internal ulong AppliedIndex => _apply?.AppliedIndex ?? 0;

    /// <inheritdoc/>
    public ValueTask<ReadBarrier> ReadBarrierAsync(ReadLevel level)
    {
        if (CanReadLocally(level))
        {
            return ValueTask.FromResult(new ReadBarrier(new ProposalOutcome(ProposalStatus.Committed), _apply?.AppliedIndex ?? 0));
        }

        return new ValueTask<ReadBarrier>(new BarrierProposal { NeedsQuorum = level == ReadLevel.Linearizable }.ProposeAsync(this));
    }

    /// <inheritdoc/>
    public void BeginBarrier(Action<ProposalOutcome> ended) => Propose(new BarrierProposal { NeedsQuorum = true, Ended = ended });

    /// <inheritdoc/>
    public bool IsLastLeader => _driver is { View.IsLastLeader: true };

    /// <inheritdoc/>
    bool IConsensusEngine.IsAlone => _driver is { View.ServesAlone: true };

    /// <inheritdoc/>
    public bool Redirects => _options.Follower != FollowerMode.Forward && _driver is not { View.Role: RaftRole.Leader };

    /// <inheritdoc/>
    public Task CatchUpAsync(ReadLevel level) => TryCatchUpAsync(level);

    /// <inheritdoc/>
    public async Task<bool> TryCatchUpAsync(ReadLevel level)
    {
        if (CanReadLocally(level))
        {
            return true;
        }

        if (!CanCatchUp)
        {
            return false;
        }

        var outcome = new BarrierProposal { IsOptional = true, NeedsQuorum = level == ReadLevel.Linearizable }.ProposeAsync(this);
        Task caughtUp = outcome;
        for (var polls = 0; polls < CatchUpPollsMax && !caughtUp.IsCompleted && CanCatchUp; polls++)
        {
            await caughtUp.WaitAsync(CatchUpPoll).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
        }

        if (!caughtUp.IsCompleted)
        {
            _overdueBarrier = caughtUp;
            return false;
        }

        return (await outcome).Ok;
    }

    private bool CanCatchUp => _driver is { View.Leader: not 0 } driver && !driver.CatchUp.IsLoading(Now())
        && _overdueBarrier is not { IsCompleted: false };

    /// <summary>Begins to send the state to a member whose machine <see cref="IReplicatedStateMachine.IsStandIn"/>. A follower can do that too. Any thread.</summary>
    public void SendRepair(ulong member) => _transfers?.Send(member, SnapshotOffer.RepairTerm);

    /// <summary>After the start.</summary>
    public CommittedLog OpenLog() => new(_log!, _apply!, _machine!, _oldLog!);

    /// <summary>The members' addresses, sorted, as the engine's part of a state has them: those in force at its entry.</summary>
    /// <exception cref="FormatException">Not what the engine gave to <see cref="IReplicatedStateMachine.Apply"/>.</exception>
    public static IReadOnlyList<string> MembersIn(ReadOnlyMemory<byte> engineState) =>
        [.. EngineState.Decode(engineState.Span).Membership.Addresses.Values.Order(StringComparer.Ordinal)];

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> SnapshotNowAsync() => RunAdminAsync(machine =>
    {
        using var reader = machine.OpenBackup();
        return _snapshots.Save(reader, _end);
    });

    /// <inheritdoc/>
    public ValueTask<AdminOutcome> ShrinkLogAsync() => RunAdminAsync(machine =>
    {
        machine.Checkpoint();
        return $"{OnRaftAsync(_ => _driver!.RetireAll()).GetAwaiter().GetResult()} log segments given up, the log begins at {_log!.FirstIndex}";
    });

    /// <summary>Gives back the disk that an idle log does not need: spare segments, and those with no entry after the index. Between start and stop.</summary>
    public async Task ReleaseLogAsync(ulong indexMax)
    {
        try
        {
            await NodeWork.BlockAsync(_persist!.ShrinkSegments);
            _ = await OnRaftAsync(_ => _driver!.RetireAll(indexMax));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Fail(e);
        }
    }

    private List<RaftMember> Members(DriverView view, RaftRole own)
    {
        var members = new List<RaftMember>();
        if (_driver is not { } driver)
        {
            return members;
        }

        // Below high durability the others acknowledge an entry before its sync, so this node counts its own log in the same way.
        var ownMatch = _options.Durability == Durability.High ? _log?.DurableIndex : _log?.WrittenIndex;
        var membership = driver.Membership;
        foreach (var id in membership.Addresses.Keys)
        {
            var isSelf = id == _identity!.NodeId;
            RaftRole? role = isSelf ? own
                : !_links!.IsConnected(id) ? null
                : id == view.Leader ? RaftRole.Leader
                : RaftRole.Follower;
            var peer = view.FindPeer(id);
            members.Add(new RaftMember(id, _seats!.Book.AddressOf(id, membership)!, membership.IsVoter(id), role, isSelf ? ownMatch : peer?.Match, membership.Levels[id])
            {
                ShouldNotLead = peer is { ShouldNotLead: true },
                SilentSeconds = (long)(driver.TickTime.TotalSeconds * (peer?.SilentTicks ?? 0)),
            });
        }

        return members;
    }

    private async ValueTask<AdminOutcome> RunAdminAsync(Func<IReplicatedStateMachine, string> action)
    {
        if (_driver is null || _stopping)
        {
            return new AdminOutcome(false, "the node is not running");
        }

        if (!await _admin.WaitAsync(TimeSpan.Zero))
        {
            return new AdminOutcome(false, "another snapshot or log change is being made");
        }

        try
        {
            // A snapshot may take minutes, and the pool has few threads.
            return new AdminOutcome(true, await Task.Factory.StartNew(() => action(_machine!), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        }
        catch (SyncFailedException e)
        {
            // Written data may be lost after a failed sync, here as anywhere.
            Fail(e);
            throw;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            return new AdminOutcome(false, e is OperationCanceledException ? "the node is shutting down" : e.Message);
        }
        finally
        {
            _ = _admin.Release();
        }
    }
}
