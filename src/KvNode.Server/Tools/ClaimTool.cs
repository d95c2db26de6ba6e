using KvNode.Commands;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Shards.Startup;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode claim</c>: an operator settles what the members cannot, that a stopped node's directory is no copy.</summary>
internal static class ClaimTool
{
    /// <returns>The process's exit code.</returns>
    /// <exception cref="DirectoryNotFoundException">There is no member's directory.</exception>
    /// <exception cref="DirectoryLockedException">A node, or a tool, is running on it.</exception>
    public static int Run(string dataDirectory, TextWriter output)
    {
        CheckTool.RequireDirectory(dataDirectory);

        // Root often starts this tool, and another user the node.
        FileOwner.Become(dataDirectory);
        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        var claim = OperatorClaim.Store(dataDirectory);
        HomeNote.NoteClaim(dataDirectory);
        if (claim.WasRefused)
        {
            output.WriteLine("this directory is no longer refused as a copy");
        }

        output.WriteLine($"at its next start it claims the seat of node {claim.NodeId:x16} in cluster {claim.ClusterId:x16}, even if it lacks entries or a member is down");
        output.WriteLine("acknowledged writes are lost if only members that stay down have them: start all that still exist before this node");
        output.WriteLine("it is refused again if it reaches members at which another process serves as that node");
        output.WriteLine("once all its members are claimed, a copied cluster takes over the archive, shards and mirrors that its original no longer uses");
        return ExitCodes.Ok;
    }
}
