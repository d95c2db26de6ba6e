using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Storage;

namespace KvNode.Server.Upgrade;

/// <summary>Converts the store and the log of release 0.1.0 into today's formats. The README has the order of the steps.</summary>
/// <remarks>The caller holds the locks of both directories.</remarks>
internal sealed class Conversion(string dataDirectory, string logDirectory)
{
    // Each draft stands inside the folder that it replaces, which may be a disk of its own.
    private readonly string _storeFolder = Store.FolderIn(dataDirectory);
    private readonly string _logFolder = EarlierLog.FolderIn(logDirectory);

    /// <summary>False: the directories are those of a new node. The caller needs no lock for this.</summary>
    public bool HasFiles => Directory.Exists(_storeFolder) || Directory.Exists(_logFolder);

    /// <summary>The files are those of release 0.1.0.</summary>
    public bool IsNeeded => EarlierStore.IsMissingIn(dataDirectory) ? EarlierLog.IsIn(logDirectory) : EarlierStore.IsIn(dataDirectory);

    private string StoreDraft => Path.Combine(_storeFolder, "upgrade.draft");

    private string LogDraft => Path.Combine(_logFolder, "upgrade.draft");

    private string LogReady => Path.Combine(_logFolder, "upgrade.ready");

    private string LogMoving => Path.Combine(_logFolder, "upgrade.moving");

    /// <summary>Converts the files. Only when <see cref="IsNeeded"/>.</summary>
    /// <param name="segmentBytes">The size of a file of the new log.</param>
    /// <returns>The number of keys in the store. The log may have more.</returns>
    /// <exception cref="IOException">The files are damaged, or a disk has no room. The next run starts again or goes on.</exception>
    public long Run(long segmentBytes)
    {
        // The earlier program may have run since these were written.
        RemoveDrafts();
        var store = new EarlierStore(dataDirectory);
        var log = new EarlierLog(dataDirectory, logDirectory, store.Applied, store.IsInstalled);
        if (!log.Report.Sound)
        {
            throw new LogCorruptException(log.Report.Findings[^1]);
        }

        RequireRoom(store.CopyBytesNeeded, log.Measure(EarlierEntries.Translate));
        WriteDrafts(store, log, segmentBytes);

        // Before this rename the files are those of release 0.1.0. After it they are today's.
        Rename.File(Path.Combine(Store.FolderIn(StoreDraft), RawStore.FileName), Path.Combine(_storeFolder, RawStore.FileName), overwrite: true);
        _ = TryFinish();
        return store.Keys;
    }

    /// <summary>Takes the steps that are left after the store was replaced. Only when not <see cref="IsNeeded"/>.</summary>
    /// <returns>False: no step was left.</returns>
    public bool TryFinish()
    {
        // With a wrong --data, the store beside this log is another node's.
        var isReady = Directory.Exists(LogReady) && RawStore.FormatOf(_storeFolder) != 0 && EarlierLog.IsCopyFor(dataDirectory, LogReady);
        if (isReady)
        {
            DeleteEarlierLog();
        }

        if (!Directory.Exists(LogMoving))
        {
            return false;
        }

        Libc.SyncDirectory(_logFolder);
        foreach (var segment in Directory.GetFiles(LogMoving))
        {
            Rename.File(segment, Path.Combine(_logFolder, Path.GetFileName(segment)), overwrite: true);
        }

        Libc.SyncDirectory(_logFolder);
        Remove(StoreDraft);
        Remove(LogMoving);
        return true;
    }

    private void WriteDrafts(EarlierStore store, EarlierLog log, long segmentBytes)
    {
        try
        {
            // The store is first, because the log takes smaller segments on a disk that is nearly full.
            store.CopyTo(StoreDraft);
            Libc.SyncDirectory(dataDirectory);
            log.CopyTo(LogDraft, segmentBytes, EarlierEntries.Translate);
            Rename.Directory(LogDraft, LogReady);
            Libc.SyncDirectory(_logFolder);
        }
        catch (IOException e) when (e is not SyncFailedException)
        {
            RemoveDrafts();
            throw new IOException($"the data of release 0.1.0 could not be converted, and is unchanged: {e.Message}", e);
        }
    }

    private void DeleteEarlierLog()
    {
        // The new store must be durable first: the earlier one is of no use without its log.
        Libc.SyncDirectory(_storeFolder);
        foreach (var segment in Directory.GetFiles(_logFolder))
        {
            if (Path.GetExtension(segment) is ".wal" or ".spare" or ".draft")
            {
                File.Delete(segment);
            }
        }

        Libc.SyncDirectory(_logFolder);
        Rename.Directory(LogReady, LogMoving);
    }

    private void RequireRoom(long storeBytes, long logBytes)
    {
        // .NET does not name a directory's device. Two disks of one size are told apart by what is free on them.
        var (data, log) = (DiskOf(Directory.Exists(_storeFolder) ? _storeFolder : dataDirectory), DiskOf(_logFolder));
        var isOneDisk = data.TotalBytes == log.TotalBytes && Math.Abs(data.FreeBytes - log.FreeBytes) <= data.FreeBytes / 1000;
        RequireRoom(dataDirectory, data.FreeBytes, storeBytes + (isOneDisk ? logBytes : 0));
        RequireRoom(logDirectory, log.FreeBytes, logBytes);
    }

    private static void RequireRoom(string directory, long freeBytes, long neededBytes)
    {
        if (freeBytes < neededBytes)
        {
            throw new IOException(
                $"converting the data of release 0.1.0 needs about {(neededBytes >> 20) + 1} MiB of free space on the disk of '{directory}', "
                + $"which has {freeBytes >> 20} MiB. The data is unchanged. Enlarge the disk, or copy the directory to a larger one");
        }
    }

    private static (long FreeBytes, long TotalBytes) DiskOf(string directory)
    {
        var drive = new Volume(Path.GetFullPath(directory));
        return (drive.FreeBytes, drive.TotalBytes);
    }

    private void RemoveDrafts()
    {
        // A log that is called ready must be whole, also after a crash in the middle of its removal.
        Remove(LogDraft);
        if (Directory.Exists(LogReady))
        {
            Rename.Directory(LogReady, LogDraft);
            Libc.SyncDirectory(_logFolder);
            Remove(LogDraft);
        }

        Remove(StoreDraft);
    }

    private static void Remove(string draft)
    {
        if (Directory.Exists(draft))
        {
            Directory.Delete(draft, recursive: true);
            Libc.SyncDirectory(Path.GetDirectoryName(draft)!);
        }
    }
}
