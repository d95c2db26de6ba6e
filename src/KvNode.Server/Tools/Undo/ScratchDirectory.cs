using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvNode.Commands.Stats;
using KvNode.Native;
using KvNode.Raft.Snapshots;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>A new, private directory that lasts for one run of a tool. SIGINT, SIGTERM and SIGHUP delete it too.</summary>
/// <remarks>A run that is killed leaves its directory, with a copy of all keys. So each run deletes such remains in its parent directory. It knows them by
/// their name, their owner, a mark and a lock that nobody holds, and touches nothing else. A second mark says that a run has made the parent.</remarks>
internal sealed class ScratchDirectory : IDisposable
{
    private const string NamePrefix = "kvnode-restore-";

    // PERSISTED: the names of the two marks, which are empty files.
    private const string Mark = "scratch";
    private const string MarkOfOwnParent = "scratch-with-parent";

    // The store's threads may add a file while a signal deletes the directory.
    private const int DeletionAttempts = 5;

    private readonly Lock _deleting = new();
    private readonly string _parent;
    private readonly bool _ownsParent;
    private readonly DirectoryLock _lock;
    private readonly PosixSignalRegistration[] _signals;

    /// <param name="parent">If it is missing, it is made, and deleted in the end.</param>
    /// <param name="interrupted">A signal calls it after the deletion, just before the process ends.</param>
    /// <exception cref="CannotCreateException">The directory above it is missing too, or this user may not write there.</exception>
    public ScratchDirectory(string parent, Action interrupted)
    {
        _parent = Path.TrimEndingDirectorySeparator(Path.GetFullPath(parent));
        Location = Path.Combine(_parent, NamePrefix + RandomNumberGenerator.GetHexString(16, lowercase: true));
        try
        {
            _ownsParent = !Directory.Exists(_parent);
            if (_ownsParent && !Directory.Exists(Path.GetDirectoryName(_parent)))
            {
                throw new DirectoryNotFoundException($"'{Path.GetDirectoryName(_parent)}' is missing");
            }

            _lock = DirectoryLock.Acquire(Location);
            PrivateFiles.Create(Path.Combine(Location, Mark)).Dispose();
            _ownsParent = _ownsParent || DeleteRemains();
            if (_ownsParent)
            {
                PrivateFiles.Create(Path.Combine(Location, MarkOfOwnParent)).Dispose();
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _lock?.Dispose();
            TryDelete();
            throw new CannotCreateException($"cannot make a scratch directory in '{_parent}': {e.Message.TrimEnd('.')}. Name another place with --data", e);
        }

        _signals = Array.ConvertAll([PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP], signal => PosixSignalRegistration.Create(signal, _ =>
        {
            TryDelete();
            interrupted();
        }));
    }

    public string Location { get; }

    /// <exception cref="CannotCreateException">The disk has less free space.</exception>
    public void RequireRoom(long bytes)
    {
        var spare = DiskRoom.Of(Location).SpareBytes;
        if (bytes > spare)
        {
            throw new CannotCreateException($"the restore needs about {InfoFields.Human(bytes)} of scratch space for all keys of that time, "
                + $"and '{_parent}' has {InfoFields.Human(Math.Max(0, spare))} to spare. Name a directory on a larger disk with --data");
        }
    }

    public void Dispose()
    {
        TryDelete();
        _lock.Dispose();
        Array.ForEach(_signals, static signal => signal.Dispose());
    }

    /// <summary>The mark goes last, so the next run completes a deletion that was interrupted.</summary>
    private static void Delete(string directory)
    {
        foreach (var folder in Directory.GetDirectories(directory))
        {
            Directory.Delete(folder, recursive: true);
        }

        Directory.Delete(directory, recursive: true);
    }

    private bool IsOfSameUser(string directory) => new DirectoryInfo(directory).LinkTarget is null && FileStatus.Of(directory)?.User == FileStatus.Of(Location)?.User;

    /// <returns>True: one of those runs has made the parent.</returns>
    private bool DeleteRemains()
    {
        var ownsParent = false;
        foreach (var directory in Directory.GetDirectories(_parent, NamePrefix + "*").Where(directory => directory != Location && IsOfSameUser(directory)))
        {
            ownsParent |= File.Exists(Path.Combine(directory, MarkOfOwnParent));
            try
            {
                if (File.Exists(Path.Combine(directory, Mark)))
                {
                    using var abandoned = DirectoryLock.HoldReadOnly(directory);
                    Delete(directory);
                }
            }
            catch (IOException)
            {
                // Its run is alive, or another one is deleting it.
            }
        }

        return ownsParent;
    }

    /// <summary>The next run deletes what this cannot. Any thread.</summary>
    private void TryDelete()
    {
        lock (_deleting)
        {
            for (var left = DeletionAttempts; left > 0 && Directory.Exists(Location); left--)
            {
                Try(() => Delete(Location));
            }

            if (_ownsParent)
            {
                // This fails if somebody else has put a file there meanwhile.
                Try(() => Directory.Delete(_parent));
            }
        }

        static void Try(Action delete)
        {
            try
            {
                delete();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The result of the tool matters more.
            }
        }
    }
}
