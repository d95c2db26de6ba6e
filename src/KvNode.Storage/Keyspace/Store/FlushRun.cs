using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Follows the progress of one <see cref="FlushPass"/>, and adapts the store to the speed of the disk. The flush thread.</summary>
internal sealed class FlushRun
{
    // Fewer reads say little about the rest of the flush.
    private const int ColdReadsMin = 512;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(500);

    private readonly Flusher _flusher;
    private readonly BufferSize _size;
    private readonly StoreOptions _options;
    private readonly DiskKeyspace _disk;
    private readonly FlushPace _pace;
    private readonly long _sealedBytes;
    private readonly long _fileBytes;
    private readonly double _roomShare;
    private readonly TimeSpan _waitedBefore;
    private readonly ThreadWatch _watch = ThreadWatch.Start();
    private bool _mayPreload = true;
    private TimeSpan _nextLook = LookInterval;

    // The progress at which the pace began anew.
    private double _pacedFrom;

    /// <param name="sealedBytes">0: the pass only removes.</param>
    public FlushRun(Flusher flusher, BufferSize size, StoreOptions options, DiskKeyspace disk, long sealedBytes)
    {
        _flusher = flusher;
        _size = size;
        _options = options;
        _disk = disk;
        _pace = flusher.Pace;
        _sealedBytes = sealedBytes;
        _fileBytes = disk.FileBytes;
        _roomShare = flusher.RoomShare;
        _waitedBefore = flusher.WritersWaited;
        _pace.Begin(sealedBytes, _roomShare);
    }

    public TimeSpan Elapsed => _watch.Elapsed;

    /// <param name="progress">0 to 1.</param>
    /// <param name="coldReads">The scattered reads that the pass has needed so far.</param>
    public void Report(double progress, long coldReads)
    {
        Advance((progress - _pacedFrom) / (1 - _pacedFrom));
        if (_mayPreload && coldReads >= ColdReadsMin && progress > 0 && Preload.IsCheaper(_fileBytes, coldReads * (1 - progress) / progress))
        {
            _mayPreload = false;
            PreloadIfItFits(progress);
        }
    }

    /// <summary>The pass has committed.</summary>
    public void End(long activeBytes)
    {
        _pace.End(hasCommitted: true);
        if (_sealedBytes == 0)
        {
            return;
        }

        _pace.IsOverloaded = IsDiskTheLimit();
        if (MayResize(_pace.IsOverloaded))
        {
            _size.Settle(_flusher.ReadAffordableBuffer(), _pace.IsOverloaded, activeBytes);
        }
    }

    private bool MayResize(bool isTooSmall) => isTooSmall ? _size.MayGrow : _size.HasGrown;

    private bool IsDiskTheLimit() =>
        new FlushTimes(_watch.Elapsed, _watch.ReadBlocked(), _flusher.WritersWaited - _waitedBefore).IsDiskTheLimit(_options.WriteBufferBytes);

    private void PreloadIfItFits(double progress)
    {
        if (Preload.Fits(_fileBytes, _options))
        {
            _pace.Begin(sealedBytes: 0, _roomShare / 2);
            Preload.Run(_disk, Advance);
            _pace.Begin(sealedBytes: 0, _roomShare);
            _pacedFrom = progress;
        }
    }

    private void Advance(double progress)
    {
        _flusher.ThrowIfStopIsLate();
        _pace.Report(progress);
        if (Elapsed < _nextLook)
        {
            return;
        }

        _nextLook = Elapsed + LookInterval;
        var isTooSmall = IsDiskTheLimit();

        // A buffer that has just grown is nearly empty, and the flush must not rest for that.
        _pace.IsOverloaded |= isTooSmall;
        if (MayResize(isTooSmall))
        {
            _size.Adapt(_flusher.ReadAffordableBuffer(), isTooSmall);
        }
    }
}
