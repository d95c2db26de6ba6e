using System.Runtime.InteropServices;
using KvNode.Native;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>One open LMDB directory. Owns the map and both files; dispose after all its transactions.</summary>
/// <remarks>May be shared by threads, except <see cref="Dispose"/>, which nothing may overlap. The same directory must not
/// be open twice in one process (LMDB's rule: the second close would drop the first one's file locks).</remarks>
internal sealed unsafe class LmdbEnvironment : IDisposable
{
    /// <summary>Reads a store that nobody writes, and leaves its lock file alone.</summary>
    public const EnvironmentOpenFlags ReadOnlyFlags = EnvironmentOpenFlags.ReadOnly | EnvironmentOpenFlags.NoLock | EnvironmentOpenFlags.NoThreadLocalStorage;

    public const string DataFile = "data.mdb";
    public const string LockFile = "lock.mdb";

    private const int DatabasesMax = 72;

    // The place of "me_map" in MDB_env.
    private const int MapAt = 56;

    // The place of "me_flags", its bits MDB_FATAL_ERROR and MDB_ENV_ACTIVE, and the bits that LMDB shows to its callers.
    private const int FlagsAt = 12;
    private const uint FatalError = 0x8000_0000;
    private const uint Active = 0x2000_0000;
    private const uint PublicFlags = 0x01FF_FFFF;

    private readonly Lock _committing = new();
    private readonly string _directory;
    private readonly LightningEnvironment _environment;
    private readonly int _pageBytes;

    // Null on the portable path, and with a library whose MDB_env looks different.
    private readonly uint* _flags;
    private MappedFile? _map;

    private LmdbEnvironment(LightningEnvironment environment, string directory)
    {
        _environment = environment;
        _directory = directory;
        _pageBytes = (int)environment.EnvironmentStats.PageSize;
        MapBytes = environment.Info.MapSize;
        var flags = (uint*)(Handle + FlagsAt);
        _flags = !Platform.IsPortable && (*flags & (FatalError | Active | PublicFlags)) == (Active | (uint)environment.Flags) ? flags : null;
        if (_flags != null)
        {
            // The first field is "me_fd". LMDB would leave it to each program that a guest's host starts.
            Libc.CloseOnExec(*(int*)Handle);
        }

        using var transaction = environment.BeginTransaction(TransactionBeginFlags.ReadOnly);
        MainDatabase = transaction.OpenDatabase().WithoutFinalizer();
        FreePagesDatabase = transaction.OpenFreePages();
    }

    /// <summary>The unnamed database, whose records describe the trees of the others.</summary>
    public LightningDatabase MainDatabase { get; }

    /// <summary>The database in which LMDB lists its free pages. Only a cursor of a read transaction may look.</summary>
    public LightningDatabase FreePagesDatabase { get; }

    /// <summary>The map, for a <see cref="TreeReader"/>. The first call may overlap no other.</summary>
    public MappedFile Map => _map ??= FindMap();

    /// <summary>Told when LMDB cannot read on for a read transaction, before the exception is thrown.</summary>
    public Action<Exception>? Damaged { get; init; }

    /// <summary>Bytes of address space the map takes.</summary>
    public long MapBytes { get; }

    /// <summary>Bytes of the file up to the last page in use or free for reuse, as of the last commit.</summary>
    public long UsedBytes => (Opened.Info.LastPageNumber + 1) * _pageBytes;

    /// <summary>The number of the transaction that has committed the present state.</summary>
    public nuint NewestTransaction => (nuint)Opened.Info.LastTransactionId;

    /// <summary>LMDB 1.0 takes longer keys than we give it.</summary>
    public int KeyBytesMax => Platform.IsPortable ? Math.Min(Opened.MaxKeySize, PageFile.KeyBytesMax) : Opened.MaxKeySize;

    /// <summary>The address of <c>MDB_env</c>.</summary>
    internal nint Handle => LightningExtras.HandleOf(Opened);

    private LightningEnvironment Opened => _environment.IsOpened ? _environment : throw new ObjectDisposedException(nameof(LmdbEnvironment));

    /// <summary>Opens with the largest map that fits: first what is asked, then half of it and so on.</summary>
    /// <param name="directory">Must exist.</param>
    /// <param name="mapBytes">First size tried.</param>
    /// <param name="mapBytesMin">Smallest size tried.</param>
    /// <param name="readersMax">Reader slots.</param>
    /// <param name="damaged">See <see cref="Damaged"/>.</param>
    /// <exception cref="DiskFullException">There is no room for the lock file.</exception>
    /// <exception cref="LmdbException">ENOMEM when not even the smallest fits; else what LMDB says of the files.</exception>
    public static LmdbEnvironment Open(string directory, EnvironmentOpenFlags flags, long mapBytes, long mapBytesMin, int readersMax, Action<Exception>? damaged = null)
    {
        NativeLibraries.Require();
        using var locks = flags.HasFlag(EnvironmentOpenFlags.NoLock) || Platform.IsPortable ? null : LockTable.Prepare(directory, readersMax);
        for (var bytes = Math.Max(mapBytes, mapBytesMin); ; bytes = Math.Max(bytes / 2, mapBytesMin))
        {
            var configuration = new EnvironmentConfiguration { MapSize = bytes, MaxReaders = readersMax, MaxDatabases = DatabasesMax };
            try
            {
                if (WineFile.IsNeeded && !flags.HasFlag(EnvironmentOpenFlags.ReadOnly))
                {
                    CoverMap(directory, flags, bytes);
                }

                return Open(directory, flags, configuration, locks, damaged);
            }
            catch (LightningException e)
            {
                if (LmdbException.CodeOf(LmdbException.ResultOf(e)) != Linux.ENOMEM || bytes == mapBytesMin)
                {
                    throw LmdbException.Of(e, $"open of '{directory}' with a map of {bytes} bytes");
                }
            }
        }
    }

    public LmdbTransaction BeginRead() => Begin(TransactionBeginFlags.ReadOnly, "begin of a read transaction");

    /// <summary>Waits for the writer's mutex. The calling thread must also end it.</summary>
    public LmdbTransaction BeginWrite()
    {
        _map?.Checked.NoteWrite();
        return Begin(TransactionBeginFlags.None, "begin of the write transaction");
    }

    /// <inheritdoc cref="CheckedPages.NoteValue"/>
    public void NoteValue(ReadOnlySpan<byte> value) => _map?.Checked.NoteValue(value);

    /// <summary>Tells the map's <see cref="CheckedPages"/> the free pages. Their list must be sound, and nobody may have used the map yet.</summary>
    public void NoteFreePages()
    {
        using var transaction = BeginRead();
        using var records = transaction.OpenCursor(FreePagesDatabase);
        for (var more = records.MoveFirst(); more; more = records.MoveNext())
        {
            // A record begins with the number of its pages.
            var words = MemoryMarshal.Cast<byte, ulong>(records.Value);
            foreach (var number in words.Slice(1, (int)words[0]))
            {
                Map.Checked.AddFree(number);
            }
        }
    }

    public void Dispose()
    {
        if (_environment.IsOpened)
        {
            _environment.Dispose();
            _map?.Dispose();
        }
    }

    /// <summary>Commits a transaction of this environment.</summary>
    /// <remarks>On a copy-on-write file system even the meta page needs space. LMDB refuses all further transactions when it could not write that
    /// page. But the state before is still whole, so a lack of space takes that refusal back.</remarks>
    internal MDBResultCode Commit(LightningTransaction transaction)
    {
        lock (_committing)
        {
            var needsSync = Platform.IsPortable && transaction.IsOutermostWrite();
            var result = transaction.Commit();
            if (needsSync && result == MDBResultCode.Success)
            {
                SyncMetaPage();
            }

            if ((int)result is Linux.ENOSPC or Linux.EDQUOT && _flags != null)
            {
                *_flags &= ~FatalError;
            }

            return result;
        }
    }

    /// <summary>Returns if a transaction could not begin for a refusal that <see cref="Commit"/> has taken back. The caller then tries again.</summary>
    internal void ThrowUnlessRecovered(LightningException refusal, string operation)
    {
        if (LmdbException.ResultOf(refusal) != MDBResultCode.Panic || !HasRecovered())
        {
            throw LmdbException.Of(refusal, operation);
        }
    }

    /// <summary>macOS and Windows may leave the meta page in the disk's cache, and the log is trimmed after a commit.</summary>
    private void SyncMetaPage()
    {
        if (LightningDB.Native.Lmdb.mdb_env_sync(Handle, force: true) is var result and not MDBResultCode.Success)
        {
            throw new SyncFailedException("mdb_env_sync", _directory, (int)result);
        }
    }

    /// <summary>Prepares the <see cref="WineFile"/>. LMDB creates a missing one with a map of only its meta pages.</summary>
    private static void CoverMap(string directory, EnvironmentOpenFlags flags, long mapBytes)
    {
        var path = Path.Combine(directory, DataFile);
        if (!File.Exists(path))
        {
            var smallest = new EnvironmentConfiguration { MapSize = PageFile.MetaPages * Environment.SystemPageSize };
            Open(directory, flags, smallest, locks: null, damaged: null).Dispose();
        }

        WineFile.Lengthen(path, mapBytes);
    }

    private bool HasRecovered()
    {
        lock (_committing)
        {
            return _flags != null && (*_flags & FatalError) == 0;
        }
    }

    /// <summary>LMDB 0.9 has no function that tells the address. A record of the main database shows whether the field is the right one.</summary>
    private MappedFile FindMap()
    {
        var start = Platform.IsPortable ? _environment.MapAddress() : *(byte**)(Handle + MapAt);
        using var transaction = BeginRead();
        using var cursor = transaction.OpenCursor(MainDatabase);
        Invariant.Check(cursor.MoveFirst(), "an environment has trees before somebody reads them");
        fixed (byte* key = cursor.Key)
        {
            if ((ulong)(key - start) >= (ulong)MapBytes || *(uint*)(start + PageFile.HeaderBytes) != PageFile.Magic)
            {
                throw NativeLibraries.Unfit("the one that is there was built with other options");
            }
        }

        return new MappedFile(Path.Combine(_directory, DataFile), start, _pageBytes, (ulong)(UsedBytes / _pageBytes));
    }

    private static LmdbEnvironment Open(string directory, EnvironmentOpenFlags flags, EnvironmentConfiguration configuration, LockTable? locks, Action<Exception>? damaged)
    {
        // LightningDB refuses a path of blanks, and leaves an object whose finalizer throws. A full path has a slash.
        var environment = new LightningEnvironment(Path.GetFullPath(locks?.Folder ?? directory), configuration).WithoutFinalizer();
        try
        {
            environment.Open(flags, UnixAccessMode.OwnerRead | UnixAccessMode.OwnerWrite);
            locks?.MoveIntoMemory(LightningExtras.HandleOf(environment));
            return new LmdbEnvironment(environment, directory) { Damaged = damaged };
        }
        catch
        {
            environment.Dispose();
            throw;
        }
    }

    private LmdbTransaction Begin(TransactionBeginFlags flags, string operation)
    {
        while (true)
        {
            try
            {
                return new LmdbTransaction(Opened.BeginTransaction(flags).WithoutFinalizer(), this);
            }
            catch (LightningException e)
            {
                ThrowUnlessRecovered(e, operation);
            }
        }
    }
}
