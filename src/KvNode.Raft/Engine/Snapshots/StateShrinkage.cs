namespace KvNode.Raft.Engine;

/// <summary>
/// Tells whether the state has become smaller since a snapshot was opened. An operator whose member has no room for the snapshot deletes keys, for
/// example. The old snapshot would never fit, and a new one does. A new one costs a copy of the state, so the leader makes it only for that reason.
/// </summary>
/// <remarks>Any thread.</remarks>
internal sealed class StateShrinkage
{
    private const double SmallerShare = 0.9;

    private readonly IReplicatedStateMachine _machine;
    private readonly long _firstBytes;

    // At the last checkpoint of this class, or else at the opening.
    private long _keys;

    public StateShrinkage(IReplicatedStateMachine machine)
    {
        _machine = machine;
        (_keys, _firstBytes) = machine.MeasureData();
    }

    /// <summary>Deletions lower the size only at a checkpoint, so it waits for one if many keys have gone.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public bool HasShrunk()
    {
        var (keys, bytes) = _machine.MeasureData();
        if (keys < Volatile.Read(ref _keys) * SmallerShare)
        {
            Volatile.Write(ref _keys, keys);
            _machine.Checkpoint();
            bytes = _machine.MeasureData().FlushedBytes;
        }

        return bytes < _firstBytes * SmallerShare;
    }
}
