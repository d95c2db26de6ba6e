namespace KvNode.Storage;

/// <summary>Matches the speed of a flush and that of the writers, who fill the next buffer meanwhile.</summary>
/// <remarks>
/// The flush rests while that buffer is nearly empty, and hurries as it fills. Once it is half full, its remaining room is spread over the rest
/// of the flush. So writers that are too fast wait many times for a moment, and not once for seconds. The flush thread writes; any thread reads.
/// </remarks>
/// <param name="bufferBytes">The size at which a buffer is sealed.</param>
internal sealed class FlushPace(long bufferBytes)
{
    // All in parts of that size.
    private const double SlowedFrom = 0.5;
    private const double Burst = 0.1;
    private const double FillMax = 1.5;

    private long _allowedBytes = (long)(bufferBytes * FillMax);
    private double _progress;
    private double _slowedAt;

    /// <summary>A batch waits while the active buffer holds so much.</summary>
    public long AllowedBytes => Volatile.Read(ref _allowedBytes);

    /// <summary>No buffer grows beyond this by more than a batch, unless the disk is full.</summary>
    public long BytesMax => (long)(bufferBytes * FillMax);

    /// <param name="progress">The part of the sealed buffer that is written, 0 to 1.</param>
    public void Report(double progress, long activeBytes)
    {
        _progress = progress;
        _slowedAt = activeBytes < bufferBytes * SlowedFrom ? progress : Math.Min(_slowedAt, progress);
        var part = _slowedAt < 1 ? (progress - _slowedAt) / (1 - _slowedAt) : 1;
        Volatile.Write(ref _allowedBytes, (long)(bufferBytes * double.Lerp(SlowedFrom + Burst, FillMax, part)));
    }

    /// <summary>The flush makes no more progress: it is done, or the disk is full.</summary>
    public void End()
    {
        _progress = _slowedAt = 0;
        Volatile.Write(ref _allowedBytes, BytesMax);
    }

    /// <summary>See <see cref="WriteBack.Urgency"/>. The flush does not rest any more when writers are about to be slowed, and
    /// takes larger steps from then on.</summary>
    public double UrgencyAt(long activeBytes)
    {
        var fill = activeBytes / (bufferBytes * SlowedFrom);
        return fill >= 1 ? Math.Min(fill, DiskShare.UrgencyMax) : Math.Max(0, fill - _progress);
    }
}
