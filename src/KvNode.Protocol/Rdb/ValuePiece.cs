namespace KvNode.Protocol.Rdb;

/// <summary>The content of one piece of a stream, or of a module's value. PERSISTED in the log, from cluster level 5 on.</summary>
/// <remarks>A piece begins as its value does: with the type byte, and a module's id. It names the group, consumer or producer to which it belongs,
/// so a node stores it without any memory of the earlier ones. The other bytes of a stream's piece are as the file has them.</remarks>
internal enum ValuePiece
{
    /// <summary>The value is whole, or has the form of a whole one.</summary>
    None = 0,

    /// <summary>A count, and so many nodes of entries.</summary>
    Nodes = 1,

    /// <summary>The stream's length and ids.</summary>
    Numbers = 2,

    /// <summary>A group's name and position.</summary>
    Group = 3,

    /// <summary>A group, a count, and so many pending entries with their times and delivery counts.</summary>
    Deliveries = 4,

    /// <summary>A group, and a consumer's name and times.</summary>
    Consumer = 5,

    /// <summary>A group, a consumer, a count, and so many ids that are pending for that consumer.</summary>
    Owned = 6,

    /// <summary>A group, a count, and so many ids that XNACK has released.</summary>
    Released = 7,

    /// <summary>A group that is complete.</summary>
    GroupEnd = 8,

    /// <summary>The two settings of IDMP.</summary>
    ProducerSettings = 9,

    /// <summary>A producer, a count, and so many of its messages.</summary>
    Messages = 10,

    /// <summary>The two counters of IDMP.</summary>
    ProducerCounters = 11,

    /// <summary>The stream is complete.</summary>
    End = 12,

    /// <summary>All of a module's value but its bits or samples. Its codec has the form.</summary>
    ModuleFront = 13,

    /// <summary>Some of those bits or samples.</summary>
    ModuleBody = 14,
}

/// <param name="bytes">Valid until the call returns.</param>
internal delegate void PieceAction(ValuePiece piece, ReadOnlySpan<byte> bytes);
