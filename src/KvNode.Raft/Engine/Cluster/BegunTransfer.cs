using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>Finds the outcome of a transfer of the lead, for the client who has asked for it. Raft thread.</summary>
/// <remarks>A leader also steps down when it loses its quorum, and another voter may win the election. So only the successor's lead is a success.</remarks>
/// <param name="term">In which the transfer has begun.</param>
/// <param name="target">0: any other voter will do.</param>
internal sealed class BegunTransfer(ulong term, ulong target)
{
    public const string TooLate = "the node did not take over in time";

    /// <returns>Null: it is not over. Empty: it has succeeded. Otherwise the reason for its failure.</returns>
    public string? OutcomeAt(RaftCore core)
    {
        if (core.Leader == 0)
        {
            return null;
        }

        if (target == 0 ? core.Leader != core.NodeId : core.Leader == target)
        {
            return "";
        }

        if (core.Term != term)
        {
            return "the election has ended with another leader than the one asked for";
        }

        return core.TransferTarget == 0 ? TooLate : null;
    }
}
