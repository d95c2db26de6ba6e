namespace KvNode.Raft.Engine;

/// <summary>
/// The time of the present turn, and the ticks that are due by it. A turn comes whenever something happens, so it may owe the core no tick or
/// many. A process can also be stopped for seconds, for example by a virtual machine's migration. The leader's heartbeats of that time then
/// still wait in its sockets. If the node made up for every tick, it would take the leader for silent and start a needless election.
/// So a pause counts as one tick.
/// </summary>
/// <remarks>Times are monotonic nanoseconds. Within a turn, except for <see cref="SinceAway"/> and <see cref="MillisecondsToTick"/>.</remarks>
internal sealed class TurnTime
{
    // Linux's greatest.
    private const long ResendPauseMaxNs = 120_000_000_000;

    private readonly DriverView _view;
    private readonly TimeSpan _electionTimeout;
    private readonly long _tickNs;
    private long _nextTick;
    private long _pausedNs;
    private bool _heardLeader;

    public TurnTime(DriverOptions options, DriverView view, long now)
    {
        _view = view;
        _electionTimeout = options.ElectionTimeout;
        _tickNs = (long)options.Tick.TotalNanoseconds;
        _nextTick = now + _tickNs;
        Now = now;
        NoLeaderSince = now;
        view.TickedAt = now;
        view.AwayAt = now;
    }

    public long Now { get; private set; }

    /// <summary>The time without the pauses of this process, which say nothing about its disk or its port. Not for leases.</summary>
    public long RunningNs => Now - _pausedNs;

    /// <summary>The last turn that began with a leader. Each turn notes it first, so that a leader lost in the turn has just been there.</summary>
    public long NoLeaderSince { get; private set; }

    /// <inheritdoc cref="DriverView.AwayAt"/>
    public long AwayAt => _view.AwayAt;

    /// <summary>The due ticks come so late that the process must have been stopped. Holds until <see cref="EndTicks"/>.</summary>
    public bool IsAfterPause => IsPause(Now - _nextTick);

    private long MissedTicks => (Now - _nextTick) / _tickNs;

    public void BeginTurn(long now, bool hasLeader)
    {
        Now = now;
        if (hasLeader)
        {
            NoLeaderSince = now;
        }
    }

    public void HearLeader()
    {
        _view.LastContact = Now;
        _heardLeader = true;
    }

    /// <summary>Once in each turn, after its events. Unless the result is 0, <see cref="EndTicks"/> must follow.</summary>
    /// <returns>The number of ticks that the core gets.</returns>
    public long BeginTicks()
    {
        var heardLeader = _heardLeader;
        _heardLeader = false;
        if (Now < _nextTick)
        {
            return 0;
        }

        // A leader that has just been heard and answered is not silent: it counts on all the time from then on.
        return IsAfterPause || heardLeader ? 1 : MissedTicks + 1;
    }

    /// <summary>Takes the pause out of <see cref="RunningNs"/>.</summary>
    public void SkipPause() => _pausedNs += Now - _nextTick;

    public void EndTicks(bool hasLeader)
    {
        if (IsAfterPause || !hasLeader)
        {
            NoteAway();
        }

        _nextTick += (MissedTicks + 1) * _tickNs;
        _view.TickedAt = Now;
    }

    public int MillisecondsToTick(long now) => (int)Math.Clamp((_nextTick - now + 999_999) / 1_000_000, 0, 1000);

    /// <inheritdoc cref="IConsensusEngine.SinceAway"/>
    public TimeSpan SinceAway(long now)
    {
        if (IsPause(now - _view.TickedAt))
        {
            return TimeSpan.Zero;
        }

        return now > _view.LateUntil ? TimeSpan.MaxValue : TimeSpan.FromMicroseconds((now - _view.AwayAt) / 1000);
    }

    private bool IsPause(long silence) => silence > _electionTimeout.TotalNanoseconds / 2;

    /// <summary>Others may have gone on without this node until now.</summary>
    private void NoteAway()
    {
        // TCP sends again after pauses that double, so what was lost comes up to as much later as the absence lasted.
        var absence = Math.Min(Now - Math.Min(_nextTick, NoLeaderSince), ResendPauseMaxNs);
        _view.AwayAt = Now;
        _view.LateUntil = Math.Max(_view.LateUntil, Now + absence + (long)(2 * _electionTimeout.TotalNanoseconds));
    }
}
