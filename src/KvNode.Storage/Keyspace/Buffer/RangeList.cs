namespace KvNode.Storage;

/// <summary>The range tombstones of one buffer's user keys, or of its items. One thread writes, any thread reads.</summary>
/// <param name="dead">The stretches that walks have noted among the same records.</param>
internal sealed class RangeList(DeadStretches dead)
{
    private volatile RangeTombstone[] _all = [];

    /// <summary>Oldest first. A view ignores those after its sequence number.</summary>
    public RangeTombstone[] All => _all;

    public void Add(RangeTombstone range) => _all = [.. _all, range];

    /// <summary>Takes back those after a sequence number.</summary>
    public void UndoTo(ulong sequence)
    {
        while (_all is [.. var earlier, var last] && last.Sequence > sequence)
        {
            // Its keys are back, and no log names them.
            _all = earlier;
            dead.Forget();
        }
    }
}
