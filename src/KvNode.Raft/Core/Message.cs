namespace KvNode.Raft.Core;

/// <summary>The kind of a message. ON THE WIRE: the numbers are never reused.</summary>
internal enum MessageType : byte
{
    PreVote = 1,
    PreVoteResponse = 2,
    Vote = 3,
    VoteResponse = 4,
    Append = 5,
    AppendResponse = 6,
    Heartbeat = 7,
    HeartbeatResponse = 8,
    InstallSnapshot = 9,
    TimeoutNow = 10,
    ReadIndex = 11,
    ReadIndexResponse = 12,

    /// <summary>A node asks whether it reaches a member. Both messages may carry a <see cref="Standing"/> and the sender's commit index, and the
    /// answer echoes the context.</summary>
    Ping = 13,
    Pong = 14,
}

/// <summary>The <see cref="Message.Context"/> of an Append or a Heartbeat. ON THE WIRE.</summary>
[Flags]
internal enum LeaderFlags : ulong
{
    None = 0,

    /// <summary>The leader never reads by lease, so the followers need not wait for one to end.</summary>
    WaivesLease = 1,

    /// <summary>A member does not answer the leader: see <see cref="ReachSurvey"/>.</summary>
    AsksReach = 2,
}

/// <summary>One message between two cores. The type decides which fields have a meaning; the others are 0.</summary>
/// <remarks>The summaries of the fields leave out the types that have a struct with names of their own: <see cref="Heartbeat"/>,
/// <see cref="HeartbeatResponse"/>, <see cref="CommitOffer"/>, <see cref="ReadQuestion"/>, <see cref="ReadAnswer"/> and <see cref="Standing"/>.</remarks>
internal record struct Message
{
    public MessageType Type { get; init; }

    public ulong From { get; init; }

    public ulong To { get; init; }

    /// <summary>The sender's term (a pre-vote request carries the term it would campaign in). 0 where the receiver's term
    /// must not matter: ReadIndex, Ping, Pong.</summary>
    public ulong Term { get; init; }

    /// <summary>
    /// Append: the entry before the first one sent. AppendResponse: the last index that is durable and agrees with the leader, or the rejected
    /// previous entry's index. Vote, PreVote: the candidate's last entry; in a rejection, the sender's last committed one. InstallSnapshot: its position.
    /// </summary>
    public EntryId Entry { get; init; }

    /// <summary>Append, Ping, Pong: the sender's commit index.</summary>
    public ulong Commit { get; init; }

    /// <summary>Append: the leader's read round when sent. Its response echoes it. Ping, Pong: as the index of <see cref="Hint"/>.</summary>
    public ulong ReadRound { get; init; }

    /// <summary>AppendResponse, VoteResponse, PreVoteResponse.</summary>
    public bool Reject { get; init; }

    /// <summary>Vote in a leadership transfer: not held back by a live leader. TimeoutNow: a client has asked for the transfer.</summary>
    public bool Force { get; init; }

    /// <summary>The sender has clients, who want to see what is new at once.</summary>
    public bool IsServing { get; init; }

    /// <summary>AppendResponse that rejects: the receiver's last entry that may still agree. In Appends, Heartbeats and their other responses, the
    /// driver sets the index to the sender's last entry that is both committed and durable.</summary>
    public EntryId Hint { get; init; }

    /// <summary>Append: <see cref="LeaderFlags"/>. Ping: the sender's monotonic clock, which the Pong echoes.</summary>
    public ulong Context { get; init; }

    /// <summary>The sender's clock, or the cluster's time if it leads, in milliseconds since 1970; written by the driver into every message, not looked at by the
    /// core.</summary>
    public long ClockMs { get; init; }

    /// <summary>InstallSnapshot: the configuration at the snapshot's position, encoded.</summary>
    public ReadOnlyMemory<byte> Membership { get; init; }

    /// <summary>Append: valid until the next call into the core that made the message, or during Step.</summary>
    public ReadOnlyMemory<LogEntry> Entries { get; init; }

    public readonly bool Says(LeaderFlags flag) => Type is MessageType.Append or MessageType.Heartbeat && (Context & (ulong)flag) != 0;
}
