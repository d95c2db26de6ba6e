namespace KvNode.Server.Admin;

/// <summary>Follows the ranges that this node scrubs, and says when it needs another pass. In a cluster the leader sets the steps, and a member may miss
/// some, for example while it restarts. So a pass is whole for a node only if that node has taken each step from the start of the state to its end.</summary>
/// <remarks>Any thread.</remarks>
/// <param name="interval">From the start of a pass to the next; zero: the node wants no pass by itself.</param>
internal sealed class ScrubPasses(StoreHealth health, TimeSpan interval, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly long _startedAt = time.GetTimestamp();

    // The pass of which this node has taken all steps so far.
    private Pass? _present;
    private byte[]? _next;

    // The times are since the node's start.
    private TimeSpan _lastStep;
    private TimeSpan _dueAt = Limits.ScrubFirstDelay;
    private int? _requestedShare;

    /// <summary>The node wants a clean pass whatever its interval, because it has repaired its store.</summary>
    public bool IsOnProbation { get; set; }

    /// <summary>Whole passes since the node's start.</summary>
    public long Count { get; private set; }

    /// <summary>Null before the first whole pass.</summary>
    public WholePass? Last { get; private set; }

    /// <summary>The keys and items of the present pass so far; null: there is none.</summary>
    public long? PresentRecords
    {
        get
        {
            lock (_lock)
            {
                return IsInPass ? _present!.Records : null;
            }
        }
    }

    /// <summary>The position at which the last pass goes on; null: it has ended. A new leader continues there.</summary>
    public byte[]? Next => Volatile.Read(ref _next);

    public bool IsDue
    {
        get
        {
            lock (_lock)
            {
                var hasNewFinding = health.State != HealthState.Ok && Now - _lastStep >= Limits.ScrubPauseAfterFinding;
                return (interval > TimeSpan.Zero || IsOnProbation) && !IsInPass && (Now >= _dueAt || hasNewFinding);
            }
        }
    }

    public bool HasRequest
    {
        get
        {
            lock (_lock)
            {
                return _requestedShare is not null;
            }
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_startedAt);

    private bool IsInPass => _present is not null && Now - _lastStep < Limits.ScrubSilenceMax;

    /// <summary><c>RAFT SCRUB</c>.</summary>
    /// <param name="share">As <c>--scrub-share</c>; 0: the value of that flag.</param>
    public void Request(int share)
    {
        lock (_lock)
        {
            _requestedShare = share;
        }
    }

    /// <returns>The share of a <see cref="Request"/>, once; null: there is none.</returns>
    public int? TakeRequest()
    {
        lock (_lock)
        {
            var share = _requestedShare;
            _requestedShare = null;
            return share;
        }
    }

    /// <summary>Notes a step that this node has taken.</summary>
    /// <param name="findings">The number of <see cref="StoreHealth.Findings"/> before the step.</param>
    /// <param name="members">The members that have hashed the range, this one included; 0: too few to compare.</param>
    /// <returns>The pass, if it has ended and is whole.</returns>
    public WholePass? NoteStep(byte[] start, byte[] end, long records, long findings, int members)
    {
        lock (_lock)
        {
            var continued = start.AsSpan().SequenceEqual(_next) ? _present : null;
            var pass = start.Length == 0 ? new Pass(Now, findings) : continued;
            (_lastStep, _next) = (Now, end.Length == 0 ? null : end);
            if (pass is null || members == 0)
            {
                Abandon(Limits.ScrubFirstDelay);
                return null;
            }

            _present = pass with { Records = pass.Records + records, Members = Math.Min(pass.Members, members) };
            return _next is null ? End(_present) : null;
        }
    }

    /// <summary>A step has met damage, so this node cannot tell where the next one begins.</summary>
    public void NoteFailedStep()
    {
        lock (_lock)
        {
            (_lastStep, _next) = (Now, null);
            Abandon(Limits.ScrubPauseAfterFinding);
        }
    }

    private void Abandon(TimeSpan pause)
    {
        _present = null;
        _dueAt = Now >= _dueAt || health.State != HealthState.Ok ? Now + pause : _dueAt;
    }

    private WholePass End(Pass pass)
    {
        var isClean = health.TryClear(pass.Findings);
        _present = null;
        _dueAt = isClean ? pass.Began + interval : Now + Limits.ScrubPauseAfterFinding;
        Last = new WholePass(time.GetUtcNow(), Now - pass.Began, pass.Records, pass.Members, isClean);
        Count++;
        return Last;
    }

    private sealed record Pass(TimeSpan Began, long Findings, long Records = 0, int Members = int.MaxValue);
}

/// <param name="Members">At least so many members have hashed each range, this one included.</param>
internal sealed record WholePass(DateTimeOffset Ended, TimeSpan Duration, long Records, int Members, bool IsClean);
