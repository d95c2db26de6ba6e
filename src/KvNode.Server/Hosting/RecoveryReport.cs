using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Raft.Engine;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Tells the operator, in the log and in INFO, what a start has found: the keys, the replayed entries and a torn end of the log. After
/// a crash these lines are the first evidence that nothing is missing. An exact count looks up each replayed key on the disk, which would delay
/// a start with a cold store, so the report then counts only the flushed keys, and says so.</summary>
/// <remarks>Create it before the replay.</remarks>
internal sealed class RecoveryReport(Store store, ILogger log)
{
    private readonly long _began = Stopwatch.GetTimestamp();

    /// <summary>The replay begins after this entry.</summary>
    public ulong DurableIndex { get; } = store.DurableIndex;

    /// <summary>Call it after the replay.</summary>
    public void Write(NodeOptions options, RaftEngine engine, ServerStats stats, bool hasData)
    {
        if (engine.TornTail is { } torn)
        {
            Log.TornTail(log, torn);
        }

        // The replay has counted its own changes. The number of those between the last backup and the last flush is not stored.
        stats.Entries.AddChanges(DurableIndex > engine.Status.LastSnapshot.Index && hasData ? 1 : 0);
        var status = store.Status;
        stats.KeysAtStart = CountKeys(status.BufferKeys);
        stats.LogBaseBytes = engine.Status.LogBytes;
        var elapsedMs = (long)Stopwatch.GetElapsedTime(_began).TotalMilliseconds;
        Log.Recovered(log, stats.KeysAtStart, status.AppliedIndex, status.AppliedTerm, status.AppliedIndex - DurableIndex, elapsedMs);
        Log.Promises(log, NodeSettings.Name(options.Durability), NodeSettings.Meaning(options.Durability), NodeSettings.Name(options.Consistency));
    }

    private long CountKeys(long replayedKeys)
    {
        if (replayedKeys <= Limits.StartColdLookupsMax || (replayedKeys <= Limits.StartLookupsMax && !store.HasColdPages))
        {
            try
            {
                return store.CountKeys();
            }
            catch (IOException e) when (StoreDamage.Explains(e))
            {
                // A line of the log is no reason to refuse the start.
            }
        }

        Log.ReplayedKeysUncounted(log, replayedKeys);
        using var view = store.OpenView();
        return view.FlushedKeys;
    }
}
