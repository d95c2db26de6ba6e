using KvNode.Native;

namespace KvNode.Raft.Wal;

/// <summary>The log on disk: a chain of frames in segment files.</summary>
/// <remarks>
/// One thread appends (<see cref="Append"/>, <see cref="Reserve"/>). <see cref="Sync"/>, <see cref="EnsureDurable"/>,
/// <see cref="Retire"/>, <see cref="ReadEntries"/> and the properties, where they do not say otherwise, may be used from
/// any thread. Only the active segment ever has bytes that are not synced: a roll syncs first. After an exception other
/// than <see cref="DiskFullException"/> the log accepts nothing more.
/// </remarks>
internal sealed partial class WriteAheadLog : IDisposable
{
    private readonly SegmentPool _pool;
    private readonly NativeBuffer _buffer = new();
    private readonly NodeScope _scope = NodeScope.Current;

    // Held during an append. After a fatal error the log may be closed while a socket loop still writes from the buffer.
    private readonly Lock _appendGate = new();

    // Covers _map, _sealed, _firstSegment, _marker, _named, _damagedSegment and _activeFirstSequence. Never held while files are used, but for
    // what the pool does in a retirement.
    private readonly Lock _gate = new();
    private readonly LogMap _map;
    private readonly LogReader _reader;

    // Segments before the active one.
    private readonly Queue<Sealed> _sealed = new();

    // Held while the active file is synced or exchanged.
    private readonly Lock _syncGate = new();

    private readonly ulong _logId;
    private ulong _activeId;
    private ulong _activeFirstSequence;
    private IDiskFile? _active;

    // The active segment, as FindLostSegment compares it with its name.
    private (ulong Segment, FileId? File) _named;
    private long _capacity;
    private long _offset;

    // From here on the blocks of the active segment may be only allocated.
    private long _writtenEnd;
    private bool _blank;
    private SegmentHeader _blankHeader;
    private ulong _nextSequence;
    private uint _chain;
    private LogState _state;
    private ulong _activeIndexMax;
    private ulong _firstSegment = 1;
    private MarkerPlace _marker;

    // Published by the appender after each write, in this order; read in the opposite one.
    private ulong _writtenSequence;
    private ulong _writtenIndex;

    // Published under _syncGate.
    private ulong _durableSequence;
    private ulong _durableIndex;

    private Exception? _failure;
    private ulong _beforeFirst;
    private long _sealedBytes;
    private long _entries;
    private long _bytesWritten;

    private WriteAheadLog(IDisk disk, WalOptions options, WalImage image, SegmentPool pool)
    {
        Disk = disk;
        Options = options;
        Image = image;
        _pool = pool;
        _logId = image.LogId;
        _state = image.State;
        _marker = image.Marker;
        _map = new LogMap(image.Map);
        _reader = new LogReader(disk, _logId, _gate, _map, () => _firstSegment);
        _nextSequence = image.NextSequence;
        _chain = image.Chain;
        _beforeFirst = image.BeforeFirst.Index;
        _writtenSequence = _durableSequence = image.NextSequence - 1;
        _writtenIndex = _durableIndex = image.Last.Index;
    }

    public IDisk Disk { get; }

    public WalOptions Options { get; }

    /// <summary>The id of the node whose log it is.</summary>
    public ulong LogId => _logId;

    /// <summary>The log on disk as it was when it was opened.</summary>
    public WalImage Image { get; }

    /// <summary>The last entry written. For the appending thread.</summary>
    public EntryId Last => _state.Last;

    /// <summary>For the appending thread.</summary>
    public HardState HardState => _state.HardState;

    /// <summary>The commit index written last. For the appending thread.</summary>
    public ulong Commit => _state.Commit;

    /// <summary>Number of the segment that is written to.</summary>
    public ulong ActiveSegment => Interlocked.Read(ref _activeId);

    /// <summary>Index of the first entry still in the log.</summary>
    public ulong FirstIndex => Volatile.Read(ref _beforeFirst) + 1;

    /// <summary>Bytes of all its files.</summary>
    public long Bytes => Interlocked.Read(ref _sealedBytes) + Interlocked.Read(ref _capacity) + _pool.Bytes;

    /// <summary>Opens the log in a directory, making a new one where there is none, and cuts a torn tail.</summary>
    /// <param name="newLogId">The id of the node whose log it becomes if it is new.</param>
    /// <param name="image">For a caller that has already inspected the log.</param>
    /// <exception cref="LogCorruptException">It is damaged; nothing was changed.</exception>
    /// <exception cref="DiskFullException">There is no room for its first segment.</exception>
    public static WriteAheadLog Open(IDisk disk, WalOptions options, ulong newLogId, WalImage? image = null)
    {
        image ??= WalRecovery.Inspect(disk);
        // An earlier process may have been killed between a rename and its sync.
        disk.SyncDirectory();
        WalRepair.Run(disk, options, image);
        CoveredDamage.DeleteSegments(disk, image);
        if (image.Used.Count == 0)
        {
            image.LogId = newLogId;
        }

        var pool = new SegmentPool(disk, options);
        var log = new WriteAheadLog(disk, options, image, pool);
        try
        {
            log.OpenSegments();
            return log;
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    /// <summary>Closes the files. Does not sync.</summary>
    public void Dispose()
    {
        _pool.Dispose();
        using var appending = _appendGate.EnterScope();
        lock (_syncGate)
        {
            _active?.Dispose();
            _active = null;
            _failure ??= new ObjectDisposedException(nameof(WriteAheadLog));
        }

        _buffer.Dispose();
    }

    private void ThrowIfFailed()
    {
        _scope.ThrowIfFailed();
        if (Volatile.Read(ref _failure) is { } failure)
        {
            throw new IOException($"the log has failed before: {failure.Message}", failure);
        }
    }
}
