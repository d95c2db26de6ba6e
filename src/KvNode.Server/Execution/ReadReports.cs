using KvNode.Commands.Stats;
using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>Tells the leader, which chooses the keys to evict, of a sample of this node's reads.</summary>
/// <remarks>A report may be lost. A leader that does not know reports answers them as a question about an unknown cursor.</remarks>
internal static class ReadReports
{
    /// <summary>Once a second; returns at once.</summary>
    public static void Send(IConsensusEngine engine, KeyUses? uses)
    {
        if (uses is null || engine.Status is not { LeaderId: not 0 and var leader } status || leader == status.NodeId)
        {
            return;
        }

        foreach (var report in uses.TakeReports(IPeerNotes.BytesMax))
        {
            _ = engine.AskHostAsync(leader, report).AsTask();
        }
    }
}
