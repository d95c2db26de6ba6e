using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Backups;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Upgrade;
using KvNode.Shards.Startup;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>
/// <c>kvnode recover --force-new-cluster</c>: makes a stopped node a cluster of its own with all the data it has. For when
/// a majority of the voters is gone for good, or a single node has lost its log or its identity.
/// </summary>
internal static class RecoverTool
{
    private const long ConvertedSegmentBytes = 64 << 20;

    /// <param name="address">The node's address from then on, as HOST:PORT.</param>
    /// <returns>The process's exit code.</returns>
    /// <exception cref="DirectoryNotFoundException">There is nothing of a node there.</exception>
    /// <exception cref="DirectoryLockedException">A node, or a tool, is running on it.</exception>
    public static int Run(string dataDirectory, string logDirectory, string address, TextWriter output)
    {
        CheckTool.RequireDirectory(dataDirectory);
        CheckTool.RequireDirectory(logDirectory);
        RestoreTarget.RefuseUnfinished(dataDirectory);
        RefuseMarked(dataDirectory);
        new LossMark(dataDirectory).RefuseRecovery();
        LogPlace.RefuseOther(dataDirectory, logDirectory);
        if (!File.Exists(Store.DataFileIn(dataDirectory)))
        {
            OwnLog.CheckPresent(logDirectory);
        }

        // Root often starts this tool, and another user the node.
        FileOwner.Become(dataDirectory);
        using var logLock = NodeOptions.IsSameDirectory(dataDirectory, logDirectory) ? null : DirectoryLock.Acquire(logDirectory);
        ConvertEarlierFiles(dataDirectory, logDirectory, output);

        // As a start does: a store that has arrived whole takes the old one's place, and a part of one is deleted.
        var repair = new RepairFiles(dataDirectory);
        var pending = repair.ReadMark() is { Stage: RepairStage.Due } mark ? mark : null;
        if (repair.FinishRepair())
        {
            output.WriteLine("the store that a repair had received has replaced the old one");
        }

        if (IdentityCopy.FindRestorableDamage(dataDirectory) is { } damage)
        {
            output.WriteLine($"{damage}. The recovery goes on with '{DataFiles.IdentityCopy}'");
        }

        try
        {
            BeginCluster(dataDirectory, logDirectory, address, mayCutLog: pending is null, output);
        }
        catch (Exception e) when (pending is not null && (StoreDamage.Explains(e) || e is LogCorruptException))
        {
            throw new InvalidDataException(
                $"this member awaits a repair, and cannot go on with its old store: {StoreDamage.FindingOf(e).TrimEnd('.')}. "
                + "Recover another member, restore a backup, or save the sound keys with kvnode salvage",
                e);
        }

        if (pending is not null)
        {
            WarnOfOldStore(pending, output);
        }

        return ExitCodes.Ok;
    }

    private static void RefuseMarked(string dataDirectory)
    {
        foreach (var file in DataFiles.All.Where(static file => file.Recover == FileEffect.Refuses))
        {
            if (file.Find(dataDirectory) is [var path, ..])
            {
                throw new InvalidDataException($"'{path}' is a {file.Content}. There is nothing to recover: repeat the command that was interrupted");
            }
        }
    }

    private static void WarnOfOldStore(RepairMark dropped, TextWriter output)
    {
        var (state, advice) = dropped.Cause == RepairCause.Damage
            ? ("is damaged", "kvnode check shows the damage, and kvnode salvage saves the sound keys.")
            : ("differed from the majority", "It may have wrong values, which no check can find any more.");
        output.WriteLine($"WARNING: this member awaited a repair, which is dropped. It goes on with its old store, which {state}.");
        output.WriteLine($"The finding was: {dropped.Finding}");
        output.WriteLine($"{advice} If another member is left, recover that one instead.");
    }

    private static void BeginCluster(string dataDirectory, string logDirectory, string address, bool mayCutLog, TextWriter output)
    {
        using var store = Store.Open(dataDirectory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            // Nothing is applied, so nothing is made durable.
            EnsureLogDurable = static _ => { },
            Fatal = static e => throw e,
        });
        using var machine = new KvStateMachine(store, new Executor(CommandTable.Default, new ServerStats()));
        var jump = new RevisionJump(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), store.ClockMs, store.ClockOffset);
        RecoveredCluster found;
        try
        {
            found = Recover(dataDirectory, logDirectory, machine, address, jump);
        }
        catch (LogCorruptException) when (mayCutLog)
        {
            CutDamagedLog(dataDirectory, logDirectory, machine, output);
            found = Recover(dataDirectory, logDirectory, machine, address, jump);
        }

        Origin.Write(dataDirectory, found.NewClusterId, found.OldClusterId);
        HomeNote.NoteOriginal(dataDirectory, found.OldClusterId, isInPlace: true);
        DataFiles.Delete(dataDirectory, static file => file.Recover == FileEffect.Deletes);
        output.WriteLine($"node {found.NodeId:x16} {(found.OldClusterId == 0 ? "has lost the id of its cluster" : $"was in cluster {found.OldClusterId:x16}")}");
        output.WriteLine($"it is now cluster {found.NewClusterId:x16}, alone");
        if (found.WasLogLost)
        {
            var wallMs = store.ClockOffset.ToWall(store.ClockMs);
            output.WriteLine($"its log is lost; its store has {store.CountKeys()} keys, and all writes up to entry {found.Last}, {Moment.OfState(wallMs)}");
            jump.Report(output);
            output.WriteLine($"WARNING: all writes after entry {found.Last} are missing, also acknowledged ones. A single node had none if its last stop");
            output.WriteLine("logged 'Stopped cleanly' and left no entries in the log. After a crash an archive of --backup-to may have them.");
            output.WriteLine("If the cluster had other nodes, give them new directories, and let them join this node.");
            return;
        }

        if (found.DroppedLog is { } dropped)
        {
            output.WriteLine(dropped);
        }

        output.WriteLine($"its log ends with entry {found.Last}; entries that it did not know to be agreed on, and that count now: {found.Uncommitted}");
        jump.Report(output);
        output.WriteLine("WARNING: writes that were acknowledged and are not in this log are lost, and writes that were refused or");
        output.WriteLine("left open may have become true. If this node replaces the old cluster, start its other nodes only after kvnode set-aside with");
        output.WriteLine("this node's address as --join, or with new directories: a quorum of them would serve as a second cluster.");
        output.WriteLine("If this node is a copy, the old cluster can run on beside it. See docs/recovery.md");
    }

    /// <summary>If no cut helps, the next attempt fails as the first one did.</summary>
    private static void CutDamagedLog(string dataDirectory, string logDirectory, KvStateMachine machine, TextWriter output)
    {
        if (DamagedLog.Find(dataDirectory, logDirectory, new StoredState(machine.Durable, machine.InstalledAt, machine.EngineState), ClusterLevel.OfThisProgram) is { } damaged)
        {
            var loss = RefusedStart.Describe(damaged.FindLoss());
            var aside = AsideFolder.New(dataDirectory, logDirectory);
            damaged.Cut(aside.MakePlaceForLog);
            output.WriteLine($"WARNING: the log is damaged, and is kept up to entry {damaged.Last.Index}. This loses {loss}.");
            output.WriteLine($"The damaged files are in '{aside.Log}'.");
        }
    }

    private static RecoveredCluster Recover(string dataDirectory, string logDirectory, KvStateMachine machine, string address, RevisionJump jump)
    {
        try
        {
            return ClusterRecovery.Run(dataDirectory, logDirectory, machine, address, ClusterLevel.OfThisProgram, ClusterLevel.Minimum, jump.FirstWrite(isRestored: false));
        }
        catch (LogCorruptException e) when (machine.Durable.Index > 0)
        {
            throw new LogCorruptException(
                $"{e.Message.TrimEnd('.')}. To go on with the store alone, which ends with entry {machine.Durable}, "
                + $"move '{Path.Combine(logDirectory, DataFiles.Log)}' away and recover again");
        }
    }

    private static void ConvertEarlierFiles(string dataDirectory, string logDirectory, TextWriter output)
    {
        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        var conversion = new Conversion(dataDirectory, logDirectory);
        if (conversion.IsNeeded)
        {
            OwnLog.CheckPresent(logDirectory);
            _ = conversion.Run(ConvertedSegmentBytes);
            output.WriteLine("the files of release 0.1.0 were converted");
        }
        else
        {
            _ = conversion.TryFinish();
        }
    }
}
