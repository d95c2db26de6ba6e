using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Storage.Salvage;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode salvage DIR BACKUP</c>: copies the sound records of a stopped node into a store of its own, replays the node's log there, and
/// writes the result as a backup. Each loss gets a line that begins with <c>lost:</c>.</summary>
internal sealed class SalvageTool(Invocation.Salvage order, TextWriter output)
{
    private readonly IJobProgress? _progress = output as IJobProgress;

    private string WorkDirectory => Path.Combine(order.Target, "unfinished");

    /// <returns>The process's exit code.</returns>
    /// <exception cref="DirectoryLockedException">A node, or another tool, is running on the source.</exception>
    public int Run()
    {
        CheckTool.RequireDirectory(order.DataDirectory);
        LogPlace.RefuseOther(order.DataDirectory, order.LogDirectory);
        if (!File.Exists(Store.DataFileIn(order.DataDirectory)))
        {
            var hint = LogBrowser.HasLog(order.DataDirectory) ? ", only a log. kvnode log lists its writes" : "";
            throw new FileNotFoundException($"there is no store in '{order.DataDirectory}'{hint}");
        }

        if (Directory.Exists(order.Target) && Directory.EnumerateFileSystemEntries(order.Target).Any())
        {
            throw new CannotCreateException($"'{order.Target}' is not empty; name a new directory for the backup");
        }

        using var held = DirectoryLock.HoldReadOnly(order.DataDirectory);
        _ = PrivateFiles.CreateDirectory(WorkDirectory);
        try
        {
            using var state = Replay();
            return Save(state);
        }
        finally
        {
            Directory.Delete(WorkDirectory, recursive: true);
        }
    }

    /// <summary>An entry that fails half way leaves a store that nobody can use. So the work begins again, and stops before that entry.</summary>
    private SalvagedState Replay()
    {
        var state = Copy();
        try
        {
            if (state.Replay(order.LogDirectory, failure: null) is { } failure)
            {
                state.Dispose();
                state = Copy();
                _ = state.Replay(order.LogDirectory, failure);
            }

            return state;
        }
        catch
        {
            state.Dispose();
            throw;
        }
    }

    private SalvagedState Copy()
    {
        _progress?.Begin("copying the sound records");
        var directory = Path.Combine(WorkDirectory, "store");
        if (Directory.Exists(directory))
        {
            Directory.Delete(directory, recursive: true);
        }

        var lost = StoreSalvage.Copy(order.DataDirectory, directory, DataTypes.Layouts);
        _progress?.Begin("replaying the log");
        return new SalvagedState(directory, lost);
    }

    private int Save(SalvagedState state)
    {
        var losses = state.ListLosses();
        losses.ForEach(loss => output.WriteLine($"lost: {loss}"));
        var password = state.CloseDefaultUser();
        using var reader = state.OpenSnapshot();
        if (reader.Meta.Position.Index == 0)
        {
            output.WriteLine("nothing is saved: neither the store's own records nor the beginning of the log can be read");
            return ExitCodes.BadData;
        }

        _progress?.Begin("writing the backup");
        var backups = Path.Combine(WorkDirectory, "backups");
        var saved = new SnapshotDirectory(backups, keep: 1).Save(reader);
        foreach (var file in Directory.GetFiles(Path.Combine(backups, saved.Id)))
        {
            Rename.File(file, Path.Combine(order.Target, Path.GetFileName(file)));
        }

        Libc.SyncDirectory(order.Target);
        output.WriteLine($"saved {saved.Count} keys as of entry {saved.Position}{(losses.Count == 0 ? "; nothing is lost" : "")}");
        if (password is not null)
        {
            output.WriteLine($"the password of the user default may be lost, so that user has this new one: {password}");
            output.WriteLine("log in with it after the restore, and set yours with CONFIG SET requirepass or ACL LOAD");
        }

        output.WriteLine($"restore them into a new directory: kvnode restore '{order.Target}' --data DIR");
        return losses.Count == 0 ? ExitCodes.Ok : ExitCodes.BadData;
    }
}
