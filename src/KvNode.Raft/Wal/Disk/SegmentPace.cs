namespace KvNode.Raft.Wal;

/// <summary>
/// Keeps the zeros of the next segment in step with the frames of the active one. Zeros that lag first get more of the disk. Then each
/// append waits a little, so that none has to wait for a whole segment.
/// </summary>
/// <remarks>One thread appends, and one writes the zeros.</remarks>
internal sealed class SegmentPace
{
    public const int WaitMillisecondsMax = 25;

    /// <summary>Appends wait a millisecond for so many of their bytes. So a vote or a small write hardly waits.</summary>
    public const int BytesPerMillisecond = 16 << 10;

    // Shares of the active segment. Zeros without a lag are complete at the first one. With the largest lag, a tenth is left for their syncs.
    private const double CompleteAtFill = 0.6;
    private const double UrgentLag = 0.25;
    private const double LagMax = 0.3;

    private readonly object _gate = new();
    private double _fill;
    private double _zeroed = 1;
    private long _unpaidBytes;

    /// <summary>Of the work on the next segment, as <see cref="WriteBack.Urgency"/>.</summary>
    public double Urgency => DiskShare.UrgencyMax * Math.Clamp(Lag / UrgentLag, 0, 1);

    private double Lag => Volatile.Read(ref _zeroed) is < 1 and var zeroed ? Volatile.Read(ref _fill) - (CompleteAtFill * zeroed) : 0;

    /// <summary>This share of the active segment is used.</summary>
    public void NoteFill(double share) => Volatile.Write(ref _fill, share);

    /// <param name="share">Of the next segment. 1 also says that nobody works on one.</param>
    public void NoteZeroed(double share)
    {
        lock (_gate)
        {
            Volatile.Write(ref _zeroed, share);
            if (Lag <= LagMax)
            {
                Monitor.PulseAll(_gate);
            }
        }
    }

    /// <summary>Lets the zeros catch up before a frame is written.</summary>
    /// <returns>The longest that it would have waited, in milliseconds.</returns>
    public int Admit(long frameBytes)
    {
        if (Lag <= LagMax)
        {
            return 0;
        }

        _unpaidBytes += frameBytes;
        var milliseconds = (int)Math.Min(_unpaidBytes / BytesPerMillisecond, WaitMillisecondsMax);
        _unpaidBytes %= BytesPerMillisecond;
        lock (_gate)
        {
            if (milliseconds > 0 && Lag > LagMax)
            {
                _ = Monitor.Wait(_gate, milliseconds);
            }
        }

        return milliseconds;
    }
}
