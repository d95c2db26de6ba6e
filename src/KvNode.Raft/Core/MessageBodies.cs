namespace KvNode.Raft.Core;

// All messages have the same few numbers on the wire, and some types use them for something else than their names say. For example, the term
// of a heartbeat's Entry is a distance in nanoseconds. Each struct here names the values of one such type, and alone knows where they stand:
// Of reads them from a message, and Into writes them, with the type, into a message that has its address. Standing does so for Ping and Pong.
// ON THE WIRE: a value never moves to another field.

/// <summary>The leader's sign of life. It asks for a <see cref="HeartbeatResponse"/>.</summary>
/// <param name="Commit">The leader's commit index, capped at what the receiver has acknowledged.</param>
/// <param name="ReadRound">The leader's newest read round.</param>
/// <param name="DistanceNs">The receiver's <see cref="RaftCore.DistanceNanoseconds"/>.</param>
internal readonly record struct Heartbeat(ulong Commit, ulong ReadRound, long DistanceNs, LeaderFlags Flags)
{
    public static Heartbeat Of(in Message message) => new(message.Commit, message.ReadRound, (long)message.Entry.Term, (LeaderFlags)message.Context);

    public Message Into(in Message message) =>
        message with { Type = MessageType.Heartbeat, Entry = new EntryId((ulong)DistanceNs, 0), Commit = Commit, ReadRound = ReadRound, Context = (ulong)Flags };
}

/// <param name="ReadRound">That of the heartbeat.</param>
/// <param name="Durable">The sender's durable index if it takes offers, else 0.</param>
/// <param name="SilenceNs">For so long the sender makes no other leader.</param>
/// <param name="WantsLease">The sender would read by lease as a leader.</param>
/// <param name="Reach">As in <see cref="ReachSurvey"/>; 0 unless the heartbeat has asked for it.</param>
internal readonly record struct HeartbeatResponse(ulong ReadRound, ulong Durable, ulong SilenceNs, bool WantsLease, ulong Reach)
{
    public static HeartbeatResponse Of(in Message message) =>
        new(message.ReadRound, Durable: message.Commit, SilenceNs: message.Context, WantsLease: message.Entry.Term != 0, Reach: message.Entry.Index);

    public Message Into(in Message message) => message with
    {
        Type = MessageType.HeartbeatResponse,
        Entry = new EntryId(WantsLease ? 1UL : 0, Reach),
        Commit = Durable,
        ReadRound = ReadRound,
        Context = SilenceNs,
    };
}

/// <summary>
/// The leader tells a follower how far its own disk has the log, and that the two are a majority. The follower may commit these entries as
/// soon as it has them on its disk too. An offer has the type of a heartbeat, and gets no response.
/// </summary>
/// <param name="Durable">The leader's durable index; never 0.</param>
internal readonly record struct CommitOffer(ulong Durable, LeaderFlags Flags)
{
    public static bool IsIn(in Message message) => message.Type == MessageType.Heartbeat && message.Entry.Index != 0;

    public static CommitOffer Of(in Message message) => new(message.Entry.Index, (LeaderFlags)message.Context);

    public Message Into(in Message message) => message with { Type = MessageType.Heartbeat, Entry = new EntryId(0, Durable), Context = (ulong)Flags };
}

/// <summary>A ReadIndex message: a node asks the leader for the index that its reads must wait for.</summary>
/// <param name="Number">The asker's own number of the question.</param>
/// <param name="AskerTerm">The term that the asker was in after its reads began. 0: not told, as in a question that is passed on.</param>
/// <param name="TrustsLease">The leader's lease may answer. Never in a question that is passed on.</param>
internal readonly record struct ReadQuestion(ulong Number, ulong AskerTerm = 0, bool TrustsLease = false)
{
    public static ReadQuestion Of(in Message message) => new(message.Context, message.Entry.Term, TrustsLease: message.Entry.Index != 0);

    public Message Into(in Message message) =>
        message with { Type = MessageType.ReadIndex, Entry = new EntryId(AskerTerm, TrustsLease ? 1UL : 0), Context = Number };
}

/// <summary>A ReadIndexResponse message.</summary>
/// <param name="Number">That of the question.</param>
/// <param name="Index">The index to wait for.</param>
/// <param name="Ok">False: the sender does not lead.</param>
internal readonly record struct ReadAnswer(ulong Number, ulong Index, bool Ok)
{
    public static ReadAnswer Of(in Message message) => new(message.Context, message.Entry.Index, Ok: !message.Reject);

    public Message Into(in Message message) => message with { Type = MessageType.ReadIndexResponse, Entry = new EntryId(0, Index), Context = Number, Reject = !Ok };
}
