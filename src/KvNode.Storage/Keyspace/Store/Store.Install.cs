using KvNode.Native;

namespace KvNode.Storage;

// Replacing the whole state by a snapshot: built aside from its bytes (Snapshots/StoreInstall.cs), swapped in here.
//
//   DIR/lmdb/data.mdb, lock.mdb           the state
//   DIR/lmdb.new/data.mdb, lock.mdb       the one being built
//
// On disk the swap is one rename, of data.mdb over data.mdb: before it the old state, after it the new one, never a mix.
// The lock files hold nothing that outlives a process; the new one is renamed too, because a later open of the path must
// not meet the lock file of the old environment, which may still be open for its readers. A start deletes lmdb.new: it
// is half built, or was never swapped in, or empty.
//
// A compaction (CompactionRun.cs) builds its file in DIR/lmdb/compact, and swaps it in by the same rename. It replaces the disk alone.
public sealed partial class Store
{
    private const string AsideFolder = "lmdb.new";
    private const string CompactFolder = "compact";
    private const string DataFile = "data.mdb";
    private const string LockFile = "lock.mdb";

    private static readonly TimeSpan ReplacedWaitMax = TimeSpan.FromSeconds(10);

    // Environments that were replaced and may still have readers. Under _gate.
    private readonly List<Task> _replaced = [];

    // Under _gate.
    private bool _installing;

    // The file that _dataPath must lead to. A swap changes the name and the id under _naming.
    private readonly Lock _naming = new();
    private readonly string _dataPath;
    private FileId? _dataFileId;

    /// <summary>The steps of an install's commit, in order; each is announced before it is done.</summary>
    internal enum InstallStep
    {
        RenameData,
        SyncDirectory,
        RenameLock,
        SwapLayers,
    }

    /// <summary>For tests: called before each step; what it throws happens there.</summary>
    internal Action<InstallStep>? InstallFailpoint { get; set; }

    /// <summary>One for each environment that was replaced lately; ends when its last view has and its files are
    /// closed.</summary>
    internal IReadOnlyList<Task> Replaced
    {
        get
        {
            lock (_gate)
            {
                return [.. _replaced];
            }
        }
    }

    public StoreCompactor Compactor { get; }

    /// <summary>Inside LMDB's folder, so that it is on the same file system whatever is mounted or linked there.</summary>
    internal string CompactionFolder => Path.Combine(_directory, DiskFolder, CompactFolder);

    internal bool IsInstalling => Volatile.Read(ref _installing);

    /// <summary>Writers get this part of the next buffer's room during a flush that begins from now on. A compaction that is about to pause flushing
    /// keeps the rest for <see cref="PaceWriters"/>.</summary>
    internal double FlushShare
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = 1;

    /// <summary>While flushing is paused: how soon the writers run out of room, see <see cref="WriteBack.Urgency"/>.</summary>
    internal double WritersUrgency => _pace.UrgencyAt(_layers.Active.Bytes);

    internal bool IsFlushing
    {
        get
        {
            lock (_gate)
            {
                return _flushing;
            }
        }
    }

    internal DiskKeyspace Disk => _layers.Disk;

    /// <summary>The last flush has left records that nobody can see, and the next ones remove them.</summary>
    internal bool HasRemovals => Volatile.Read(ref _hasRemovals);

    internal StoreOptions Options => _options;

    internal long MapBytes => _options.MapBytes;

    internal bool Compresses => _options.Compresses;

    internal Action<Exception> Fatal => _options.Fatal;

    /// <summary>The path of the data file, if somebody has deleted, moved or replaced it. Any thread.</summary>
    public string? FindLostFile()
    {
        lock (_naming)
        {
            return FileId.IsLost(_dataPath, _dataFileId) ? _dataPath : null;
        }
    }

    /// <summary>Takes the right to the directory beside, until <see cref="EndAside"/>, and clears it.</summary>
    /// <exception cref="InvalidOperationException">It is taken.</exception>
    internal string BeginAside()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_stopping, this);
            if (_installing)
            {
                throw new InvalidOperationException("another snapshot is being installed");
            }

            DeleteIfThere(Path.Combine(_directory, AsideFolder));
            _installing = true;
        }

        // The snapshot replaces what the compaction copies, and may need its space.
        _ = Compactor.Cancel(CompactionRun.Installing);
        return Path.Combine(_directory, AsideFolder);
    }

    internal void EndAside()
    {
        lock (_gate)
        {
            _installing = false;
        }
    }

    /// <summary>Puts the finished state, open in the directory beside, in the place of the present one. No batch may be in
    /// progress.</summary>
    /// <exception cref="InvalidOperationException">The present state is already further. Nothing was changed.</exception>
    internal void Swap(DiskKeyspace disk)
    {
        PauseFlushing(CancellationToken.None);
        var begun = false;
        try
        {
            lock (_batchLock)
            {
                var found = new StoreNotes();
                var state = DurableState.Read(disk, out var tablesTaken, out var sizes, found);
                if (state.State.Index < _published.Index)
                {
                    throw new InvalidOperationException(
                        $"the snapshot is of entry {state.State.Index}, the state already of {_published.Index}");
                }

                begun = true;
                SwapOnDisk(disk, Path.Combine(_directory, AsideFolder));
                Step(InstallStep.SwapLayers);
                _notes.HoldsItemTimes |= found.HoldsItemTimes;
                SwapLayers(state, disk);
                _notes.HoldsLongValues = found.HoldsLongValues;
                _tables.Reset(tablesTaken);
                _hasRemovals = false;
                Size.Reset(sizes, state.State.Databases);
            }
        }
        catch (Exception e) when (begun)
        {
            // The files may be the new ones: flushing goes on to pause for ever, for it would be lost with the old ones.
            _options.Fatal(e);
            throw;
        }
        catch
        {
            ResumeFlushing();
            throw;
        }

        ResumeFlushing();
    }

    /// <summary>Puts a copy with the very same records in the place of the disk. The caller has paused flushing, and this resumes it. Write
    /// buffers stay, and open views keep the old file.</summary>
    /// <param name="closing">The store is being closed, so nobody applies any more.</param>
    /// <returns>Ends when the old file is freed.</returns>
    internal Task SwapCompacted(DiskKeyspace copy, CancellationToken closing)
    {
        try
        {
            SwapOnDisk(copy, CompactionFolder);
            Step(InstallStep.SwapLayers);
        }
        catch (Exception e)
        {
            if (File.Exists(Path.Combine(CompactionFolder, DataFile)))
            {
                ResumeFlushing();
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
            isLocked = _batchLock.TryEnter(BatchWaitMilliseconds);
        }

        var old = _layers.Disk;
        lock (_gate)
        {
            _layers = _layers with { Disk = copy };
        }

        if (isLocked)
        {
            _batchLock.Exit();
        }

        ResumeFlushing();
        return Retire(old);
    }

    /// <summary>Closes a keyspace whose file has lost its name, after its last reader, and frees the file in paced steps.</summary>
    internal Task Retire(DiskKeyspace disk)
    {
        lock (_gate)
        {
            _ = _replaced.RemoveAll(static closed => closed.IsCompleted);
            _replaced.Add(disk.Retire(isUrgent: () => Volatile.Read(ref _stopping)));
            return _replaced[^1];
        }
    }

    internal void DeleteCompactionFolder() => DeleteIfThere(CompactionFolder);

    /// <summary>Waits for the flush in progress. No other one begins, and nobody else pauses, until <see cref="ResumeFlushing"/>.</summary>
    internal void PauseFlushing(CancellationToken cancellation)
    {
        lock (_gate)
        {
            while (_swapping)
            {
                WaitAtGate(cancellation);
            }

            _swapping = true;
            Monitor.PulseAll(_gate);
            try
            {
                while (_flushing || _flushThreadEnded)
                {
                    WaitAtGate(cancellation);
                }
            }
            catch
            {
                ResumeFlushing();
                throw;
            }
        }
    }

    /// <summary>While flushing is paused: the rest of the writers' room must last until it resumes.</summary>
    internal void BeginPacing() => _pace.Begin(sealedBytes: 0);

    /// <summary>After that: gives the writers room as if a flush had come so far, from 0 to 1.</summary>
    internal void PaceWriters(double part) => _pace.Report(part);

    internal void ResumeFlushing()
    {
        lock (_gate)
        {
            if (!_flushing)
            {
                _pace.End();
            }

            _swapping = false;
            Monitor.PulseAll(_gate);
        }
    }

    private static void DeleteUnfinished(string directory)
    {
        DeleteIfThere(Path.Combine(directory, AsideFolder));
        DeleteIfThere(Path.Combine(directory, DiskFolder, CompactFolder));
    }

    private static void DeleteIfThere(string folder)
    {
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private void Step(InstallStep step) => InstallFailpoint?.Invoke(step);

    private void WaitAtGate(CancellationToken cancellation)
    {
        ObjectDisposedException.ThrowIf(_flushThreadEnded, this);
        cancellation.ThrowIfCancellationRequested();
        _ = Monitor.Wait(_gate, BatchWaitMilliseconds);
    }

    private void SwapOnDisk(DiskKeyspace disk, string aside)
    {
        var target = Path.Combine(_directory, DiskFolder);
        _scope.ThrowIfFailed();
        Step(InstallStep.RenameData);
        lock (_naming)
        {
            File.Move(Path.Combine(aside, DataFile), Path.Combine(target, DataFile), overwrite: true);
            _dataFileId = disk.DataFileId;
        }

        Step(InstallStep.SyncDirectory);
        Libc.SyncDirectory(target);
        Step(InstallStep.RenameLock);
        File.Move(Path.Combine(aside, LockFile), Path.Combine(target, LockFile), overwrite: true);
        disk.MovedTo(target);
    }

    // Readers see all of it or nothing: they look at the version before and after they take layers and state.
    private void SwapLayers(DurableState state, DiskKeyspace disk)
    {
        var old = _layers;
        _notes.HoldsLongValues = true;
        _notes.HoldsExpiring = true;
        _notes.DueKeys.Reset();
        Volatile.Write(ref _publishedVersion, _publishedVersion + 1);
        Volatile.WriteBarrier();
        lock (_gate)
        {
            _layers = new Layers(new WriteBuffer(state.State.NextCollectionId, spill: BufferSize.Spill), Sealed: null, disk);
            _durable = _sealedState = state;
            BufferSize.NoteFlushed();
            _flushError = null;
        }

        _writer.KeyChanges += state.State.Revision == _published.Revision ? 0 : 1;
        _published = state.State;
        _pinned = _published.Pinned;
        Volatile.Write(ref _publishedVersion, _publishedVersion + 1);
        _publishedEngine.Set(state.EngineState.Span);
        _notes.Counter.Clear();
        _notes.TimedCounter.Clear();
        CountReplacedOnDisk(old.Disk.FileBytes);
        LetGo(old.Active);
        if (old.Sealed is { } flushing)
        {
            LetGo(flushing);
        }

        _ = Retire(old.Disk);
    }

    private void RefuseWhileInstalling()
    {
        lock (_gate)
        {
            if (_installing)
            {
                throw new InvalidOperationException("a snapshot is still being installed");
            }
        }
    }

    private void CloseReplaced()
    {
        if (!Task.WaitAll([.. Replaced], ReplacedWaitMax))
        {
            throw new InvalidOperationException("views of a state that was replaced are not disposed");
        }
    }
}
