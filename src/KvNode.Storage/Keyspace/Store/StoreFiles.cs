using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The steps of a swap of the store's file, in order; each is announced before it is done.</summary>
internal enum InstallStep
{
    RenameData,
    SyncDirectory,
    RenameLock,
    SwapLayers,
}

/// <summary>The folders of a store, and the swap of its file for one that was built beside it. Any thread.</summary>
/// <remarks>
/// <para>An install or a compaction makes a whole new file, and a crash may come at any moment. A store that took over the new records one by one could
/// start with half of each state. So the swap is one rename, of data.mdb over data.mdb: before it the old state, after it the new one, never a mix.</para>
/// <code>
/// DIR/lmdb/data.mdb, lock.mdb           the state
/// DIR/lmdb.new/data.mdb, lock.mdb       the one that an install builds
/// DIR/lmdb/compact/data.mdb, lock.mdb   the copy that a compaction builds
/// </code>
/// <para>The lock files hold nothing that outlives a process. The new one is renamed too, because a later open of the path must not meet the lock file of the
/// old environment, which may still be open for its readers. A start deletes the two other folders: each is half built, was never swapped in, or is empty.</para>
/// <para>The portable path renames no open file: see <see cref="StoreFolder"/>.</para>
/// </remarks>
internal sealed class StoreFiles(string directory, FileId? dataFileId)
{
    private const string DiskFolder = DataFiles.Store;
    private const string AsideFolder = DataFiles.IncomingStore;
    private const string CompactFolder = "compact";
    private const string DataFile = StoreFolder.DataFile;
    private const string LockFile = StoreFolder.LockFile;

    private readonly NodeScope _scope = NodeScope.Current;

    // Guards the right to the install's folder.
    private readonly Lock _aside = new();
    private volatile bool _isInstalling;
    private bool _isClosed;

    // The file that _dataPath must lead to. A swap changes the name and the id under _naming.
    private readonly Lock _naming = new();
    private string _dataPath = Path.GetFullPath(DataFileIn(directory));
    private FileId? _dataFileId = dataFileId;

    /// <summary>For tests: called before each step; what it throws happens there.</summary>
    public Action<InstallStep>? Failpoint { get; set; }

    /// <summary>On the portable path a swap leaves the folder to the store, and this is a new one afterwards. So is <see cref="CompactionFolder"/>.</summary>
    public string InstallFolder { get; private set; } = Platform.IsPortable ? StoreFolder.NewIn(FolderIn(directory)) : Path.Combine(directory, AsideFolder);

    /// <summary>Inside LMDB's folder, so that it is on the same file system whatever is mounted or linked there.</summary>
    public string CompactionFolder { get; private set; } = Platform.IsPortable ? StoreFolder.NewIn(FolderIn(directory)) : Path.Combine(directory, DiskFolder, CompactFolder);

    /// <summary>The file system of the data file.</summary>
    public Volume Drive => new(Folder);

    public string Folder => FolderIn(directory);

    /// <summary>The copy of a compaction is still in its folder, so it has not become the store's file.</summary>
    public bool HasCompactionFile => File.Exists(Path.Combine(CompactionFolder, DataFile));

    public bool IsInstalling => _isInstalling;

    public static string FolderIn(string directory) => Path.Combine(directory, DiskFolder);

    /// <inheritdoc cref="StoreFolder.Find" path="/exception"/>
    public static string DataFileIn(string directory) => Path.Combine(StoreFolder.Find(FolderIn(directory)), DataFile);

    /// <inheritdoc cref="Store.DeleteFiles"/>
    public static void DeleteFiles(string directory)
    {
        var root = FolderIn(directory);
        StoreFolder.DeleteAll(root);
        Array.ForEach(Directory.Exists(root) ? Directory.GetFiles(root) : [], File.Delete);
    }

    /// <inheritdoc cref="Store.Delete"/>
    public static void Delete(string directory)
    {
        StoreFolder.DeleteAll(FolderIn(directory));
        DeleteIfThere(FolderIn(directory));
        Libc.SyncDirectory(directory);
    }

    public static void DeleteUnfinished(string directory)
    {
        if (Platform.IsPortable)
        {
            StoreFolder.DeleteOthers(FolderIn(directory));
            return;
        }

        DeleteIfThere(Path.Combine(directory, AsideFolder));
        DeleteIfThere(Path.Combine(directory, DiskFolder, CompactFolder));
    }

    /// <inheritdoc cref="Store.FindLostFile"/>
    public string? FindLostFile()
    {
        lock (_naming)
        {
            return FileId.IsLost(_dataPath, _dataFileId) ? _dataPath : null;
        }
    }

    /// <summary>Takes the right to the <see cref="InstallFolder"/>, until <see cref="EndInstall"/>, and clears it.</summary>
    /// <exception cref="InvalidOperationException">Another install has the right, or the store is closed.</exception>
    public void BeginInstall()
    {
        lock (_aside)
        {
            ObjectDisposedException.ThrowIf(_isClosed, typeof(Store));
            if (_isInstalling)
            {
                throw new InvalidOperationException("another snapshot is being installed");
            }

            DeleteIfThere(InstallFolder);
            _isInstalling = true;
        }
    }

    public void EndInstall() => _isInstalling = false;

    /// <summary>No install begins from here on.</summary>
    /// <exception cref="InvalidOperationException">An install has not ended.</exception>
    public void Close()
    {
        lock (_aside)
        {
            if (_isInstalling)
            {
                throw new InvalidOperationException("a snapshot is still being installed");
            }

            _isClosed = true;
        }
    }

    public void DeleteCompactionFolder() => DeleteIfThere(CompactionFolder);

    /// <summary>Makes the open files of a folder the store's, durably. The caller has suspended the <see cref="Flusher"/>, and swaps the layers next.</summary>
    public void Swap(DiskKeyspace disk, string folder)
    {
        var target = FolderIn(directory);
        _scope.ThrowIfFailed();
        Failpoint?.Invoke(InstallStep.RenameData);
        lock (_naming)
        {
            // The rename would hide a deletion that nobody has seen yet.
            if (FileId.IsLost(_dataPath, _dataFileId))
            {
                throw new FileNotFoundException($"the store's file '{_dataPath}' is lost");
            }

            if (Platform.IsPortable)
            {
                MakeCurrent(folder);
            }
            else
            {
                Rename.File(Path.Combine(folder, DataFile), Path.Combine(target, DataFile), overwrite: true);
            }

            _dataFileId = disk.DataFileId;
        }

        Failpoint?.Invoke(InstallStep.SyncDirectory);
        Libc.SyncDirectory(target);
        Failpoint?.Invoke(InstallStep.RenameLock);
        if (!Platform.IsPortable)
        {
            Rename.File(Path.Combine(folder, LockFile), Path.Combine(target, LockFile), overwrite: true);
            disk.MovedTo(target);
        }

        Failpoint?.Invoke(InstallStep.SwapLayers);
    }

    // Under _naming.
    private void MakeCurrent(string folder)
    {
        var root = FolderIn(directory);
        StoreFolder.MakeCurrent(root, folder);
        _dataPath = Path.GetFullPath(Path.Combine(folder, DataFile));
        if (folder == InstallFolder)
        {
            InstallFolder = StoreFolder.NewIn(root);
        }
        else
        {
            CompactionFolder = StoreFolder.NewIn(root);
        }
    }

    private static void DeleteIfThere(string folder)
    {
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
