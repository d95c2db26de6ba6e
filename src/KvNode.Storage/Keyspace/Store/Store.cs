using KvNode.Native;

namespace KvNode.Storage;

/// <summary>
/// The ordered keyspace: a write buffer in memory in front of LMDB, seen by readers as one.
/// </summary>
/// <remarks>
/// <para>Threads. One thread at a time applies (<see cref="BeginBatch"/> ... <see cref="Publish"/>). Any thread may open
/// views; they see whole batches only. One thread of the store's own writes LMDB.</para>
/// <para>Layers, newest first: the active buffer, the sealed buffer that is being flushed (or none), LMDB. A view pins
/// the three together. The flush thread commits the sealed buffer to LMDB first and takes it out of the layers
/// afterwards, so a view may find a key in both, never in neither.</para>
/// <para>Replacement. An installed snapshot takes the place of all layers at once (Store.Install.cs). A view keeps the LMDB
/// files it began with, which are closed when the last such view ends.</para>
/// <para>Durability. Nothing here is durable before a flush; the log is. A flush commits the data and the index and
/// term it covers in one LMDB transaction, so replay starts exactly after what LMDB holds.</para>
/// </remarks>
public sealed partial class Store : IDisposable
{
    private const string DiskFolder = "lmdb";

    private readonly StoreOptions _options;
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly string _directory;
    private readonly DirectoryLock _lock;
    private readonly SpareMemory _spares = new(bytesMax: 0);

    // Held by the applying thread from BeginBatch to Publish, and by the flush thread while it seals: a buffer is only
    // ever sealed between batches.
    private readonly Lock _batchLock = new();
    private bool _isBatchOpen;
    private bool _hasBatchFailed;
    private long _bytesBeforeBatch;
    private ReplayWarmer? _replayWarmer;

    // Guards changes of _layers and the flush thread's state; waited on with Monitor, hence a plain object.
    private readonly object _gate = new();

    // Views that are kept for the next readers on the thread. A pass over a client's commands may have two open.
    [ThreadStatic]
    private static StoreReadView? t_view;

    [ThreadStatic]
    private static StoreReadView? t_secondView;

    private readonly StoreNotes _notes = new();
    private readonly WriteView _writer;
    private readonly Thread _flushThread;

    private volatile Layers _layers;
    private volatile bool _isClosed;
    private volatile PinnedRecord? _pinned;
    private volatile Func<long>? _viewTime;

    // Published state, readable without a lock: odd version = being changed (a sequence lock with one writer).
    private long _publishedVersion;
    private PublishedState _published;

    // The engine's bytes as of _published. Under _batchLock, so that reading them with the state they belong to is possible.
    private readonly ByteBuffer _publishedEngine = new();

    /// <summary>The folder of LMDB's files in a data directory.</summary>
    public static string FolderIn(string directory) => Path.Combine(directory, DiskFolder);

    public static string DataFileIn(string directory) => Path.Combine(directory, DiskFolder, DataFile);

    /// <summary>Reads every record of a stopped store. The caller holds the directory's <see cref="DirectoryLock"/>.</summary>
    /// <param name="directory">As given to <see cref="Open"/>.</param>
    /// <exception cref="NativeLibraryMissingException">No liblmdb.</exception>
    public static DiskVerifyReport Verify(string directory, ValueLayouts layouts, IJobProgress? progress = null) =>
        DiskVerifier.Verify(Path.Combine(directory, DiskFolder), layouts, progress);

    /// <summary>Deletes a stopped store. The caller holds the directory's <see cref="DirectoryLock"/>.</summary>
    /// <exception cref="IOException">It could not be deleted.</exception>
    public static void Delete(string directory)
    {
        DeleteIfThere(Path.Combine(directory, DiskFolder));
        Libc.SyncDirectory(directory);
    }

    public static Store Open(string directory, StoreOptions options)
    {
        NativeLibraries.Require();
        var directoryLock = DirectoryLock.Acquire(directory);
        DiskKeyspace? disk = null;
        try
        {
            DeleteUnfinished(directory);
            disk = DiskKeyspace.Open(
                Path.Combine(directory, DiskFolder), new DiskOptions { MapBytes = options.MapBytes, Damaged = options.Fatal, VerifiesGaps = true, Pages = options.Pages });
            return new Store(directory, options, directoryLock, disk);
        }
        catch
        {
            disk?.Dispose();
            directoryLock.Dispose();
            throw;
        }
    }

    private Store(string directory, StoreOptions options, DirectoryLock directoryLock, DiskKeyspace disk)
    {
        _directory = directory;
        _options = options;
        _pause = options.FlushInterval;
        BufferSize = new BufferSize(directory, options, _spares);
        _pace = new FlushPace(BufferSize, TimeProvider.System);
        _lock = directoryLock;
        _dataPath = Path.GetFullPath(DataFileIn(directory));
        _dataFileId = disk.DataFileId;
        _durable = _sealedState = DurableState.Read(disk, out var tablesTaken, out var sizes, _notes);
        Size = new LiveSize(this);
        Size.Reset(sizes, _durable.State.Databases);
        _hasRemovals = !Size.IsCounted;
        _tables.Reset(tablesTaken);
        _published = _durable.State;
        _pinned = _published.Pinned;
        _publishedEngine.Set(_durable.EngineState.Span);
        _layers = new Layers(new WriteBuffer(_published.NextCollectionId, spill: BufferSize.Spill), Sealed: null, disk);
        _writer = new WriteView(_notes, Layouts) { Compresses = Compresses };
        Compactor = new StoreCompactor(this);
        _flushThread = NodeWork.NewThread("kv-flush", RunFlushes);
        _flushThread.Start();
    }

    public DirectoryLock DirectoryLock => _lock;

    /// <summary>Runs in <see cref="Dispose"/> after the last flush, while views can still be opened.</summary>
    public Action? Closing { get; set; }

    /// <summary>False: no value in a view that is opened now is as long as <see cref="StoreLimits.LongValueBytes"/>. True: one may be, or was.
    /// Any thread.</summary>
    public bool HoldsLongValues => _notes.HoldsLongValues;

    /// <summary>False: no key in any view ever expires. True: one may, or did. Any thread.</summary>
    public bool HoldsExpiring => _notes.HoldsExpiring;

    /// <inheritdoc cref="KeyspaceView.ReadsReplacedKeys"/>
    public bool ReadsReplacedKeys => Size.CountsWrites || IsWatcherReading;

    /// <inheritdoc cref="StoreNotes.IsWatcherReading"/>
    public bool IsWatcherReading { get => _notes.IsWatcherReading; set => _notes.IsWatcherReading = value; }

    /// <inheritdoc cref="StoreNotes.HoldsItemTimes"/>
    public bool HoldsItemTimes => _notes.HoldsItemTimes;

    /// <inheritdoc cref="DiskKeyspace.HasColdPages"/>
    public bool HasColdPages => _layers.Disk.HasColdPages;

    /// <summary>True when a key expires by this time that has not expired by the state's clock. It may be true without
    /// need after keys of a write buffer have expired. Any thread.</summary>
    public bool IsDue(long timeMs)
    {
        if (timeMs <= ClockMs || IsClockHeld)
        {
            return false;
        }

        using var view = OpenView();
        return view.ExpiresUntil(timeMs);
    }

    /// <summary>Lets <see cref="WriteView.TakeExpired"/> find keys, or no longer. The keys in the present write buffer are found once they
    /// are on disk. Any thread.</summary>
    public void WatchExpiry(bool isOn)
    {
        if (_notes.DueKeys.IsOn != isOn)
        {
            _notes.DueKeys.IsOn = isOn;
            RequestSeal();
        }
    }

    /// <summary>No key that is still to be found by <see cref="WriteView.TakeExpired"/> expires earlier. Any thread.</summary>
    public long NextExpiryMs => _notes.DueKeys.NextMs;

    /// <summary>Sets the function that is called when <see cref="NextExpiryMs"/> has become earlier. It must not block.</summary>
    public void OnEarlierExpiry(Action moved) => _notes.DueKeys.Moved = moved;

    /// <summary>Index of the last entry that LMDB holds durably.</summary>
    public ulong DurableIndex => DurablePosition.Index;

    /// <summary>LMDB's durable state; all its parts are of one moment.</summary>
    public DurableState DurablePosition
    {
        get
        {
            lock (_gate)
            {
                return _durable;
            }
        }
    }

    /// <summary>The state's own clock: the greatest leader time published, milliseconds since the Unix epoch.</summary>
    public long ClockMs => ReadPublished().ClockMs;

    /// <inheritdoc cref="KeyspaceView.ClockOffset"/>
    public ClockOffset ClockOffset => ReadPublished().ClockOffset;

    /// <summary>The size at which a write buffer is sealed now. Any thread.</summary>
    public long WriteBufferBytes => BufferSize.Bytes;

    public LiveSize Size { get; }

    /// <summary>As of the last published batch; null: there is none. Any thread.</summary>
    public PinnedRecord? Pinned => _pinned;

    /// <summary>Index of the last published batch.</summary>
    public ulong AppliedIndex => ReadPublished().Index;

    /// <summary>The batches until <see cref="EndReplay"/> come from the log. They wait for no flush as long as they fit into both buffers.</summary>
    public void BeginReplay()
    {
        _replayWarmer = new ReplayWarmer(_options);
        BufferSize.BeginReplay();
    }

    public void EndReplay()
    {
        _replayWarmer = null;
        lock (_gate)
        {
            BufferSize.EndReplay(_layers.Active.Bytes);
        }
    }

    /// <summary>
    /// Begins a batch; the view it returns writes and reads the batch's own writes. Nobody else sees them before
    /// <see cref="Publish"/>, which must follow on the same thread. Blocks while both buffer generations are full.
    /// </summary>
    public WriteView BeginBatch()
    {
        _replayWarmer?.Look(_layers.Disk);
        WaitForRoom();
        _scope.ThrowIfFailed();
        _batchLock.Enter();
        _isBatchOpen = true;
        var tablesTaken = _tables.Taken;
        var layers = PinLayers(out var pin);
        _bytesBeforeBatch = layers.Active.RecordBytes;
        layers.Active.Notes.Ranked.BytesMax = _options.WriteBufferBytes / 4;
        Size.Begin(layers.Active, _published.Sequence);
        _writer.Begin(layers, pin, layers.Disk.RentReader(), _published, tablesTaken);
        return _writer;
    }

    /// <summary>After an exception, on the batch's thread: frees those who wait for the batch. The store flushes nothing more.</summary>
    public void AbandonBatch()
    {
        if (_batchLock.IsHeldByCurrentThread)
        {
            _hasBatchFailed = true;
            _batchLock.Exit();
        }
    }

    /// <summary>Makes the batch visible, atomically, as the state at <paramref name="index"/>.</summary>
    /// <param name="clockMs">The state's own clock after the batch: milliseconds since the Unix epoch, never going back.</param>
    /// <param name="engineState">The engine's own bytes as of this index, which become durable together with it. Copied; at
    /// most <see cref="StoreLimits.EngineStateBytesMax"/>.</param>
    public void Publish(ulong index, ulong term, long clockMs, ReadOnlySpan<byte> engineState = default)
    {
        Invariant.Check(index > _published.Index, "the applied index goes up with every batch", index, _published.Index);
        Invariant.Check(clockMs >= _published.ClockMs, "the state's clock does not go back");
        Invariant.Check(engineState.Length <= StoreLimits.EngineStateBytesMax, "the engine's state is small");
        Invariant.Check(clockMs >= _writer.ClockMs, "a batch ends no earlier than its last command");
        var state = new PublishedState
        {
            Sequence = _writer.Sequence,
            Changes = _layers.Active.Changes,
            AddedItems = _layers.Active.Items.Added.Count,
            Index = index,
            Term = term,
            ClockMs = clockMs,
            ClockOffset = _writer.ClockOffset,
            Revision = _writer.Revision,
            NextCollectionId = _writer.NextCollectionId,
            Databases = _writer.DatabaseTables,
            Pinned = _writer.Pinned,
        };
        _tables.Take(_writer.TablesTaken);
        Size.Add(_layers.Active, state.Sequence, state.Databases, _writer.Sizes is { } sizes ? sizes.Changes : default);
        _writer.End();
        SetPublished(state);
        _layers.Active.Items.Sweep(state.Sequence);
        _publishedEngine.Set(engineState);
        var active = _layers.Active;
        _pace.Charge(active.RecordBytes - _bytesBeforeBatch, active.Bytes);
        if (BufferSize.IsFull(active.Bytes, isFirst: _sealedAt == 0) || active.IsWornOut)
        {
            // Within the batch, so that the request cannot hit the next buffer.
            RequestSeal();
        }

        _isBatchOpen = false;
        _batchLock.Exit();
        Size.End();
    }

    /// <summary>The state's clock stands still, and another server removes what expires. Views show no key whose time has come
    /// nevertheless.</summary>
    /// <param name="timeMs">The present time; null: the clock goes on. Any thread.</param>
    public void HoldClock(Func<long>? timeMs) => _viewTime = timeMs;

    /// <inheritdoc cref="HoldClock"/>
    public bool IsClockHeld => _viewTime is not null;

    /// <summary>Opens a consistent view of the last published state. Dispose it soon: it pins memory and LMDB's pages.</summary>
    public StoreReadView OpenView()
    {
        var view = OpenState();
        if (_viewTime is { } time)
        {
            view.ShowTime(time());
        }

        return view;
    }

    /// <summary>As <see cref="OpenView()"/>, with the engine's own bytes as of that state. Waits for the batch in
    /// progress.</summary>
    public StoreReadView OpenView(out byte[] engineState)
    {
        lock (_batchLock)
        {
            engineState = _publishedEngine.ToArray();
            return OpenState();
        }
    }

    /// <summary>Waits until views show the batch in progress. A single node's read barrier does not: that batch is not acknowledged yet.</summary>
    public void AwaitBatch() => _batchLock.EnterScope().Dispose();

    /// <summary>Runs an action while no other thread can begin or publish a batch.</summary>
    /// <returns>False: the batch in progress has not ended in time, and the action has not run.</returns>
    public bool TryRunWithoutBatch(TimeSpan patience, Action action)
    {
        if (!_batchLock.TryEnter(patience))
        {
            return false;
        }

        try
        {
            action();
            return true;
        }
        finally
        {
            _batchLock.Exit();
        }
    }

    private StoreReadView OpenState()
    {
        var view = t_view is { } cached && cached.BelongsTo(this) ? cached : new StoreReadView(this);
        (t_view, t_secondView) = (t_secondView, null);
        var spin = default(SpinWait);
        while (true)
        {
            var version = Volatile.Read(ref _publishedVersion);
            var layers = PinLayers(out var pin);
            var reader = RentReader(layers, pin);
            var state = _published;
            Volatile.ReadBarrier();
            if ((version & 1) == 0 && version == Volatile.Read(ref _publishedVersion) && ReferenceEquals(layers, _layers) &&
                reader is not null)
            {
                // Nothing was published and no layer came or went meanwhile: LMDB holds nothing of the active buffer,
                // and the state is the one these layers show.
                view.Open(layers, pin, reader, state);
                return view;
            }

            if (reader is not null)
            {
                layers.Disk.ReturnReader(reader);
            }

            layers.Unpin(pin);
            ThrowIfClosed();
            spin.SpinOnce();
        }
    }

    /// <summary>Keys of all databases.</summary>
    public long CountKeys()
    {
        using var view = OpenView();
        var keys = 0L;
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            keys += view.Count;
        }

        return keys;
    }

    /// <summary>Whether some database has a key. It ends at the first one, while <see cref="CountKeys"/> may look up all keys of the buffers.</summary>
    public bool HasKeys()
    {
        using var view = OpenView();
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            using var keys = view.Scan();
            if (keys.MoveNext())
            {
                return true;
            }
        }

        return false;
    }

    public StoreStatus Status
    {
        get
        {
            var layers = _layers;
            var published = ReadPublished();
            var disk = DiskStatistics();
            var durable = DurablePosition;
            lock (_gate)
            {
                return new StoreStatus
                {
                    AppliedIndex = published.Index,
                    AppliedTerm = published.Term,
                    DurableIndex = durable.Index,
                    BufferBytes = layers.Active.Bytes + (layers.Sealed?.Bytes ?? 0),
                    SpilledBytes = layers.Active.SpilledBytes + (layers.Sealed?.SpilledBytes ?? 0),
                    BufferKeys = layers.Active.Keys + (layers.Sealed?.Keys ?? 0),
                    FileBytes = disk.FileBytes,
                    LiveBytes = disk.LiveBytes,
                    Compaction = Compactor.Status,
                    MapBytes = disk.MapBytes,
                    Flushes = _flushes,
                    GuardedFlushes = Interlocked.Read(ref _guardedFlushes),
                    KeyChanges = _writer.KeyChanges,
                    ExpiredKeys = Interlocked.Read(ref _expiredKeys),
                    FlushMicroseconds = _flushMicroseconds,
                    LastFlushUnixMs = _lastFlushUnixMs,
                    BufferSizeBytes = BufferSize.Bytes,
                    StallMicroseconds = (long)WritersWaited.TotalMicroseconds,
                    FlushError = _flushError,
                    Readers = disk.ReadersInUse,
                };
            }
        }
    }

    /// <summary>Flushes for up to <see cref="StoreOptions.StopTime"/>, and closes. The views must be gone, and an install that was begun disposed.</summary>
    /// <exception cref="InvalidOperationException">They are not. The files then stay open, for a guest until its last view ends.</exception>
    public void Dispose()
    {
        RefuseWhileInstalling();
        Compactor.Close();
        if (!StopFlushing())
        {
            return;
        }

        Closing?.Invoke();
        if (_isBatchOpen)
        {
            // It has failed in the middle, and that error is about to stop the node.
            _writer.Abandon();
        }

        _isClosed = true;
        _spares.Dispose();
        var layers = _layers;
        layers.Active.Pins.Retire();
        layers.Sealed?.Pins.Retire();
        try
        {
            CloseReplaced();
            layers.Disk.Dispose();
        }
        catch (InvalidOperationException) when (_scope.IsGuest)
        {
            layers.Disk.CloseAfterReaders(_lock.Dispose);
            throw;
        }

        _lock.Dispose();
    }

    internal StoreNotes Notes => _notes;

    /// <summary>Memory of flushed buffers that waits for the next ones.</summary>
    internal long SpareBytes => _spares.SpareBytes;

    internal ValueLayouts Layouts => _options.Layouts;

    internal void ReturnView(StoreReadView view) => (t_view, t_secondView) = (view, t_view);

    private Layers PinLayers(out Pin pin)
    {
        while (true)
        {
            var layers = _layers;
            if (layers.TryPin(out pin))
            {
                return layers;
            }

            // Taken out of the layers between the two lines: there is a newer set already.
            ThrowIfClosed();
        }
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
        {
            throw new NodeStoppedException("the store is closed");
        }
    }

    // Null when the layers are no longer the store's, which the caller then sees for itself.
    private static DiskReader? RentReader(Layers layers, Pin pin)
    {
        try
        {
            return layers.Disk.TryRentReader();
        }
        catch
        {
            layers.Unpin(pin);
            throw;
        }
    }

    private DiskStatistics DiskStatistics()
    {
        while (true)
        {
            var disk = _layers.Disk;
            try
            {
                return disk.Statistics();
            }
            catch (ObjectDisposedException) when (!ReferenceEquals(disk, _layers.Disk))
            {
                // Replaced between the two lines.
            }
        }
    }

    // Single writer: the thread that holds _batchLock.
    private void SetPublished(in PublishedState state)
    {
        Volatile.Write(ref _publishedVersion, _publishedVersion + 1);
        Volatile.WriteBarrier();
        _published = state;
        _pinned = state.Pinned;
        Volatile.Write(ref _publishedVersion, _publishedVersion + 1);
    }

    private PublishedState ReadPublished()
    {
        var spin = default(SpinWait);
        while (true)
        {
            var version = Volatile.Read(ref _publishedVersion);
            var state = _published;
            Volatile.ReadBarrier();
            if ((version & 1) == 0 && version == Volatile.Read(ref _publishedVersion))
            {
                return state;
            }

            spin.SpinOnce();
        }
    }
}
