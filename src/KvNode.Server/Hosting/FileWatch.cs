using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Stops a node whose store, log or identity has lost its name, and rescues the data of a single node.</summary>
/// <remarks>
/// <para>Linux lets a process go on with a file that was deleted, moved or replaced. The node would acknowledge writes that no start can find.
/// So it compares its paths with its open files once a second, at its stop, and at each fatal error, which may be the loss's first effect.</para>
/// <para>The state of a single node then exists only in this process. It writes a backup while the store takes no batch. A write is
/// acknowledged after its batch, so the backup has all that were.</para>
/// <para>The program does that in its handler of fatal errors, and exits there. A guest's handler returns, so a guest does it in its stop.</para>
/// </remarks>
/// <param name="fatal">See <see cref="FatalExit.NewHandler"/>.</param>
internal sealed class FileWatch(string dataDirectory, Action<Exception> fatal, ILogger log)
{
    // The working directory may be deleted too, and a link may lead nowhere then.
    private readonly string _directory = RealPath.Of(dataDirectory);
    private readonly NodeScope _scope = NodeScope.Current;

    // The program's thread that handles a fatal error never releases it.
    private readonly Lock _ending = new();
    private readonly Lock _polling = new();
    private volatile Parts? _parts;
    private volatile string? _loss;
    private volatile bool _isStopping;
    private bool _isHandled;

    /// <summary>A guest's stop takes as long as its backup.</summary>
    public bool HasLoss => _loss is not null;

    private LossMark Mark => new(_directory);

    /// <summary>Call it when the node has replayed its log.</summary>
    public void Begin(Parts parts)
    {
        parts.Store.Closing = OnStoreClosing;
        _parts = parts;
    }

    /// <summary>The node's handler of fatal errors. Any thread.</summary>
    public void Fail(Exception cause)
    {
        if (_scope.IsGuest)
        {
            fatal(cause);
            return;
        }

        lock (_ending)
        {
            HandleLoss();
            fatal(cause);
        }
    }

    /// <returns>False: the node is ending, or an earlier call still waits for the disk.</returns>
    public bool Poll()
    {
        if (HasLoss || !_polling.TryEnter())
        {
            return false;
        }

        try
        {
            if ((FindLoss() ?? RenewLocks()) is not { } loss)
            {
                return true;
            }

            _parts!.Engine.Fail(new FilesLostException($"{loss}. The node's log says what to do"));
            return false;
        }
        finally
        {
            _polling.Exit();
        }
    }

    /// <summary>The first step of a stop, because later ones may fail at a missing directory.</summary>
    public void BeginStop()
    {
        _isStopping = true;
        if (FindLoss() is { } loss)
        {
            Fail(new FilesLostException($"{loss}. The node's log says what to do"));
        }
    }

    private void OnStoreClosing()
    {
        BeginStop();
        lock (_ending)
        {
            // A guest that has failed makes no file in its own scope.
            NodeScope.RunOutside(HandleLoss);
            _parts = null;
        }
    }

    private string? FindLoss()
    {
        if (!HasLoss && _parts is { } parts && (parts.Store.FindLostFile() ?? parts.Engine.FindLostFile()) is { } path)
        {
            _loss = $"'{path}' was deleted, moved or replaced while the node ran";
        }

        return _loss;
    }

    /// <summary>A deleted lock file loses no data, unless a second node has used the chance.</summary>
    private string? RenewLocks()
    {
        try
        {
            foreach (var held in _parts!.Locks)
            {
                if (held.RenewIfLost() is { } path)
                {
                    Log.LockRenewed(log, path);
                }
            }
        }
        catch (DirectoryLockedException e)
        {
            _loss = $"a lock file was deleted while the node ran, and now {e.Message}";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next poll tries again.
        }

        return _loss;
    }

    /// <summary>Under <see cref="_ending"/>. The program does not return if files are lost.</summary>
    private void HandleLoss()
    {
        // The backup may meet a fatal error itself.
        if (_isHandled || _parts is not { } parts || FindLoss() is not { } loss)
        {
            return;
        }

        _isHandled = true;
        parts.StopServing();
        var status = parts.Engine.Status;
        if (status.VoterSets is not [[var voter]] || voter != status.NodeId)
        {
            End(MarkMember(loss));
            return;
        }

        Log.Rescuing(log, loss, Mark.RescueFolder);
        if (!parts.Store.TryRunWithoutBatch(Limits.RescueBatchWaitMax, () => End(Rescue(loss, parts.Machine))))
        {
            End(MarkSingle(loss, Unrescued("a write does not end")));
        }
    }

    private void End(string message)
    {
        if (_scope.IsGuest)
        {
            Log.FilesLost(log, message);
        }

        fatal(new FilesLostException(message));
    }

    private string MarkMember(string loss)
    {
        var message = $"{loss}. The other members have the data: start an empty node at this address, with new directories and --join. "
            + $"If the files were only moved, put all of them back instead, and delete '{Mark.OfMember}' if it exists";
        if (!ClusterRecovery.IsNew(_directory))
        {
            TryWriteMark(Mark.OfMember, message);
        }

        return message;
    }

    private string MarkSingle(string loss, string outcome)
    {
        var message = $"{loss}. {outcome}. To start on the files that are there, for example after moving them back, delete '{Mark.OfSingle}'";
        TryWriteMark(Mark.OfSingle, message);
        return message;
    }

    private void TryWriteMark(string mark, string message)
    {
        try
        {
            NodeOptions.CreateDirectories(_directory);
            Mark.Write(mark, message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The exit code and the log still tell of the loss.
        }
    }

    /// <summary>An exit destroys the only copy of the data. So the node tries until it succeeds or is told to stop.</summary>
    /// <returns>The node's last message.</returns>
    private string Rescue(string loss, IReplicatedStateMachine machine)
    {
        string? reported = null;
        for (var attempt = 1; ; attempt++)
        {
            // First, because the process may be killed during the backup.
            _ = MarkSingle(loss, Unrescued("the node was killed"));
            var isLast = _isStopping && attempt >= Limits.RescueAttemptsMin;
            try
            {
                var backup = WriteBackup(machine);
                return MarkSingle(loss, $"A backup with every acknowledged write is in '{backup}'. Restore it into new directories: kvnode restore '{backup}' --data DIR");
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                if (isLast)
                {
                    return MarkSingle(loss, Unrescued(e.Message));
                }

                if (reported != e.GetType().Name)
                {
                    reported = e.GetType().Name;
                    Log.RescueFailed(log, e.Message, Mark.RescueFolder);
                }
            }

            Thread.Sleep(_isStopping ? Limits.RescuePauseInStop : Limits.RescuePause);
        }
    }

    private string WriteBackup(IReplicatedStateMachine machine)
    {
        NodeOptions.CreateDirectories(_directory);
        Libc.SyncDirectory(Path.GetDirectoryName(_directory) ?? _directory);
        using var state = machine.OpenBackup();
        var backup = Path.Combine(Mark.RescueFolder, new SnapshotDirectory(Mark.RescueFolder, keep: int.MaxValue).Save(state).Id);

        // The deletion may still be under way.
        var file = Path.Combine(backup, SnapshotDirectory.StateFileName);
        return File.Exists(file) ? backup : throw new FileNotFoundException($"'{file}' was deleted too");
    }

    private static string Unrescued(string reason) =>
        $"No backup was written ({reason}). Restore an earlier one, or run 'kvnode recover --force-new-cluster' if the store is left";

    /// <param name="StopServing">Closes the ports without waiting, so that clients and health checks do not wait for the backup.</param>
    internal sealed record Parts(Store Store, RaftEngine Engine, IReplicatedStateMachine Machine, DirectoryLock[] Locks, Action StopServing);
}
