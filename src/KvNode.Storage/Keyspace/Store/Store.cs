using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The ordered keyspace: a write buffer in memory in front of LMDB, seen by readers as one.</summary>
/// <remarks>
/// <para>A transaction of LMDB for each log entry would sync twice, and rewrite a page for each key. So a SET only goes into a buffer, and a flush later writes
/// many of them in key order. Nothing here is durable before that flush; the log is. A flush commits the data and the index and term that it covers in one
/// transaction, so a replay starts exactly after what LMDB holds.</para>
/// <para>Threads. One thread at a time applies (<see cref="BeginBatch"/> ... <see cref="Publish"/>). Any thread may open
/// views; they see whole batches only (<see cref="PublishedLayers"/>). The thread of the <see cref="Flusher"/> writes LMDB.</para>
/// <para>Layers, newest first: the active buffer, the sealed buffer that is being flushed (or none), LMDB. A view pins
/// the three together. The flush thread commits the sealed buffer to LMDB first and takes it out of the layers
/// afterwards, so a view may find a key in both, never in neither.</para>
/// <para>Replacement. An installed snapshot takes the place of all layers at once (<see cref="Swap"/>). A view keeps the LMDB
/// files it began with, which are closed when the last such view ends.</para>
/// </remarks>
public sealed class Store : IDisposable
{
    // A compaction that waits for a batch looks this often whether the store is being closed.
    private static readonly TimeSpan BatchPatience = TimeSpan.FromMilliseconds(100);

    // Views that are kept for the next readers on the thread. A pass over a client's commands may have two open.
    [ThreadStatic]
    private static StoreReadView? t_view;

    [ThreadStatic]
    private static StoreReadView? t_secondView;

    private readonly StoreOptions _options;
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly DirectoryLock _lock;
    private readonly SpareMemory _spares = new(bytesMax: 0);
    private readonly StoreNotes _notes = new();
    private readonly TablePool _tables = new();
    private readonly BatchLock _batchLock = new();
    private readonly PublishedLayers _published;
    private readonly WriteView _writer;
    private volatile Func<long>? _viewTime;

    // The applying thread's.
    private bool _isBatchOpen;
    private long _bytesBeforeBatch;
    private ReplayWarmer? _replayWarmer;

    /// <summary>The folder of LMDB's files in a data directory.</summary>
    public static string FolderIn(string directory) => StoreFiles.FolderIn(directory);

    /// <inheritdoc cref="StoreFolder.Find" path="/exception"/>
    public static string DataFileIn(string directory) => StoreFiles.DataFileIn(directory);

    /// <summary>Reads every record of a stopped store. The caller holds the directory's <see cref="DirectoryLock"/>.</summary>
    /// <param name="directory">As given to <see cref="Open"/>.</param>
    /// <exception cref="NativeLibraryMissingException">No liblmdb.</exception>
    public static DiskVerifyReport Verify(string directory, ValueLayouts layouts, IJobProgress? progress = null) =>
        DiskVerifier.Verify(StoreFolder.Find(FolderIn(directory)), layouts, progress);

    /// <summary>Deletes a stopped store. The caller holds the directory's <see cref="DirectoryLock"/>.</summary>
    /// <exception cref="IOException">It could not be deleted.</exception>
    public static void Delete(string directory) => StoreFiles.Delete(directory);

    /// <summary>As <see cref="Delete"/>, but the folder stays, because it may be a mount point or a link.</summary>
    public static void DeleteFiles(string directory) => StoreFiles.DeleteFiles(directory);

    /// <summary>Refuses a store that this program's LMDB cannot read. It changes nothing, and needs no lock.</summary>
    /// <inheritdoc cref="StoreFolder.Find" path="/exception"/>
    public static void RequireOwnLayout(string directory) => _ = StoreFolder.Find(FolderIn(directory));

    public static Store Open(string directory, StoreOptions options)
    {
        NativeLibraries.Require();
        var directoryLock = DirectoryLock.Acquire(directory);
        DiskKeyspace? disk = null;
        try
        {
            StoreFiles.DeleteUnfinished(directory);
            var check = new StartCheck(DataFileIn(directory), options.StartScope);
            check.VerifyPages();
            disk = DiskKeyspace.Open(StoreFolder.Find(FolderIn(directory)), options.OfDisk());
            check.VerifyOpened(disk);
            if (check.IndexDamage is { } damage && !IndexRenewal.TryRun(disk, onStep: static () => { }))
            {
                throw damage;
            }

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
        _options = options;
        _lock = directoryLock;
        Files = new StoreFiles(directory, disk.DataFileId);
        BufferSize = new BufferSize(directory, options, _spares);
        var durable = DurableState.Read(disk, out var tablesTaken, out var sizes, _notes);
        Size = new LiveSize(this);
        Size.Reset(sizes, durable.State.Databases);
        _tables.Reset(tablesTaken);
        _published = new PublishedLayers(LayersOf(disk, durable), durable);
        _writer = new WriteView(_notes, Layouts) { Compresses = options.Compresses };
        _writer.Layers.Lost = options.Lost;
        Compactor = new StoreCompactor(this);
        Reserve = new DiskReserve(this);
        Flusher = new Flusher(options, durable, _published, _batchLock, BufferSize, _tables, Size, _notes, Replaced) { SpaceChanged = NoteSpace };
        Flusher.Start();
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
    public bool ReadsReplacedKeys => Size.CountsWrites || Size.Groups is { HasLimits: true } || IsWatcherReading;

    /// <inheritdoc cref="KeyspaceView.ReadsReplacedKey"/>
    public bool ReadsReplacedKey(int database, ReadOnlySpan<byte> key) => Size.CountsWrites || IsWatcherReading || Size.Groups?.FindLimited(database, key) >= 0;

    /// <inheritdoc cref="StoreNotes.IsWatcherReading"/>
    public bool IsWatcherReading { get => _notes.IsWatcherReading; set => _notes.IsWatcherReading = value; }

    /// <inheritdoc cref="StoreNotes.HoldsItemTimes"/>
    public bool HoldsItemTimes => _notes.HoldsItemTimes;

    /// <inheritdoc cref="StoreNotes.ItemTimesInUse"/>
    public FeatureSwitch ItemTimesInUse => _notes.ItemTimesInUse;

    /// <inheritdoc cref="DiskKeyspace.HasColdPages"/>
    public bool HasColdPages => Disk.HasColdPages;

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
            RequestFlush();
        }
    }

    /// <summary>No key that is still to be found by <see cref="WriteView.TakeExpired"/> expires earlier. Any thread.</summary>
    public long NextExpiryMs => _notes.DueKeys.NextMs;

    /// <summary>Sets the function that is called when <see cref="NextExpiryMs"/> has become earlier. It must not block.</summary>
    public void OnEarlierExpiry(Action moved) => _notes.DueKeys.Moved = moved;

    /// <summary>Index of the last entry that LMDB holds durably.</summary>
    public ulong DurableIndex => DurablePosition.Index;

    /// <summary>LMDB's durable state; all its parts are of one moment.</summary>
    public DurableState DurablePosition => Flusher.Durable;

    /// <summary>The state's own clock: the greatest leader time published, milliseconds since the Unix epoch.</summary>
    public long ClockMs => _published.ReadState().ClockMs;

    /// <inheritdoc cref="KeyspaceView.ClockOffset"/>
    public ClockOffset ClockOffset => _published.ReadState().ClockOffset;

    /// <summary>The size at which a write buffer is sealed now. Any thread.</summary>
    public long WriteBufferBytes => BufferSize.Bytes;

    public LiveSize Size { get; }

    public StoreCompactor Compactor { get; }

    public DiskReserve Reserve { get; }

    /// <summary>As of the last published batch; null: there is none. Any thread.</summary>
    public PinnedRecord? Pinned => _published.Pinned;

    /// <summary>Index of the last published batch.</summary>
    public ulong AppliedIndex => _published.ReadState().Index;

    /// <summary>
    /// The reason to refuse new writes now: the disk is full and the buffer cannot be emptied. Null when all is well.
    /// Only new proposals are refused: committed entries must still be applied.
    /// </summary>
    public string? WriteRefusal => Flusher.WriteRefusal;

    /// <summary>As <see cref="WriteRefusal"/>, for committed entries: by now they would fill the memory.</summary>
    public string? EntryRefusal => Flusher.EntryRefusal;

    /// <summary>Why the last flush has failed; null: it has not.</summary>
    public string? FlushError => Flusher.Error;

    /// <summary>The buffer is full, or fills faster than the one before it is flushed. A batch may have to wait then.</summary>
    public bool BatchMayWait => Flusher.BatchMayWait;

    /// <summary>
    /// Memory and disk that newer state has replaced since the store was opened. It only grows. All views together keep at
    /// most its growth since the oldest of them was opened, and the buffers that this one began with.
    /// </summary>
    public long ReplacedBytes => Replaced.Bytes;

    /// <summary>Memory of write buffers that only open views still hold.</summary>
    public long KeptBufferBytes => Replaced.KeptBufferBytes;

    /// <summary>Disk that the flushed keys and values take, without the free pages between them.</summary>
    public long LiveBytes => _published.ReadDiskStatistics().LiveBytes;

    /// <summary>About the length of the file that a compaction would make of the flushed records; rather more than less. It reads no record. Any thread.</summary>
    public long CompactedBytes => CompactedSize.Estimate(_published.ReadDiskStatistics(), Size.IsCounted ? Size.StoredBytes : null);

    /// <summary>The path of the data file, if somebody has deleted, moved or replaced it. Any thread.</summary>
    public string? FindLostFile() => Files.FindLostFile();

    /// <summary>Begins a flush of what is published, and of the present batch. It returns at once.</summary>
    public void RequestFlush() => Flusher.RequestFlush();

    /// <summary>A reader has found damage that the next flush mends. Any thread.</summary>
    public bool HasMendableDamage => Disk.Rotten.HasMendable;

    /// <summary>Runs an action while no flush writes. A flush that waits for disk space would take all that the action frees.</summary>
    public void WithoutFlush(Action action) => Flusher.WithoutFlush(action);

    /// <summary>Flushes what is published and returns when it is durable in LMDB.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public void Checkpoint() => Flusher.Checkpoint();

    /// <summary>The batches until <see cref="EndReplay"/> come from the log. They wait for no flush as long as they fit into both buffers.
    /// No flush begins before <see cref="NoteFirstReply"/> unless it is needed: see <see cref="FlushHold"/>.</summary>
    public void BeginReplay()
    {
        _replayWarmer = new ReplayWarmer(_options);
        BufferSize.BeginReplay();
        Flusher.Hold.BeginReplay();
    }

    public void EndReplay()
    {
        _replayWarmer = null;
        Flusher.EndReplay();
        Flusher.Hold.EndReplay(_published.Layers.BufferBytes, BufferSize.Bytes, _options.FirstReplyWait);
    }

    /// <summary>The node has answered a client, so the replayed writes may be flushed. Any thread, any number of times.</summary>
    public void NoteFirstReply() => Flusher.Hold.End();

    /// <summary>
    /// Begins a batch; the view it returns writes and reads the batch's own writes. Nobody else sees them before
    /// <see cref="Publish"/>, which must follow on the same thread. Blocks while both buffer generations are full.
    /// </summary>
    public WriteView BeginBatch()
    {
        Flusher.WaitForRoom();
        _replayWarmer?.BeginBatch(Disk);
        _scope.ThrowIfFailed();
        _batchLock.Enter();
        _isBatchOpen = true;
        var tablesTaken = _tables.Taken;
        var layers = _published.PinLayers(out var pin);
        _bytesBeforeBatch = layers.Active.RecordBytes;
        layers.Active.Notes.Ranked.BytesMax = _options.WriteBufferBytes / 4;
        Size.Begin(layers.Active, _published.State.Sequence, _published.State.Databases);
        _writer.Begin(layers, pin, layers.Disk.RentReader(), _published.State, tablesTaken);
        return _writer;
    }

    /// <summary>After an exception, on the batch's thread: frees those who wait for the batch. The store flushes nothing more.</summary>
    public void AbandonBatch() => _batchLock.Abandon();

    /// <summary>Makes the batch visible, atomically, as the state at <paramref name="index"/>.</summary>
    /// <param name="clockMs">The state's own clock after the batch: milliseconds since the Unix epoch, never going back.</param>
    /// <param name="engineState">The engine's own bytes as of this index, which become durable together with it. Copied; at
    /// most <see cref="StoreLimits.EngineStateBytesMax"/>.</param>
    public void Publish(ulong index, ulong term, long clockMs, ReadOnlySpan<byte> engineState = default)
    {
        Invariant.Check(index > _published.State.Index, "the applied index goes up with every batch", index, _published.State.Index);
        Invariant.Check(clockMs >= _published.State.ClockMs, "the state's clock does not go back");
        Invariant.Check(engineState.Length <= StoreLimits.EngineStateBytesMax, "the engine's state is small");
        Invariant.Check(clockMs >= _writer.ClockMs, "a batch ends no earlier than its last command");
        var active = _published.Layers.Active;
        var state = new PublishedState
        {
            Sequence = _writer.Sequence,
            Changes = active.Changes,
            AddedItems = active.Items.Added.Count,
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
        Size.Add(active, state.Sequence, state.Databases, _writer.Sizes is { } sizes ? sizes.Changes : default);
        _writer.End();
        _published.Publish(state, engineState);
        active.Items.Sweep(state.Sequence);
        _replayWarmer?.EndBatch();
        var addedBytes = active.RecordBytes - _bytesBeforeBatch;
        Flusher.NoteBatch(active, addedBytes);
        Flusher.Hold.NoteBatch(addedBytes);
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
        using var locked = _batchLock.EnterScope();
        engineState = _published.CopyEngineState();
        return OpenState();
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
        _published.Open(view);
        return view;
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
        return view.ListDatabases().Exists(view.HasKeys);
    }

    public StoreStatus Status
    {
        get
        {
            var layers = _published.Layers;
            var published = _published.ReadState();
            var disk = _published.ReadDiskStatistics();
            var durable = Flusher.Durable;
            var (flushes, flushError) = Flusher.Status;
            return new StoreStatus
            {
                AppliedIndex = published.Index,
                AppliedTerm = published.Term,
                DurableIndex = durable.Index,
                BufferBytes = layers.BufferBytes,
                SpilledBytes = layers.Active.SpilledBytes + (layers.Sealed?.SpilledBytes ?? 0),
                BufferKeys = layers.Active.Keys + (layers.Sealed?.Keys ?? 0),
                FileBytes = disk.FileBytes,
                LiveBytes = disk.LiveBytes,
                ReserveMissingBytes = Reserve.MissingBytes,
                Compaction = Compactor.Status,
                MapBytes = disk.MapBytes,
                Flushes = flushes.Count,
                GuardedFlushes = Flusher.GuardedFlushes,
                KeyChanges = _writer.KeyChanges,
                ExpiredKeys = Flusher.ExpiredKeys,
                FlushMicroseconds = flushes.Microseconds,
                LastFlushUnixMs = flushes.LastUnixMs,
                BufferSizeBytes = BufferSize.Bytes,
                StallMicroseconds = (long)Flusher.WritersWaited.TotalMicroseconds,
                FlushError = flushError,
                Readers = disk.ReadersInUse,
            };
        }
    }

    /// <summary>Flushes for up to <see cref="StoreOptions.StopTime"/>, and closes. The views must be gone, and an install that was begun disposed.</summary>
    /// <exception cref="InvalidOperationException">They are not. The files then stay open, for a guest until its last view ends.</exception>
    public void Dispose()
    {
        Files.Close();
        Compactor.Close();
        if (!Flusher.Stop())
        {
            return;
        }

        Closing?.Invoke();
        if (_isBatchOpen)
        {
            // It has failed in the middle, and that error is about to stop the node.
            _writer.Abandon();
        }

        _published.Close();
        _spares.Dispose();
        var layers = _published.Layers;
        layers.Active.Pins.Retire();
        layers.Sealed?.Pins.Retire();
        try
        {
            Replaced.AwaitDisks();
            layers.Disk.Dispose();
        }
        catch (InvalidOperationException) when (_scope.IsGuest)
        {
            layers.Disk.CloseAfterReaders(_lock.Dispose);
            throw;
        }

        _lock.Dispose();
    }

    internal Flusher Flusher { get; }

    internal StoreFiles Files { get; }

    internal ReplacedState Replaced { get; } = new();

    internal BufferSize BufferSize { get; }

    internal StoreOptions Options => _options;

    internal DiskKeyspace Disk => _published.Layers.Disk;

    internal StoreNotes Notes => _notes;

    /// <summary>Memory of flushed buffers that waits for the next ones.</summary>
    internal long SpareBytes => _spares.SpareBytes;

    internal ValueLayouts Layouts => _options.Layouts;

    internal void ReturnView(StoreReadView view) => (t_view, t_secondView) = (view, t_view);

    /// <inheritdoc cref="StoreFiles.BeginInstall"/>
    /// <returns>The folder.</returns>
    internal string BeginInstall()
    {
        Files.BeginInstall();

        // The snapshot replaces what the compaction copies, and may need its space.
        _ = Compactor.Cancel(CompactionRun.Installing);
        return Files.InstallFolder;
    }

    /// <summary>Puts the finished state, open in the install's folder, in the place of the present one. No batch may be in progress.</summary>
    /// <exception cref="InvalidOperationException">The present state is already further. Nothing was changed.</exception>
    internal void Swap(DiskKeyspace disk)
    {
        Flusher.Suspend(CancellationToken.None);
        var begun = false;
        try
        {
            using var locked = _batchLock.EnterScope();
            var found = new StoreNotes();
            var installed = DurableState.Read(disk, out var tablesTaken, out var sizes, found);
            if (installed.Index < _published.State.Index)
            {
                throw new InvalidOperationException($"the snapshot is of entry {installed.Index}, the state already of {_published.State.Index}");
            }

            begun = true;
            Files.Swap(disk, Files.InstallFolder);
            _options.MadeDurable?.Invoke(installed);
            _notes.HoldsItemTimes |= found.HoldsItemTimes;
            SwapLayers(installed, disk);
            _notes.HoldsLongValues = found.HoldsLongValues;
            _tables.Reset(tablesTaken);
            Size.Reset(sizes, installed.State.Databases);

            // While no flush runs, because the first one may delete what the snapshot has brought.
            Compactor.NoteDataSize();

            // Under the batch lock, so that no batch meets the new layers with the old durable state.
            Flusher.ResumeWith(installed);
        }
        catch (Exception e) when (begun)
        {
            // The files may be the new ones. The flusher stays suspended forever, because a flush would be lost with the old ones.
            _options.Fatal(e);
            throw;
        }
        catch
        {
            Flusher.Resume();
            throw;
        }
    }

    /// <summary>Puts a copy with the very same records in the place of the disk. The caller has suspended the flusher, and this resumes it. Write
    /// buffers stay, and open views keep the old file.</summary>
    /// <param name="closing">The store is being closed, so nobody applies any more.</param>
    /// <returns>Ends when the old file is freed.</returns>
    internal Task SwapCompacted(DiskKeyspace copy, CancellationToken closing)
    {
        try
        {
            Files.Swap(copy, Files.CompactionFolder);
        }
        catch (Exception e)
        {
            if (Files.HasCompactionFile)
            {
                Flusher.Resume();
            }
            else
            {
                // As for an install: a flush would go into a file without a name.
                _options.Fatal(e);
            }

            throw;
        }

        // A batch that has failed in the middle keeps the lock.
        var isLocked = false;
        while (!isLocked && !closing.IsCancellationRequested)
        {
            isLocked = _batchLock.TryEnter(BatchPatience);
        }

        var old = Disk;
        _published.ReplaceDisk(copy);
        if (isLocked)
        {
            _batchLock.Exit();
        }

        Flusher.Resume();
        return Retire(old);
    }

    /// <summary>Closes a keyspace whose file has lost its name, after its last reader, and frees the file in paced steps.</summary>
    internal Task Retire(DiskKeyspace disk) => Replaced.Retire(disk, isUrgent: () => Flusher.IsStopping);

    private void NoteSpace()
    {
        Reserve.Update();
        Compactor.NoteDataSize();
    }

    private Layers LayersOf(DiskKeyspace disk, DurableState durable) => new(new WriteBuffer(durable.State.NextCollectionId, spill: BufferSize.Spill), Sealed: null, disk);

    private void SwapLayers(DurableState installed, DiskKeyspace disk)
    {
        var old = _published.Layers;
        _notes.HoldsLongValues = true;
        _notes.HoldsExpiring = true;
        _notes.DueKeys.Reset();
        _writer.KeyChanges += installed.State.Revision == _published.State.Revision ? 0 : 1;
        _published.ReplaceAll(LayersOf(disk, installed), installed);
        _notes.Counter.Clear();
        _notes.TimedCounter.Clear();
        Replaced.CountOnDisk(old.Disk.FileBytes);
        Replaced.Retire(old.Active);
        if (old.Sealed is { } flushing)
        {
            Replaced.Retire(flushing);
        }

        _ = Retire(old.Disk);
    }
}
