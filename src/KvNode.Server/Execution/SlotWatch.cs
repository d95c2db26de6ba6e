using KvNode.Commands.PubSub;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Tells this node's clients when the <see cref="SlotTable"/> has changed, by an entry or by a snapshot.</summary>
internal sealed class SlotWatch
{
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private SlotTable? _last;

    /// <summary>Completes at the next change. Take it before you look at the table. Any thread.</summary>
    public Task Changed => _changed.Task;

    /// <summary>The apply thread calls it when clients can see a new state, and its messages are on their way.</summary>
    /// <returns>True when slots have left: blocked clients must look again.</returns>
    public bool Release(Store store, Channels channels)
    {
        var (before, table) = (_last, SlotTable.Of(store));
        if (ReferenceEquals(before, table))
        {
            return false;
        }

        _last = table;
        var changed = _changed;
        _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        changed.SetResult();
        var hasNewPrefix = before is not null && table?.Rule.Equals(before.Rule) == false;
        if (table is null || (!hasNewPrefix && (before?.Served ?? SlotSet.All).IsSubsetOf(table.Served)))
        {
            return false;
        }

        // The next owner does not know who has cached a key.
        channels.Tracking.ReleaseAll();
        channels.EndShardChannels(table.ServesChannel);
        return true;
    }
}
