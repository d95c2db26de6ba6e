namespace KvNode.Raft;

/// <summary>The work of a node for a snapshot that moves between it and a peer.</summary>
public enum TransferStage
{
    /// <summary>The leader reads its state to the end, because the peer needs the exact size first.</summary>
    Prepare,

    Send,

    Receive,
}

/// <summary>How far one snapshot between this node and a peer has come.</summary>
/// <param name="Index">The last entry that the snapshot holds.</param>
/// <param name="Done">Its total is an estimate until the leader has read its state to the end.</param>
public readonly record struct TransferProgress(TransferStage Stage, ulong Peer, ulong Index, ByteProgress Done)
{
    /// <summary>Rounded up; -1: not known.</summary>
    public long SecondsLeft => Done.TimeLeft is { } left ? (long)Math.Ceiling(left.TotalSeconds) : -1;
}
