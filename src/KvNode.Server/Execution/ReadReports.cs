using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Tells the leader, which chooses the keys to evict, of this node's reads.</summary>
/// <remarks>A report may be lost.</remarks>
internal static class ReadReports
{
    /// <summary>Reads gather for so long. A small cache under load replaces all its keys in a fraction of a second.</summary>
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(10);

    /// <summary>For the first read after a report; returns at once.</summary>
    public static void SendSoon(IConsensusEngine engine, ServerStats stats) => _ = SendAfterDelayAsync(engine, stats);

    /// <summary>Returns at once. Also once a second, for the reads that found no leader.</summary>
    public static void Send(IConsensusEngine engine, KeyUses? uses)
    {
        if (uses is null || engine.Status is not { LeaderId: not 0 and var leader } status || leader == status.NodeId)
        {
            return;
        }

        foreach (var report in uses.Reads.TakeReports(IPeerNotes.BytesMax))
        {
            _ = engine.AskHostAsync(leader, report).AsTask();
        }
    }

    /// <summary>The leader's side.</summary>
    /// <param name="uses">Null: this node counts no uses of keys.</param>
    public static byte[] Take(Store store, KeyUses? uses, ReadOnlySpan<byte> reads)
    {
        uses?.AddReport(store, reads);
        return [];
    }

    private static async Task SendAfterDelayAsync(IConsensusEngine engine, ServerStats stats)
    {
        await Task.Delay(Delay);
        Send(engine, stats.KeyUses);
    }
}
