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
/// <param name="TotalBytes">An estimate until the leader has read its state to the end.</param>
/// <param name="TimeLeft">At the speed so far; null before the first bytes.</param>
public readonly record struct TransferProgress(TransferStage Stage, ulong Peer, ulong Index, long Bytes, long TotalBytes, TimeSpan? TimeLeft)
{
    public int Percent => TotalBytes == 0 ? 0 : (int)(100.0 * Bytes / TotalBytes);

    /// <summary>Rounded up; -1: not known.</summary>
    public long SecondsLeft => TimeLeft is { } left ? (long)Math.Ceiling(left.TotalSeconds) : -1;
}
