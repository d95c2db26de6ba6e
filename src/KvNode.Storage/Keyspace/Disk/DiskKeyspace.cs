using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using KvNode.Native;
using KvNode.Storage.Lmdb;
using LightningDB;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage;

/// <summary>
/// The tables on disk: one LMDB environment, one writer, pooled readers. In each table keys of up to 65,568 bytes in exact
/// byte order, values as opaque bytes.
/// </summary>
/// <remarks>
/// <para>Threads: <see cref="BeginWrite"/>, what it returns, and <see cref="GrowMap"/> belong to one dedicated thread.
/// Readers may be rented by any thread, and used by one at a time. <see cref="Dispose"/>, <see cref="Retire"/> and
/// <see cref="MovedTo"/> may overlap nothing of these but readers.</para>
/// <para>Durability: every commit is LMDB's default, data synced, then the meta page written synchronously. A commit
/// that has returned survives power loss.</para>
/// </remarks>
internal sealed class DiskKeyspace : IDisposable
{
    private const string DataFile = StoreFolder.DataFile;

    // LMDB writes at most 64 pages at once, or one long value: after a short write less than that is free. The margin
    // is for what others free or take meanwhile.
    private const long FreeBytesWhenFull = 16L << 20;

    // With the kernel's readahead, a lookup would read hundreds of pages. Walks read ahead by themselves.
    private const EnvironmentOpenFlags OpenFlags = EnvironmentOpenFlags.NoThreadLocalStorage | EnvironmentOpenFlags.NoReadAhead;

    // The kernel's answers about its cache count for so long.
    private const int CacheLookMilliseconds = 1000;

    private string _directory;
    private readonly DiskOptions _options;
    private readonly DiskReaderPool _pool;
    private readonly ReadVerifier _verifier;
    private readonly DiskWriter _writer;
    private readonly SafeFileHandle _dataFile;
    private LmdbEnvironment _environment;
    private DiskDatabases _databases;
    private volatile LeafIndex _leaves;
    private volatile MappedFile _map;
    private long _nextLookMs;
    private long _usedBytes;
    private nuint _emptyTransaction;
    private bool _isUnexplained;
    private bool _disposed;

    private DiskKeyspace(string directory, DiskOptions options, LmdbEnvironment environment, in DiskDatabases databases)
    {
        _directory = directory;
        _options = options;
        _verifier = new ReadVerifier(options.Damaged);
        Rotten = new RottenRecords(this, _verifier);
        _environment = environment;
        _databases = databases;
        _map = environment.Map;
        _leaves = NewLeaves();
        _pool = new DiskReaderPool(options.ReadersMax, CreateReader);

        // Opened before anything is written, so that it is told of every failed writeback from now on.
        _dataFile = File.OpenHandle(DataPath, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        DataFileId = FileId.Of(_dataFile);
        _writer = new DiskWriter(this, new PageWriter(_dataFile, options), new SplitGuard(options.Guard));
        CoverAllPages();
    }

    /// <summary>Hears of each change of the transactions that begin from now on. Any thread.</summary>
    public IDiskWatcher? Watcher
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public DiskOptions Options => _options;

    /// <summary>The check of the branches, if it is too long for the start. It runs on the writer's thread, and throws if the file must not be written.</summary>
    public Action? BeforeFirstWrite
    {
        get;
        set
        {
            field = value;
            _verifier.TrustsBranches = value is null;
        }
    }

    /// <inheritdoc cref="StoredForms.ExpiryChecksums"/>
    public bool UsesExpiryChecksums { get; set; }

    public FileId? DataFileId { get; }

    public RottenRecords Rotten { get; }

    /// <summary>Not all of the data is in memory: a look at some pages says so, or a read of the last seconds. Cheap; any thread.</summary>
    public bool HasColdPages
    {
        get
        {
            var now = Environment.TickCount64;
            if (Volatile.Read(ref _nextLookMs) is var next && now >= next && Interlocked.CompareExchange(ref _nextLookMs, now + CacheLookMilliseconds, next) == next)
            {
                LookAtCache();
            }

            return now < _map.ColdUntilMs;
        }
    }

    internal MappedFile Map => _map;

    /// <summary>The data file is a symbolic link.</summary>
    public bool IsLinked => new FileInfo(DataPath).LinkTarget is not null;

    public string DataPath => Path.Combine(_directory, DataFile);

    /// <summary>Opens or creates the keyspace in a directory that no other process uses (see
    /// <see cref="DirectoryLock"/>).</summary>
    /// <exception cref="NativeLibraryMissingException">No liblmdb.</exception>
    /// <exception cref="DiskFormatException">Not ours, cut short, or a format this program does not know. Nothing was
    /// changed.</exception>
    /// <exception cref="LmdbException">LMDB or the system refused the files.</exception>
    public static DiskKeyspace Open(string directory, DiskOptions options)
    {
        NativeLibraries.Require();
        _ = PrivateFiles.CreateDirectory(directory);
        CreateIfMissing(directory, options);

        // Before LMDB maps the file: a page behind its end is a SIGBUS, and once the file is long enough again, zeros.
        if (CutFile.Find(Path.Combine(directory, DataFile)) is { } finding)
        {
            throw new DiskFormatException($"the store in '{directory}' is damaged: {finding}", DamagedRecord.Remedy);
        }

        var environment = OpenEnvironment(directory, options);
        try
        {
            if (environment.KeyBytesMax != Layout.LinkBytes)
            {
                throw new DiskFormatException($"this LMDB was built for keys of {environment.KeyBytesMax} bytes; the data " +
                    $"format needs {Layout.LinkBytes}");
            }

            var databases = DiskDatabases.Open(environment, directory);

            // LMDB syncs its files, not the directory that names them.
            Libc.SyncDirectory(directory);
            return new DiskKeyspace(directory, options, environment, databases);
        }
        catch
        {
            environment.Dispose();
            throw;
        }
    }

    /// <inheritdoc cref="LmdbEnvironment.NoteFreePages"/>
    public void NoteFreePages() => _environment.NoteFreePages();

    /// <summary>Begins the write transaction. See <see cref="DiskWriter"/>.</summary>
    public DiskWriter BeginWrite()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ThrowIfWriting();
        BeforeFirstWrite?.Invoke();
        BeforeFirstWrite = null;
        _writer.Begin(_environment.BeginWrite(), _databases);
        return _writer;
    }

    /// <summary>Begins a write transaction that verifies what it changes, and lives with <see cref="Rotten"/> records.</summary>
    /// <remarks>The other ones fill a new file, whose tables need not agree with each other before it is complete.</remarks>
    public DiskWriter BeginFlush()
    {
        var writer = BeginWrite();
        writer.Before.Rotten = Rotten;
        if (Options.VerifiesGaps)
        {
            writer.Before.VerifyGaps();
        }

        return writer;
    }

    /// <summary>Lets the next transaction use the pages that the last one has replaced. LMDB keeps them for its older meta page until one more
    /// commit, so this makes an empty one. The writer's thread only.</summary>
    public void FreeReplacedPages()
    {
        if (_emptyTransaction == NewestTransaction)
        {
            return;
        }

        using var writer = BeginWrite();
        writer.Commit();
        _emptyTransaction = NewestTransaction;
    }

    /// <summary>A reader on what was committed last. Give it back with <see cref="ReturnReader"/>.</summary>
    /// <exception cref="ReadersExhaustedException"><see cref="DiskOptions.ReadersMax"/> are rented.</exception>
    /// <exception cref="ObjectDisposedException">Closed, or failed to reopen after growing the map.</exception>
    /// <remarks>Waits only while the map grows. A thread that already holds a reader may then wait for as long as
    /// <see cref="DiskOptions.GrowWaitMax"/>, until growing gives up.</remarks>
    public DiskReader RentReader() =>
        _pool.TryRent() ?? throw new ObjectDisposedException(nameof(DiskKeyspace), "another state has taken this one's place");

    /// <summary>As <see cref="RentReader"/>; null when the keyspace is retired.</summary>
    public DiskReader? TryRentReader() => _pool.TryRent();

    public void ReturnReader(DiskReader reader) => _pool.Return(reader);

    /// <summary>Doubles the map after a <see cref="MapFullException"/>. No write transaction may be open.</summary>
    /// <exception cref="DiskFullException">Readers were not returned within <see cref="DiskOptions.GrowWaitMax"/>, or the
    /// address space does not allow more. Everything is as before; try again later.</exception>
    /// <exception cref="LmdbException">The environment could not be opened again at all; stop the node.</exception>
    /// <remarks>The environment is closed and opened again rather than resized in place: mdb_env_set_mapsize unmaps first,
    /// and when the larger map is then refused (ulimit -v), the open environment is left without any. Reopening can fall
    /// back to the old size.</remarks>
    public void GrowMap()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ThrowIfWriting();
        if (FileId.IsLost(DataPath, DataFileId))
        {
            // LMDB would open another file, or make an empty one.
            throw new FileNotFoundException($"'{DataPath}' is lost");
        }

        if (!_pool.TryTakeAll(_options.GrowWaitMax))
        {
            throw new DiskFullException((int)MDBResultCode.MapFull, "growing the map",
                $"readers were not returned within {_options.GrowWaitMax.TotalSeconds:0.#} s: a backup or a slow client holds an old state");
        }

        var before = _environment.MapBytes;
        try
        {
            _environment.Dispose();
            _environment = LmdbEnvironment.Open(_directory, OpenFlags, before * 2, before, _options.ReadersMax + 1, _options.Damaged);
            _databases = DiskDatabases.Open(_environment, _directory);
            _map = _environment.Map;
            NoteFreePages();
            _leaves = NewLeaves();
        }
        catch
        {
            _pool.CloseForEver("the data directory could not be opened again after the map was to grow");
            throw;
        }

        _pool.Reopen();
        if (_environment.MapBytes <= before)
        {
            throw new DiskFullException(Linux.ENOMEM, "growing the map", $"the address space allows no more than {before} bytes (ulimit -v)");
        }
    }

    /// <summary>Takes numbers from LMDB and the file system; a few microseconds.</summary>
    /// <remarks>Any thread. Rents a reader for a moment, which is what keeps the environment open meanwhile; errors as for
    /// <see cref="RentReader"/>.</remarks>
    public DiskStatistics Statistics()
    {
        var reader = RentReader();
        try
        {
            var (records, liveBytes, valuePageBytes) = reader.SumTables();
            return new DiskStatistics
            {
                FileBytes = FileBytes,
                UsedBytes = _environment.UsedBytes,
                MapBytes = _environment.MapBytes,
                LiveBytes = liveBytes,
                ValuePageBytes = valuePageBytes,
                Records = records,
                ReadersInUse = _pool.InUse - 1,
            };
        }
        finally
        {
            _pool.Return(reader);
        }
    }

    /// <summary>Bytes of the pages that the last commit replaced. LMDB does not use them again while an older reader is out. The
    /// writer's thread only, which has a reader slot of its own.</summary>
    /// <remarks>LMDB's list of free pages has one record for each commit that freed some. The record begins with their
    /// number.</remarks>
    public long LastReplacedBytes
    {
        get
        {
            using var transaction = _environment.BeginRead();
            using var cursor = transaction.OpenCursor(_environment.FreePagesDatabase);
            return cursor.MoveLast()
                ? MemoryMarshal.Read<long>(cursor.Value) * transaction.Statistics(_environment.FreePagesDatabase).PageSize
                : 0;
        }
    }

    /// <summary>Length of the data file; under Wine, without the end that has never held a page. Any thread.</summary>
    public long FileBytes => WineFile.IsNeeded ? Volatile.Read(ref _usedBytes) : RandomAccess.GetLength(_dataFile);

    /// <summary>Closes the files. All readers must be returned and no write transaction open.</summary>
    /// <exception cref="InvalidOperationException">They are not, even after <see cref="DiskOptions.GrowWaitMax"/>. Then the
    /// files stay open: unmapping under a reader would end the process.</exception>
    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        ThrowIfWriting();

        if (!_pool.TryTakeAll(_options.GrowWaitMax))
        {
            throw new InvalidOperationException($"{_pool.InUse} disk readers are not returned");
        }

        _disposed = true;
        _pool.CloseForEver("the store is closed");
        _environment.Dispose();
        _dataFile.Dispose();
    }

    /// <summary>After <see cref="Dispose"/> has given up: lets no new reader in, and closes the files when the last one has been returned.</summary>
    public void CloseAfterReaders(Action closed)
    {
        ThrowIfWriting();
        _disposed = true;
        _pool.Retire(NodeWork.NewThread("kv-retire", () =>
        {
            _environment.Dispose();
            _dataFile.Dispose();
            closed();
        }).Start);
    }

    private void ThrowIfWriting()
    {
        if (_writer.IsActive)
        {
            throw new InvalidOperationException("the disk writer's transaction is not ended");
        }
    }

    /// <summary>The files have been renamed into another directory while open.</summary>
    public void MovedTo(string directory)
    {
        ThrowIfWriting();

        _directory = directory;
    }

    /// <summary>Lets no new reader in, and closes the files when the last one has been returned, on a thread of its own:
    /// unmapping and the freeing of an unlinked file may take long. No write transaction may be open.</summary>
    /// <param name="isUrgent">True: the rest of the file is freed at once.</param>
    /// <returns>Ends when the files are closed.</returns>
    public Task Retire(Func<bool>? isUrgent = null)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        ThrowIfWriting();
        _disposed = true;
        var closed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var closing = NodeWork.NewThread("kv-retire", () =>
        {
            _map.DropMappings(_environment.UsedBytes);
            _environment.Dispose();
            LargeFile.Close(_dataFile, isUrgent);
            if (Platform.IsPortable)
            {
                StoreFolder.DeleteIfReplaced(_directory);
            }

            closed.SetResult();
        });
        _pool.Retire(closing.Start);
        return closed.Task;
    }

    /// <summary>A reader of the state that the write transaction began with. It ends with the transaction.</summary>
    internal DiskReader ReaderOf(LmdbTransaction write) => new(write, _environment, _databases, _verifier);

    /// <summary>The disk takes writes. Readers that are rented from now on show the new state.</summary>
    internal void OnCommitted()
    {
        _pool.NoteCommit();
        _isUnexplained = false;
        _leaves = NewLeaves();
        CoverAllPages();
    }

    /// <summary>The number of the transaction that has committed the present state.</summary>
    internal nuint NewestTransaction => _environment.NewestTransaction;

    /// <summary>The index for readers of the state that this transaction has committed; null when a newer one has taken its place.</summary>
    internal LeafIndex? LeavesOf(nuint transaction) => _leaves is var leaves && leaves.Transaction == transaction ? leaves : null;

    /// <summary>Makes the file as long as its meta page says. LMDB does not write a last page that was taken and freed in
    /// one transaction, and <see cref="CutFile"/> would then have to look for it.</summary>
    internal void CoverAllPages()
    {
        var used = _environment.UsedBytes;
        Volatile.Write(ref _usedBytes, used);
        if (RandomAccess.GetLength(_dataFile) < used)
        {
            RandomAccess.SetLength(_dataFile, used);
        }
    }

    /// <summary>Says what a failure before the commit means. LMDB writes then only when a transaction outgrows its list
    /// of changed pages, and syncs nothing.</summary>
    [DoesNotReturn]
    internal void ThrowWriteFailed(MDBResultCode result, string operation)
    {
        var error = LmdbException.CodeOf(result);
        var isFull = IsDiskFull(error);
        if (isFull || (error == Linux.EIO && !_isUnexplained))
        {
            _isUnexplained = !isFull;
            throw new DiskFullException(error, operation, isFull ? "no space left for the data file" : "a write to the data file was cut short");
        }

        LmdbException.Throw(result, operation);
    }

    /// <summary>Says what a failed commit means; the transaction is gone in every case.</summary>
    /// <exception cref="SyncFailedException">A sync failed. Fatal.</exception>
    /// <remarks>
    /// mdb_txn_commit writes the pages, syncs them, writes the meta page, and returns one errno for all three:
    /// <list type="bullet">
    /// <item>A refused write (ENOSPC, EDQUOT, or a short write, reported as EIO) lost nothing: the pages it would have
    /// filled belong to nobody. Trying again is right.</item>
    /// <item>A failed sync is fatal, whatever its errno: on a full loop device fdatasync answers ENOSPC too. The kernel
    /// reports a failed writeback once to every open file description, so a sync of our own on a descriptor opened
    /// beforehand still hears of the one LMDB was told.</item>
    /// <item>A meta page that failed for another reason than space is fatal: LMDB answers MDB_PANIC to every later begin.</item>
    /// </list>
    /// The remaining case is EIO with space on the disk. A disk that gets space again cuts the write under way short, and
    /// the space is there when we look. So the first such error is tried again. The next one is fatal if no commit came
    /// between. Were a failed sync ever taken for a full disk, nothing would be lost all the same: what was committed before
    /// was synced before, and the next attempt writes all its pages anew.
    /// </remarks>
    [DoesNotReturn]
    internal void ThrowCommitFailed(MDBResultCode error)
    {
        if (LmdbException.CodeOf(error) > 0)
        {
            Libc.SyncData(_dataFile, DataPath);
            _environment.BeginWrite().Dispose();
        }

        ThrowWriteFailed(error, "commit");
    }

    /// <summary>
    /// Makes the data file aside, durable with its databases in it, and renames it into place. LMDB writes the first pages
    /// of a new file without a sync: a power failure just then would leave a file that LMDB refuses for ever.
    /// </summary>
    private static void CreateIfMissing(string directory, DiskOptions options)
    {
        var aside = Path.Combine(directory, "new");
        if (Directory.Exists(aside))
        {
            Directory.Delete(aside, recursive: true);
        }

        var target = Path.Combine(directory, DataFile);
        if (File.Exists(target))
        {
            return;
        }

        _ = PrivateFiles.CreateDirectory(aside);
        using (var environment = OpenEnvironment(aside, options))
        {
            _ = DiskDatabases.Open(environment, aside);
        }

        Rename.File(Path.Combine(aside, DataFile), target, overwrite: true);
        Libc.SyncDirectory(directory);
        Directory.Delete(aside, recursive: true);
    }

    private static LmdbEnvironment OpenEnvironment(string directory, DiskOptions options)
    {
        var file = new FileInfo(Path.Combine(directory, DataFile));
        var sizes = MapSizes.For(options.MapBytes, options.MapBytesFloor, file.Exists ? file.Length : 0);
        return LmdbEnvironment.Open(directory, OpenFlags, sizes.FirstBytes, sizes.LeastBytes, options.ReadersMax + 1, options.Damaged);
    }

    private bool IsDiskFull(int error) => error is Linux.ENOSPC or Linux.EDQUOT ||
        (error == Linux.EIO && !new Volume(_directory).HasRoomFor(FreeBytesWhenFull));

    private LeafIndex NewLeaves() => new(NewestTransaction, _environment.UsedBytes, _map);

    private void LookAtCache()
    {
        _map.Forget();
        if (_pool.TryRentSpare() is not { } reader)
        {
            return;
        }

        try
        {
            reader.SamplePages();
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // The reader has reported it. The caller's own keys may be in other pages.
        }
        finally
        {
            _pool.Return(reader);
        }
    }

    private DiskReader CreateReader()
    {
        var reader = new DiskReader(_environment.BeginRead(), _environment, _databases, _verifier, this);
        if (Options.VerifiesGaps)
        {
            reader.VerifyGaps();
        }

        reader.End();
        reader.DropSnapshot();
        return reader;
    }
}
