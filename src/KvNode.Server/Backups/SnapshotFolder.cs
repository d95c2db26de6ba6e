using System.Diagnostics;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Backups;

/// <summary>The node's snapshot directory, as the engine asks for it; says in the log what became of each snapshot.</summary>
internal sealed class SnapshotFolder : ISnapshotStore
{
    private readonly SnapshotDirectory _directory;
    private readonly string _root;
    private readonly string _dataDirectory;
    private readonly DiskReserve _reserve;
    private readonly ILogger _log;
    private SnapshotInfo? _newest;

    public SnapshotFolder(NodeOptions options, DiskReserve reserve, ILogger log)
    {
        (_root, _dataDirectory) = (JoinPlaces(options, log), options.DataDirectory);
        _reserve = reserve;
        _directory = new SnapshotDirectory(_root, options.SnapshotsKeep, RoomIn(_root));
        _log = log;
        _newest = _directory.List() is [var newest, ..] ? newest : null;
        Latest = _newest?.Position ?? default;
    }

    public EntryId Latest { get; private set; }

    /// <summary>Complete ones, newest first.</summary>
    public IReadOnlyList<SnapshotInfo> List() => _directory.List();

    /// <summary>The time of the newest backup; 0: there is none. It reads the folder only if somebody has deleted that backup. Any thread.</summary>
    public long FindNewestUnixMs()
    {
        var known = Volatile.Read(ref _newest);
        if (known is not null && !Directory.Exists(Path.Combine(_root, known.Id)))
        {
            // A backup that is written meanwhile wins.
            _ = Interlocked.CompareExchange(ref _newest, _directory.List() is [var newest, ..] ? newest : null, known);
        }

        return Volatile.Read(ref _newest)?.UnixMs ?? 0;
    }

    public string Save(ISnapshotReader reader, CancellationToken end)
    {
        try
        {
            // The same state again would only push an older backup out.
            var id = _directory.List() is [var newest, ..] && newest.Position == reader.Meta.Position ? newest.Id : Write(reader, end);
            DumpFile.Replace(_dataDirectory, Path.Combine(_root, id, SnapshotDirectory.StateFileName), RoomIn(_dataDirectory));
            return id;
        }
        catch (IOException e)
        {
            Log.SnapshotFailed(_log, e.Message);
            throw;
        }
    }

    private string Write(ISnapshotReader reader, CancellationToken end)
    {
        var began = Stopwatch.GetTimestamp();
        var info = _directory.Save(reader, end);
        Latest = info.Position;
        Volatile.Write(ref _newest, info);
        Log.SnapshotWritten(_log, info.Id, (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        return info.Id;
    }

    /// <summary>The room that a backup or an export may take.</summary>
    public DiskRoom RoomIn(string directory) => DiskRoom.Of(Path.GetFullPath(directory)).Leaving(() => _reserve.KeptFreeBytesIn(directory));

    /// <returns>The folder for new backups.</returns>
    private static string JoinPlaces(NodeOptions options, ILogger log)
    {
        var places = new BackupPlaces(options.DataDirectory, options.LogDirectory);
        try
        {
            if (places.Join() is var (link, target))
            {
                Log.BackupsLinked(log, target, link);
            }
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            Log.BackupsNotLinked(log, places.Root, e.Message);
        }

        return places.Root;
    }
}
