using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Execution;
using KvNode.Server.Upgrade;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>
/// <c>kvnode recover --force-new-cluster</c>: makes a stopped node a cluster of its own with all the data it has. For when
/// a majority of the voters is gone for good and nothing else helps.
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
        OwnLog.CheckPresent(logDirectory);

        // Root often starts this tool, and another user the node.
        FileOwner.Become(dataDirectory);
        using var logLock = NodeOptions.IsSameDirectory(dataDirectory, logDirectory) ? null : DirectoryLock.Acquire(logDirectory);
        ConvertEarlierFiles(dataDirectory, logDirectory, output);
        using var store = Store.Open(dataDirectory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            // Nothing is applied, so nothing is made durable.
            EnsureLogDurable = static _ => { },
            Fatal = static e => throw e,
        });
        using var machine = new KvStateMachine(store, new Executor(CommandTable.Default, new ServerStats()));
        var jump = new RevisionJump(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), store.ClockMs);
        var found = ClusterRecovery.Run(dataDirectory, logDirectory, machine, address, ClusterLevel.OfThisProgram, ClusterLevel.HoldMin, jump.FirstWrite(isRestored: false));
        Origin.Write(dataDirectory, found.NewClusterId, found.OldClusterId);
        output.WriteLine($"node {found.NodeId:x16} was in cluster {found.OldClusterId:x16}");
        output.WriteLine($"it is now cluster {found.NewClusterId:x16}, alone");
        output.WriteLine($"its log ends with entry {found.Last}; entries that it did not know to be agreed on, and that count now: {found.Uncommitted}");
        jump.Report(output);
        output.WriteLine("WARNING: writes that were acknowledged and are not in this log are lost, and writes that were refused or");
        output.WriteLine("left open may have become true. Do not start the old cluster's other nodes on their directories again:");
        output.WriteLine("give them new directories, and let them join this node.");
        return ExitCodes.Ok;
    }

    private static void ConvertEarlierFiles(string dataDirectory, string logDirectory, TextWriter output)
    {
        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        var conversion = new Conversion(dataDirectory, logDirectory);
        if (conversion.IsNeeded)
        {
            _ = conversion.Run(ConvertedSegmentBytes);
            output.WriteLine("the files of release 0.1.0 were converted");
        }
        else
        {
            _ = conversion.TryFinish();
        }
    }
}
