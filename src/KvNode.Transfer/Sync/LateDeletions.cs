namespace KvNode.Transfer.Sync;

/// <summary>Follows the keys that a shard's sync has just deleted at the target, until that deletion cannot be late any more. One thread.</summary>
/// <remarks>A batch may still be on its way when its slot moves, and the new shard's sync may overtake it. The old shard's trim has each of its keys
/// read anew, which undoes such late writes. But a key that the batch has deleted is not in the trim. If a client has made it again at the new shard,
/// the target would lack it for good. So the source is asked for these keys again after the target has confirmed the batch.</remarks>
internal sealed class LateDeletions(SourceKeys source)
{
    // The target has confirmed a batch when the next one is sent, so the question before the third one follows that.
    private const int Questions = 2;

    // The questions that each key still needs.
    private readonly Dictionary<SourceKey, int> _open = [];

    /// <summary>The batch in the making leaves this key absent.</summary>
    public void Add(SourceKey key)
    {
        if (source is { IsKvNode: true, IsCluster: true })
        {
            _open[key] = Questions;
        }
    }

    /// <summary>Before each batch.</summary>
    /// <param name="willConfirm">After this batch, the target has confirmed all earlier ones.</param>
    /// <returns>The keys that another shard has by now. Its sync must read them anew.</returns>
    public List<SourceKey> TakeMoved(bool willConfirm)
    {
        if (_open.Count == 0)
        {
            return [];
        }

        var moved = new List<SourceKey>();
        SourceKey[] keys = [.. _open.Keys];
        foreach (var (key, home) in keys.Zip(source.Locate(keys)))
        {
            if (home.Stranger is not null)
            {
                moved.Add(key);
                _ = _open.Remove(key);
            }
            else if (willConfirm && --_open[key] == 0)
            {
                _ = _open.Remove(key);
            }
        }

        return moved;
    }
}
