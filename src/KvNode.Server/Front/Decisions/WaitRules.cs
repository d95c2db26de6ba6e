namespace KvNode.Server.Front;

/// <summary>Decides how long a pipeline waits for shards. The caller passes each time, in milliseconds. A mutable struct: keep it in its field.</summary>
/// <remarks>Many libraries send a whole pipeline again when their timeout ends, and its writes then run twice. So a pipeline with a write gets its replies
/// within the client's bound from its arrival, if a failing shard has delayed it. For example, an INCR waits 1.2 s for one shard, and a GET then meets
/// a frozen shard. With a bound of 2.5 s, the GET waits only 1.3 s. A slow command or a long import meets no failing shard, and so has no bound.</remarks>
/// <param name="arrivedMs">A pipeline is all that the client sends from then on, until the front has answered everything.</param>
internal struct WaitRules(long arrivedMs)
{
    private long _arrivedMs = arrivedMs;
    private long _advancedMs = arrivedMs;
    private bool _hasStalled;
    private (int Count, long FirstMs) _failures;

    // A failing shard has delayed the pipeline. Between these times, a write could run so late that the client sends it again.
    private (ulong Shard, long FromMs, long UntilMs)? _overdue;

    /// <summary>A write counts before it leaves, because it must not begin just before the client's timeout either.</summary>
    public bool HasWrite { get; set; }

    /// <summary>The shard for which the front has given up. The rest of the pipeline gets errors, and the connection then closes.</summary>
    public ulong? Abandoned { get; private set; }

    /// <summary>A command or a run has its replies.</summary>
    public void Advance(long nowMs)
    {
        _hasStalled = HasStalled(nowMs);
        _advancedMs = nowMs;
        _failures = default;
    }

    public readonly long PresentWaitMs(long nowMs) => nowMs - _advancedMs;

    /// <summary>A client that has closed after such a wait may have sent its writes again. Without one, it expects all its writes to run.</summary>
    public readonly bool HasStalled(long nowMs) => _hasStalled || PresentWaitMs(nowMs) > FrontLimits.StallMilliseconds;

    /// <summary>The front asks before each request leaves. False: the pipeline is <see cref="Abandoned"/>.</summary>
    public bool TryContinue(long nowMs)
    {
        if (HasWrite && _overdue is { } overdue && nowMs >= overdue.FromMs && nowMs <= overdue.UntilMs)
        {
            Abandoned ??= overdue.Shard;
        }

        return Abandoned is null;
    }

    /// <summary>The front reports a wait for this shard every <see cref="FrontLimits.WaitLookMilliseconds"/>, and then asks <see cref="TryContinue"/>.</summary>
    /// <param name="boundMs">See <see cref="ClientLibraries.BoundOf"/>.</param>
    /// <param name="receivedMs">The kernel got the client's last bytes then. If this node was frozen, that is long before the front has read them.</param>
    /// <returns>True: the shard needs a probe.</returns>
    public bool Judge(long nowMs, ulong shard, Outage? outage, long? boundMs, long receivedMs)
    {
        _arrivedMs = Math.Min(_arrivedMs, receivedMs);
        if (boundMs is { } bound && outage is not null && nowMs - Math.Max(outage.BeganMs, _advancedMs) >= FrontLimits.FailingMilliseconds)
        {
            // A client that has outlasted its timeout counts each reply by itself, or never pauses. Otherwise each election would end an import.
            var timeoutMs = bound + FrontLimits.TimeoutMarginMilliseconds;
            var hasOutlasted = _advancedMs - _arrivedMs > timeoutMs;
#if PLANTED_BUGS
            hasOutlasted = PlantedInFront.Is(FrontBug.BoundBeginsWithEachReply) || (hasOutlasted && !PlantedInFront.Is(FrontBug.ImportKeepsItsFirstBound));
#endif
            if (!hasOutlasted || PresentWaitMs(nowMs) >= bound)
            {
                _overdue = (shard, _arrivedMs + bound, nowMs + timeoutMs);
            }
        }

        return nowMs - _arrivedMs >= FrontLimits.ProbeMilliseconds;
    }

    /// <summary>A request has had no effect, and may begin again until <c>--leader-wait</c> after its first failure.</summary>
    /// <param name="isBlocked">Only the pauses count, because a worker may wait for hours between two failures.</param>
    /// <returns>The pause before the next attempt. Null: the time is over.</returns>
    public int? Repeat(long nowMs, long leaderWaitMs, bool isBlocked)
    {
        _failures = (_failures.Count + 1, _failures.Count == 0 ? nowMs : _failures.FirstMs);
        var pauseMs = Math.Min((_failures.Count - 1) / FrontLimits.PromptRepeatsMax, FrontLimits.RepeatPauseMillisecondsMax);
        var spentMs = isBlocked ? _failures.Count * pauseMs : nowMs - _failures.FirstMs;
        return spentMs < leaderWaitMs ? pauseMs : null;
    }
}

/// <summary>The time from the first doubt about a shard until it answers a probe.</summary>
/// <remarks>A request waits <c>--leader-wait</c> for its shard, so that an election gives no error. If each request for a dead shard waited so long, it would
/// hold up the requests for healthy shards on its connection, or fill its client's pool. So all requests fail at once from <paramref name="DownAtMs"/> on.</remarks>
/// <param name="Problem">Why the last probe has failed. Null: it got no answer.</param>
internal sealed record Outage(long BeganMs, long DownAtMs = long.MaxValue, string? Problem = null, CancellationToken Ended = default)
{
    /// <summary>The shard has failed a caller, whose <c>--leader-wait</c> ends then. The probe gets some time, so that a stale mark fails no request.</summary>
    public Outage FailingUntil(long endMs) => this with { DownAtMs = Math.Min(DownAtMs, Math.Max(endMs, BeganMs + FrontLimits.ProbeMilliseconds)) };
}
