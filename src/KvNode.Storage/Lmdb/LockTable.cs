using KvNode.Native;

namespace KvNode.Storage.Lmdb;

/// <summary>LMDB's mutexes and reader slots. LMDB maps them from <c>lock.mdb</c>, and this class moves them into the process's own memory.</summary>
/// <remarks>A store into a mapped file needs room on the disk, on a copy-on-write file system each time anew. Without room the kernel sends
/// SIGBUS, also to a reader. No other process shares the table, because <see cref="DirectoryLock"/> keeps them out. The portable path leaves the table in its file.</remarks>
internal sealed unsafe class LockTable : IDisposable
{
    private const string LockFile = LmdbEnvironment.LockFile;
    private const string DataFile = LmdbEnvironment.DataFile;

    // The place of "me_txns" in MDB_env.
    private const int TableAt = 64;

    // The table's head has at most four such records, and each reader has one.
    private const int RecordBytes = 64;
    private const int HeadRecords = 4;

    // With less, the disk may be full by the time that LMDB stores into the file.
    private const long FreeBytesMin = 16L << 20;

    private readonly bool _isBorrowed;

    private LockTable(string folder, bool isBorrowed) => (Folder, _isBorrowed) = (folder, isBorrowed);

    /// <summary>The directory for <c>mdb_env_open</c>.</summary>
    public string Folder { get; }

    /// <summary>Finds room for the lock file, into which LMDB stores while it opens. Beside a full disk, a temporary directory has the file and
    /// a link to the data.</summary>
    /// <exception cref="DiskFullException">There is no room anywhere.</exception>
    public static LockTable Prepare(string directory, int readersMax)
    {
        var isFilled = TryFill(directory, readersMax);
        if (isFilled && new Volume(directory).FreeBytes >= FreeBytesMin)
        {
            return new LockTable(directory, isBorrowed: false);
        }

        return TryBorrow("/dev/shm", directory, readersMax) ?? TryBorrow(Path.GetTempPath(), directory, readersMax)
            ?? (isFilled
                ? new LockTable(directory, isBorrowed: false)
                : throw new DiskFullException(Linux.ENOSPC, $"open of '{directory}'", $"no space for {LockFile} there, in /dev/shm or in {Path.GetTempPath()}"));
    }

    /// <summary>Call it when the environment is open, before its first transaction.</summary>
    public void MoveIntoMemory(nint environment)
    {
        var table = *(byte**)(environment + TableAt);
        if (table == null || (nuint)table % (nuint)Environment.SystemPageSize != 0 || *(uint*)table != PageFile.Magic)
        {
            throw NativeLibraries.Unfit("the one that is there was built with other options");
        }

        var head = new ReadOnlySpan<byte>(table, HeadRecords * RecordBytes).ToArray();

        // LMDB's own tools then refuse the open store. We would not see their readers, and overwrite the pages that they read.
        *(uint*)table = 0;
        Libc.ReplaceByMemory(table, (nuint)new FileInfo(Path.Combine(Folder, LockFile)).Length);
        head.CopyTo(new Span<byte>(table, head.Length));
    }

    public void Dispose()
    {
        if (_isBorrowed)
        {
            Directory.Delete(Folder, recursive: true);
        }
    }

    private static LockTable? TryBorrow(string parent, string directory, int readersMax)
    {
        var folder = Path.Combine(parent, "kvnode-" + Path.GetRandomFileName());
        try
        {
            if (Directory.Exists(parent))
            {
                _ = PrivateFiles.CreateDirectory(folder, PrivateFiles.OwnerOnly | UnixFileMode.UserExecute);
                _ = File.CreateSymbolicLink(Path.Combine(folder, DataFile), Path.GetFullPath(Path.Combine(directory, DataFile)));
                if (TryFill(folder, readersMax))
                {
                    return new LockTable(folder, isBorrowed: true);
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller tries another place.
        }

        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }

        return null;
    }

    /// <summary>LMDB would make the file with holes, and learn only by the signal that they have no room.</summary>
    private static bool TryFill(string folder, int readersMax)
    {
        try
        {
            using var file = PrivateFiles.OpenHandle(Path.Combine(folder, LockFile), FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(file, new byte[(HeadRecords + readersMax) * RecordBytes], 0);
            return true;
        }
        catch (IOException e) when (SystemError.IsDiskFull(e))
        {
            return false;
        }
    }
}
