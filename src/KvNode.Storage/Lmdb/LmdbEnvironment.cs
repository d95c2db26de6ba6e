using System.Text;
using KvNode.Native;

namespace KvNode.Storage.Lmdb;

/// <summary>One open LMDB directory. Owns the map and both files; dispose after all its transactions.</summary>
/// <remarks>May be shared by threads, except <see cref="Dispose"/>, which nothing may overlap. The same directory must not
/// be open twice in one process (LMDB's rule: the second close would drop the first one's file locks).</remarks>
internal sealed unsafe class LmdbEnvironment : IDisposable
{
    private const int NoMemory = 12;
    private const uint FileMode = 0x180; // rw-------
    private const uint DatabasesMax = 72;

    // The place of "me_map" in MDB_env.
    private const int MapAt = 56;

    // The place of "me_flags", and its bit MDB_FATAL_ERROR.
    private const int FlagsAt = 12;
    private const uint FatalError = 0x8000_0000;

    private readonly Lock _committing = new();
    private readonly string _directory;
    private nint _handle;
    private MappedFile? _map;

    private LmdbEnvironment(nint handle, string directory) => (_handle, _directory) = (handle, directory);

    /// <summary>The map, for a <see cref="TreeReader"/>. The first call may overlap no other.</summary>
    public MappedFile Map => _map ??= FindMap();

    /// <summary>Told when LMDB cannot read on for a read transaction, before the exception is thrown.</summary>
    public Action<Exception>? Damaged { get; init; }

    /// <summary>Bytes of address space the map takes.</summary>
    public long MapBytes => (long)Info().MapSize;

    /// <summary>Bytes of the file up to the last page in use or free for reuse, as of the last commit.</summary>
    public long UsedBytes => ((long)Info().LastPageNumber + 1) * Statistics().PageSize;

    /// <summary>Opens with the largest map that fits: first what is asked, then half of it and so on.</summary>
    /// <param name="directory">Must exist.</param>
    /// <param name="flags">MDB_* flags of mdb_env_open.</param>
    /// <param name="mapBytes">First size tried.</param>
    /// <param name="mapBytesMin">Smallest size tried.</param>
    /// <param name="readersMax">Reader slots.</param>
    /// <param name="damaged">See <see cref="Damaged"/>.</param>
    /// <exception cref="DiskFullException">There is no room for the lock file.</exception>
    /// <exception cref="LmdbException">ENOMEM when not even the smallest fits; else what LMDB says of the files.</exception>
    public static LmdbEnvironment Open(string directory, uint flags, long mapBytes, long mapBytesMin, int readersMax, Action<Exception>? damaged = null)
    {
        using var locks = (flags & LmdbNative.MDB_NOLOCK) == 0 ? LockTable.Prepare(directory, readersMax) : null;
        for (var bytes = Math.Max(mapBytes, mapBytesMin); ; bytes = Math.Max(bytes / 2, mapBytesMin))
        {
            var error = TryOpen(locks?.Folder ?? directory, flags, bytes, readersMax, out var handle);
            if (error == LmdbNative.MDB_SUCCESS)
            {
                locks?.MoveIntoMemory(handle);
                return new LmdbEnvironment(handle, directory) { Damaged = damaged };
            }

            if (error != NoMemory || bytes == mapBytesMin)
            {
                LmdbException.Throw(error, $"open of '{directory}' with a map of {bytes} bytes");
            }
        }
    }

    public LmdbTransaction BeginRead() => Begin(LmdbNative.MDB_RDONLY, "begin of a read transaction");

    /// <summary>Waits for the writer's mutex. The calling thread must also end it.</summary>
    public LmdbTransaction BeginWrite() => Begin(0, "begin of the write transaction");

    public LmdbEnvironmentInfo Info()
    {
        LmdbEnvironmentInfo info;
        LmdbException.ThrowIfError(LmdbNative.mdb_env_info(_handle, &info), "info");
        return info;
    }

    public LmdbStatistics Statistics()
    {
        LmdbStatistics statistics;
        LmdbException.ThrowIfError(LmdbNative.mdb_env_stat(_handle, &statistics), "statistics");
        return statistics;
    }

    public int KeyBytesMax => LmdbNative.mdb_env_get_maxkeysize(_handle);

    public void Dispose()
    {
        if (_handle != 0)
        {
            LmdbNative.mdb_env_close(_handle);
            _handle = 0;
            _map?.Dispose();
        }
    }

    /// <summary>Commits a transaction of this environment.</summary>
    /// <remarks>On a copy-on-write file system even the meta page needs space. LMDB refuses all further transactions when it could not write that
    /// page. But the state before is still whole, so a lack of space takes that refusal back.</remarks>
    /// <returns>0, or the error for which nothing was committed.</returns>
    internal int Commit(nint transaction)
    {
        lock (_committing)
        {
            var error = LmdbNative.mdb_txn_commit(transaction);
            if (error is Linux.ENOSPC or Linux.EDQUOT)
            {
                *(uint*)(_handle + FlagsAt) &= ~FatalError;
            }

            return error;
        }
    }

    /// <summary>For a caller that has met MDB_PANIC: waits for the end of <see cref="Commit"/>, and tells whether to try again.</summary>
    internal bool HasRecovered()
    {
        lock (_committing)
        {
            return (*(uint*)(_handle + FlagsAt) & FatalError) == 0;
        }
    }

    /// <summary>LMDB has no function that tells the address. A record of the main database shows whether the field is the right one.</summary>
    private MappedFile FindMap()
    {
        var start = *(byte**)(_handle + MapAt);
        using var transaction = BeginRead();
        using var cursor = transaction.OpenCursor(LmdbNative.MainDatabase);
        Invariant.Check(cursor.Move(LmdbCursorOperation.First), "an environment has trees before somebody reads them");
        fixed (byte* key = cursor.Key)
        {
            if ((ulong)(key - start) >= (ulong)MapBytes || *(uint*)(start + PageFile.HeaderBytes) != PageFile.Magic)
            {
                throw NativeLibraries.Unfit("the one that is there was built with other options");
            }
        }

        return new MappedFile(Path.Combine(_directory, "data.mdb"), start, (int)Statistics().PageSize);
    }

    private static int TryOpen(string directory, uint flags, long mapBytes, int readersMax, out nint opened)
    {
        opened = 0;
        nint handle;
        var error = LmdbNative.mdb_env_create(&handle);
        if (error != LmdbNative.MDB_SUCCESS)
        {
            return error;
        }

        fixed (byte* path = Encoding.UTF8.GetBytes(directory + '\0'))
        {
            if ((error = LmdbNative.mdb_env_set_maxdbs(handle, DatabasesMax)) == LmdbNative.MDB_SUCCESS &&
                (error = LmdbNative.mdb_env_set_maxreaders(handle, (uint)readersMax)) == LmdbNative.MDB_SUCCESS &&
                (error = LmdbNative.mdb_env_set_mapsize(handle, (nuint)mapBytes)) == LmdbNative.MDB_SUCCESS)
            {
                error = LmdbNative.mdb_env_open(handle, path, flags, FileMode);
            }
        }

        if (error != LmdbNative.MDB_SUCCESS)
        {
            LmdbNative.mdb_env_close(handle);
            return error;
        }

        opened = handle;
        return error;
    }

    private LmdbTransaction Begin(uint flags, string operation)
    {
        ObjectDisposedException.ThrowIf(_handle == 0, this);
        nint transaction;
        var error = LmdbNative.mdb_txn_begin(_handle, 0, flags, &transaction);
        while (error == LmdbNative.MDB_PANIC && HasRecovered())
        {
            error = LmdbNative.mdb_txn_begin(_handle, 0, flags, &transaction);
        }

        LmdbException.ThrowIfError(error, operation);
        return new LmdbTransaction(transaction, this, writes: (flags & LmdbNative.MDB_RDONLY) == 0);
    }
}
