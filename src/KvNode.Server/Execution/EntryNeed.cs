using KvNode.Commands.Table.Costs;
using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>The memory that applying an entry may take, beside that of the node itself.</summary>
internal readonly record struct EntryNeed(EntryId Entry, long Bytes)
{
    // The payload lies in the log's memory and in the write buffer, and a sorted set stores each member twice.
    private const int PayloadCopies = 3;

    /// <param name="budget">The entry's.</param>
    /// <param name="takenBytes">The write buffer has so much already. The writes of a followed Redis have no budget.</param>
    public static EntryNeed Of(EntryId entry, int payloadBytes, WorkBudget budget, long takenBytes) =>
        new(entry, Math.Max(budget.BytesMax, 2 * takenBytes) + ((long)PayloadCopies * payloadBytes));

    public override string ToString() =>
        $"entry {Entry} of the log needs up to {(Bytes >> 20) + 1} MiB of memory beside the node's own. Give this node more memory, or twice as much "
        + "free space in its data directory. Do not use --skip-entry: other members may have applied the entry";
}

/// <summary>The system has refused memory while an entry was applied.</summary>
internal sealed class EntryMemoryException(EntryNeed need, Exception cause) : Exception($"the node is out of memory: {need}", cause);
