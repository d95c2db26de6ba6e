using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>Takes the changes of some keys for this node alone, beside the <see cref="IChangeSink"/>. The state does not depend on it. Apply thread.</summary>
internal interface IChangeFilter
{
    /// <summary>It is on or off for a whole batch.</summary>
    void BeginBatch(WriteView view);

    /// <returns>The watcher for the store's writer. It passes all changes on to the other one.</returns>
    IValueWatcher? Beside(IValueWatcher? other);

    /// <summary>The batch is about to be published as the state at this index.</summary>
    void EndBatch(ulong index);
}
