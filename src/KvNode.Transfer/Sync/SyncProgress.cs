using System.Diagnostics;

namespace KvNode.Transfer.Sync;

internal enum SyncPhase
{
    Connect,
    Copy,
    Follow,
}

/// <summary>How far a sync is, for people. One thread writes and any reads.</summary>
/// <param name="stopping">Ends pauses.</param>
internal sealed class SyncProgress(Action<string> say, CancellationToken stopping)
{
    private static readonly TimeSpan BusyPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan BusyMax = TimeSpan.FromMinutes(1);

    // An idle target is asked once a second.
    private static readonly TimeSpan QuietMax = TimeSpan.FromSeconds(3);

    // The target has all that the source had sent at this moment.
    private long _completeAt = Stopwatch.GetTimestamp();

    // The next such moment, and the offset that the target needs for it.
    private (long At, long Offset) _next;

    // Set while a backlog of unknown length may still be arriving.
    private long? _resumedAt;

    public SyncPhase Phase { get; set; }

    /// <summary>The number of full syncs.</summary>
    public long FullSyncs { get; set; }

    /// <summary>The number of partial resyncs.</summary>
    public long PartialResyncs { get; set; }

    /// <summary>The name of the source's history.</summary>
    public string Id { get; set; } = "";

    /// <summary>Keys of the full sync that were sent.</summary>
    public long Keys { get; set; }

    /// <summary>The keys that a copy by SCAN expects; 0: it is another kind of copy.</summary>
    public long KeysInAll { get; set; }

    /// <summary>Keys of the full sync that no rule wanted.</summary>
    public long KeysLeftOut { get; set; }

    /// <summary>Bytes of the full sync that were read.</summary>
    public long Bytes { get; set; }

    /// <summary>0: the source does not say it.</summary>
    public long BytesInAll { get; set; }

    /// <summary>How much of the full sync is done; 0 if nobody knows.</summary>
    public int CopyPercent => Phase == SyncPhase.Follow ? 100 : BytesInAll == 0 ? 0 : (int)(100 * Bytes / BytesInAll);

    /// <summary>Commands of the stream.</summary>
    public long Commands { get; set; }

    /// <summary>The offset in the source's stream up to which the target has everything.</summary>
    public long Offset { get; set; }

    /// <summary>Bytes of the source that the target does not have.</summary>
    public long Behind => Waiting();

    public Func<long> Waiting { get; set; } = static () => 0;

    /// <summary>The age of the last moment of which the target is known to have everything.</summary>
    public TimeSpan Lag => Stopwatch.GetElapsedTime(_completeAt) is var age && age < QuietMax && Behind == 0 && Trouble.Length == 0 ? TimeSpan.Zero : age;

    /// <summary>The target is behind by more than a sync at work needs.</summary>
    public bool IsLate => _resumedAt is not null || Stopwatch.GetElapsedTime(_completeAt) >= QuietMax;

    /// <summary>Why the sync is stalled for now; empty: it is not.</summary>
    public string Trouble { get; private set; } = "";

    /// <inheritdoc cref="SyncCheckpoint.Doubt"/>
    public string Doubt
    {
        get;
        set
        {
            if (value.Length > 0 && value != field)
            {
                say(value);
            }

            field = value;
        }
    } = "";

    /// <summary>The last result of the <see cref="ReplicaOf.ModuleSettingsCheck"/>.</summary>
    public string SettingsProblem
    {
        get;
        set
        {
            if (value.Length > 0 && value != field)
            {
                say($"WARNING: new time series and Bloom filters may get other options at the target: {value}. Give both the same settings, and copy again if such keys differ");
            }

            field = value;
        }
    } = "";

    /// <summary>The reason why nobody may rely on the target now; empty: there is none.</summary>
    public string Error => Trouble.Length > 0 ? Trouble : Doubt;

    /// <summary>Single keys are being copied anew, see <see cref="SyncRepairs"/>.</summary>
    public bool IsRepairing { get; set; }

    /// <summary>It has said that the target does not keep the order of members.</summary>
    public bool HasNamedOrder { get; set; }

    /// <summary>The stream begins at <see cref="Offset"/>.</summary>
    /// <param name="hasUnknownBacklog">The target then counts as late until it has caught up after the first seconds.</param>
    public void BeginStream(bool hasUnknownBacklog)
    {
        Phase = SyncPhase.Follow;
        _next = (Stopwatch.GetTimestamp(), Offset + Behind);
        _resumedAt = hasUnknownBacklog ? _next.At : null;
    }

    /// <summary>The target has just confirmed that it has everything up to an offset.</summary>
    public void Confirm(long offset)
    {
        Offset = offset;
        if (offset >= _next.Offset)
        {
            var (now, behind) = (Stopwatch.GetTimestamp(), Behind);
            _completeAt = behind == 0 ? now : _next.At;
            _next = (now, offset + behind);
        }

        if (_resumedAt is { } resumedAt && Behind == 0 && Stopwatch.GetElapsedTime(resumedAt) >= QuietMax)
        {
            _resumedAt = null;
        }

        Trouble = "";
    }

    /// <summary>Says what goes wrong for now, once.</summary>
    public void Note(string text)
    {
        if (text != Trouble)
        {
            Trouble = text;
            say(text);
        }
    }

    public void Say(string text) => say(text);

    /// <summary>Repeats an attempt for a minute at most, while the target says that a later one will succeed.</summary>
    public T WhileBusy<T>(Func<T> attempt)
    {
        var began = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return attempt();
            }
            catch (TargetBusyException e) when (Stopwatch.GetElapsedTime(began) < BusyMax)
            {
                Note(e.Message);
                Pause(BusyPause);
            }
        }
    }

    /// <exception cref="OperationCanceledException">The sync is to end.</exception>
    public void Pause(TimeSpan time)
    {
        _ = stopping.WaitHandle.WaitOne(time);
        stopping.ThrowIfCancellationRequested();
    }
}
