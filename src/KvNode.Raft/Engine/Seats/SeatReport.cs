using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>ON THE WIRE.</summary>
[Flags]
internal enum WitnessFlags : byte
{
    None = 0,

    /// <summary>The witness takes part in the cluster.</summary>
    Seated = 1,

    /// <summary>The witness has the address at which its directory last took part.</summary>
    AtHome = 2,

    /// <summary>The witness runs in the very directory in which it last took part, or its operator says that there is no other.</summary>
    Original = 4,

    /// <summary>The witness has moved the seat, as <see cref="ClaimStep.Take"/> asked.</summary>
    Granted = 8,

    /// <summary>The witness has reached the claimant at the address that it advertises.</summary>
    ReachesClaimant = 16,

    /// <summary>The witness knows a leader.</summary>
    HasLeader = 32,
}

/// <summary>A witness's answer to a <see cref="SeatClaim"/>. ON THE WIRE: the fields in the order of <see cref="Encode"/>; later releases may append more.</summary>
internal sealed record SeatReport
{
    /// <summary>The address at which the claimant has called the witness. Not on the wire.</summary>
    public required string Address { get; init; }

    /// <summary>The witness's id, from the handshake.</summary>
    public required ulong Node { get; init; }

    /// <inheritdoc cref="SeatClaim.Process"/>
    public ulong Process { get; init; }

    public WitnessFlags Flags { get; init; }

    /// <summary>The address that the witness advertises, and the epoch of its last seat.</summary>
    public Seat Own { get; init; } = new(0, "");

    /// <summary>The claimant's seat, as the witness knows it.</summary>
    public Seat Seat { get; init; } = new(0, "");

    public SeatHolder Holder { get; init; }

    /// <summary>The claimant's member has had the committed entries up to this index.</summary>
    public ulong Held { get; init; }

    /// <summary>The witness's term and the end of its log.</summary>
    public VoteFloor Floor { get; init; }

    /// <summary>The witness's last committed entry.</summary>
    public EntryId Committed { get; init; }

    /// <summary>The index as of which <see cref="Members"/> holds.</summary>
    public ulong Applied { get; init; }

    public Membership Members { get; init; } = Membership.Empty;

    /// <summary>The addresses of the other members' seats, as the witness knows them.</summary>
    public IReadOnlyList<string> Seats { get; init; } = [];

    /// <summary>More addresses at which members may be. By them, members that have all moved find each other.</summary>
    public IReadOnlyList<string> Callers { get; init; } = [];

    /// <summary>The end of the witness's own log. <see cref="Floor"/> may be later.</summary>
    public EntryId Last { get; init; }

    /// <inheritdoc cref="SeatState.Loss"/>
    public Loss Loss { get; init; }

    public LogHistory History { get; init; } = LogHistory.Empty;

    /// <summary>As <see cref="Held"/>, for all other members. By these a claimant finds a witness that has gone back in time, and does not know it yet.</summary>
    public HeldEntries HeldByOthers { get; init; } = new();

    /// <exception cref="FormatException">The bytes are no report.</exception>
    public static SeatReport Decode(string address, ulong node, ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        return new SeatReport
        {
            Address = address,
            Node = node,
            Process = reader.Number(),
            Flags = (WitnessFlags)reader.Byte(),
            Own = Seat.Read(ref reader),
            Seat = Seat.Read(ref reader),
            Holder = (SeatHolder)reader.Byte(),
            Held = reader.Number(),
            Floor = new VoteFloor(reader.Number(), reader.Entry()),
            Committed = reader.Entry(),
            Applied = reader.Number(),
            Members = Membership.Decode(reader.Block()),
            Seats = reader.Texts(),
            Callers = reader.Texts(),
            Last = reader.Entry(),
            Loss = (Loss)reader.Byte(),
            History = LogHistory.Read(ref reader),
            HeldByOthers = HeldEntries.Decode(reader.Block()),
        };
    }

    public bool Has(WitnessFlags flag) => Flags.HasFlag(flag);

    public bool HasSeatAt(string address) => Seats.Contains(address, StringComparer.Ordinal);

    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Number(Process);
        writer.Byte((byte)Flags);
        Own.Write(writer);
        Seat.Write(writer);
        writer.Byte((byte)Holder);
        writer.Number(Held);
        writer.Number(Floor.Term);
        writer.Entry(Floor.Last);
        writer.Entry(Committed);
        writer.Number(Applied);
        writer.Block(Members.Encode());
        writer.Texts(Seats);
        writer.Texts(Callers);
        writer.Entry(Last);
        writer.Byte((byte)Loss);
        History.Write(writer);
        writer.Block(HeldByOthers.Encode());
        return writer.ToArray();
    }
}
