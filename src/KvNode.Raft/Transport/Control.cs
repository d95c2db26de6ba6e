namespace KvNode.Raft.Transport;

/// <summary>A request to another node. Only the driver understands it.</summary>
/// <param name="Kind">The driver's own number. ON THE WIRE.</param>
/// <param name="From">Id of the asking node; filled in by the receiving transport, 0 from a node that has none yet.</param>
/// <param name="Level">The cluster level of the asking node's program. Filled in by the receiving transport.</param>
/// <param name="IsMember">True when the asking node names this node's cluster as its own; false for one that wants to
/// join. Filled in by the receiving transport.</param>
internal readonly record struct ControlRequest(
    byte Kind, ReadOnlyMemory<byte> Body, ulong From = 0, bool IsMember = false, int Level = 1)
{
    /// <summary>The other end of the connection, for the log. Filled in by the receiving transport.</summary>
    public string? Remote { get; init; }

    /// <summary>The asking transport cancels the call after this time, which does not include the lookup of the host's name. Null: no limit.</summary>
    public TimeSpan? Timeout { get; init; }
}

/// <param name="Status">The driver's own number. ON THE WIRE.</param>
/// <param name="ClusterId">The answering node's cluster; filled in by the asking transport.</param>
/// <param name="From">The answering node's id; filled in by the asking transport.</param>
/// <param name="Level">The cluster level of its program; filled in by the asking transport.</param>
internal readonly record struct ControlReply(
    byte Status, ReadOnlyMemory<byte> Body, ulong ClusterId = 0, ulong From = 0, int Level = 1);
