using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Decides how large the active write buffer may become. Any thread.</summary>
/// <remarks>A larger buffer needs fewer page writes for each record, but more memory and a longer replay. So it is large only while a slow disk needs that.
/// A crash may leave two full buffers in the log. The replay takes both without a wait, and the first writers need room beyond that.
/// So while a replayed buffer is flushed, the two generations have one limit together.</remarks>
internal sealed class BufferSize
{
    // All in parts of the size. A node plans its memory with four.
    private const double FillMax = 1.5;
    private const double FillMin = 0.5;
    private const double BothInReplay = 3.25;
    private const double BothAfterReplay = 3.5;

    // The size shrinks to this multiple of what was written during a flush.
    private const int Headroom = 4;

    private readonly Lock _lock = new();
    private readonly string _directory;
    private readonly StoreOptions _options;
    private long _bytes;
    private long _bytesMax;
    private volatile bool _isReplaying;

    // The bytes that the replay has left in the active buffer; the size of the sealed one if it has any such bytes.
    private long _activeReplayedBytes;
    private long _sealedReplayedBytes;

    public BufferSize(string directory, StoreOptions options, SpareMemory spares)
    {
        _directory = directory;
        _options = options;
        _bytes = options.WriteBufferBytes;
        Spill = new MemorySpill(directory, FromBytes: 0, spares);
        SetLimits();
    }

    /// <summary>The size at which a buffer is sealed.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The active buffer does not grow beyond this by more than a batch, unless the disk is full.</summary>
    public long BytesMax => Volatile.Read(ref _bytesMax);

    public bool MayGrow => _options.WriteBufferBytesMax > _options.WriteBufferBytes;

    public bool HasGrown => Bytes > _options.WriteBufferBytes;

    public bool IsReplaying => _isReplaying;

    /// <summary>For all buffers. Its bounds follow the size.</summary>
    public MemorySpill Spill { get; }

    /// <param name="isFirst">No buffer was sealed since the start.</param>
    public bool IsFull(long activeBytes, bool isFirst)
    {
        var part = isFirst ? _options.FirstBufferPart : 1;
        return activeBytes >= Bytes * (_isReplaying ? FillMax : part);
    }

    /// <summary>During a flush. A smaller size may stop the writers until its end, so only a severe shortage lowers it now.</summary>
    /// <param name="affordableBytes">See <see cref="BufferMeans"/>.</param>
    public void Adapt(long affordableBytes, bool isTooSmall)
    {
        if ((isTooSmall && affordableBytes > Bytes) || affordableBytes < Bytes / 2)
        {
            Resize(affordableBytes);
        }
    }

    /// <summary>At the end of a flush.</summary>
    /// <param name="activeBytes">The writes that came during the flush.</param>
    public void Settle(long affordableBytes, bool isTooSmall, long activeBytes)
    {
        var wanted = isTooSmall ? long.MaxValue : Math.Min(Bytes, Headroom * activeBytes);
        Resize(Math.Min(wanted, affordableBytes));
    }

    /// <summary>The greatest size for which there is memory and disk space now.</summary>
    /// <param name="bufferBytes">The memory of the present buffers.</param>
    public long ReadAffordable(long bufferBytes, DiskStatistics disk) => BufferMeans.Read(_directory, _options, bufferBytes, disk, Spill.Spares!.SpareBytes).BufferBytes;

    /// <summary>Gives the memory that waits for the next buffers back to the kernel.</summary>
    public void ClearSpares() => Spill.Spares!.Clear();

    public void BeginReplay() => _isReplaying = true;

    public void EndReplay(long activeBytes)
    {
        lock (_lock)
        {
            _isReplaying = false;
            _activeReplayedBytes = activeBytes;
            SetLimits();
        }
    }

    public void NoteSealed(long bytes)
    {
        lock (_lock)
        {
            _sealedReplayedBytes = _isReplaying || _activeReplayedBytes > 0 ? bytes : 0;
            _activeReplayedBytes = 0;
            SetLimits();
        }
    }

    /// <summary>The sealed buffer has left the layers.</summary>
    public void NoteFlushed()
    {
        lock (_lock)
        {
            _sealedReplayedBytes = 0;
            SetLimits();
        }
    }

    private void Resize(long bytes)
    {
        lock (_lock)
        {
            Volatile.Write(ref _bytes, Math.Max(_options.WriteBufferBytes, Math.Min(bytes, _options.WriteBufferBytesMax)));
            SetLimits();
        }
    }

    private void SetLimits()
    {
        var usual = (long)(_bytes * FillMax);
        var limit = usual;
        if (_sealedReplayedBytes > 0)
        {
            var rest = (long)Math.Max((_bytes * (_isReplaying ? BothInReplay : BothAfterReplay)) - _sealedReplayedBytes, _bytes * FillMin);
            limit = _isReplaying ? rest : Math.Min(rest, _activeReplayedBytes + usual);
        }

        Volatile.Write(ref _bytesMax, limit);
        Spill.FromBytes = limit + _options.BatchBytesInMemory;
        Spill.Spares!.BytesMax = 2 * usual;
    }
}
