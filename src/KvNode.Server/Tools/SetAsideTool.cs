using KvNode.Commands;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode set-aside</c>: a member that cannot start gives up its state, and joins its cluster as a new node. The state may have the only copy
/// of some writes, so its files are moved and not deleted.</summary>
internal sealed class SetAsideTool(Invocation.SetAside order, TextWriter output)
{
    private readonly string _data = Path.TrimEndingDirectorySeparator(Path.GetFullPath(order.DataDirectory));

    // The node's next start would refuse a log that is left behind.
    private readonly string _log = Path.TrimEndingDirectorySeparator(Path.GetFullPath(LogPlace.Find(order.DataDirectory, order.LogDirectory)));

    /// <returns>The process's exit code.</returns>
    /// <exception cref="DirectoryNotFoundException">There is nothing of a node there.</exception>
    /// <exception cref="DirectoryLockedException">A node, or a tool, is running on it.</exception>
    /// <exception cref="InvalidDataException">The node has nobody to join. Nothing was changed.</exception>
    public int Run()
    {
        CheckTool.RequireDirectory(_data);
        RestoreTarget.RefuseUnfinished(_data);

        // Root often starts this tool, and another user the node.
        FileOwner.Become(_data);
        DirectoryLock.HoldReadOnly(_data)?.Dispose();
        _ = StateFiles.FinishSettingAside(_data, _log);
        var hasState = StateFiles.Exist(_data, _log);
        var earlier = AsideFolder.FindNewest(_data, _log);
        if (!hasState && earlier is null && !File.Exists(Path.Combine(_data, DataFiles.Rejoin)))
        {
            throw new DirectoryNotFoundException($"no node was ever started in '{_data}', or its disk is not mounted");
        }

        var (formerNode, members) = ChooseOrder(earlier);
        var folder = StateFiles.SetAside(_data, _log, () => Rejoin.OrderNewNode(_data, formerNode, members)) ?? earlier;
        if (folder is not null)
        {
            Describe(folder);
        }

        output.WriteLine($"start the node with its usual flags: it joins the cluster of {string.Join(", ", members)} as a new member");
        output.WriteLine("it replaces its former member once the others have a leader, unless that member still runs elsewhere");
        return ExitCodes.Ok;
    }

    private (ulong FormerNode, string[] Members) ChooseOrder(AsideFolder? earlier)
    {
        var node = new StoppedNode(_data, _log);
        var known = node.FindMembers();
        if (node.IsOnlyVoter(known) && !(order.Members.Length > 0 && new LoneMark(_data).IsClaimed))
        {
            throw new InvalidDataException(
                $"the node in '{_data}' is the only voter of its cluster, so it has nobody to join. Nothing was moved. "
                + "If it does not start, its message names the remedy; kvnode salvage saves its sound keys");
        }

        // The node of an earlier order has not joined yet, so the cluster still has the id of that order.
        var (formerNode, ordered) = Rejoin.FindOrderOfNewNode(_data) ?? (known.Node, []);
        string[] members = [.. known.Others.Union(ordered, StringComparer.Ordinal)];
        if (members.Length == 0 && earlier is not null)
        {
            members = new StoppedNode(earlier.Data, earlier.Log).FindMembers().Others;
        }

        members = Rejoin.Combine(order.Members, members);
        if (members.Length == 0)
        {
            throw new InvalidDataException(
                $"no file in '{_data}' names another member any more. Nothing was moved. If the node has a cluster, add --join with the addresses of the other members");
        }

        if (known.IsOneOfTwoVoters)
        {
            output.WriteLine("WARNING: the other voter has no quorum without this one. Stop it, run kvnode recover --force-new-cluster for it, and start it again");
        }

        return (formerNode, members);
    }

    private void Describe(AsideFolder folder)
    {
        var hasOwnLog = folder.Log != folder.Data && Directory.Exists(folder.Log);
        var logFlag = hasOwnLog ? $" --log-dir {OperatorCommands.WordOf(folder.Log)}" : "";
        output.WriteLine($"the member's files are in '{folder.Data}'{(hasOwnLog ? $", and its log is in '{folder.Log}'" : "")}");
        output.WriteLine("they may have writes that the cluster lacks, and they stay until you delete them. To read their keys, start a node on NEW after:");
        output.WriteLine($"  kvnode salvage {OperatorCommands.WordOf(folder.Data)} BACKUP{logFlag}");
        output.WriteLine("  kvnode restore BACKUP --data NEW");
    }
}
