using System.Collections.Immutable;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;

namespace KvNode.Raft.Engine;

/// <summary>Why a member may have forgotten its votes and acknowledgments. PERSISTED and ON THE WIRE.</summary>
internal enum Loss : byte
{
    None = 0,

    /// <summary>Another member knows of entries that its log lacks. Its files are sound, and of an earlier time.</summary>
    Rollback = 1,

    /// <summary>Its log or its file <c>seats</c> was damaged.</summary>
    Damage = 2,
}

/// <summary>A node's durable knowledge of seats: its own, those that it has moved as a witness, and those of its own witnesses.
/// PERSISTED: the fields in the order of <see cref="Encode"/>.</summary>
internal sealed record SeatState
{
    /// <summary>The seat with which this directory last took part. An empty address stands for the one in the configuration.</summary>
    public Seat Own { get; init; } = new(0, "");

    /// <summary>The directory as it was then. A copy of this record is in another one.</summary>
    public DirectoryPrint Directory { get; init; }

    public VoteFloor Floor { get; init; }

    /// <summary>The operator says that this directory is the only one of its member. It holds until the node has its seat.</summary>
    public bool IsVouchedFor { get; init; }

    /// <summary>The epoch of the last claim that this node has begun or met, and has not won; 0: there is none.</summary>
    public ulong ContestedEpoch { get; init; }

    /// <summary>Some witnesses may have granted a claim and others not, so only a majority can settle the seat.</summary>
    public bool IsContested => ContestedEpoch != 0;

    /// <summary>A loss holds until the node has a new <see cref="Floor"/>. Without one the field is left out, so that 1.4.0 can read the record.</summary>
    public Loss Loss { get; init; }

    /// <summary>The finding that this directory is a copy; empty if there is none.</summary>
    public string Refusal { get; init; } = "";

    /// <summary>These count in place of the configuration's addresses, because a node may apply a configuration long after a move.</summary>
    public ImmutableDictionary<ulong, Seat> Granted { get; init; } = [];

    /// <exception cref="FormatException">The bytes are no such record.</exception>
    public static SeatState Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        var state = new SeatState
        {
            Own = Seat.Read(ref reader),
            Directory = new DirectoryPrint(reader.Number()),
            Floor = new VoteFloor(reader.Number(), reader.Entry()),
            IsVouchedFor = reader.Byte() != 0,
            ContestedEpoch = reader.Number(),
            Refusal = reader.Text(),
        };
        foreach (var member in reader.Ids())
        {
            state = state.WithGrant(member, Seat.Read(ref reader));
        }

        state = state with { Loss = reader.IsAtEnd ? Loss.None : (Loss)reader.Byte() };
        reader.End();
        return state;
    }

    /// <summary>Another member's seat; null for a stranger.</summary>
    public Seat? SeatOf(ulong member, Membership members)
    {
        if (Granted.TryGetValue(member, out var granted))
        {
            return granted;
        }

        return members.Addresses.TryGetValue(member, out var address) ? new Seat(0, address) : null;
    }

    /// <summary>A witness's rule for <see cref="ClaimStep.Take"/>. Of two claimants that have seen the same seat, only one gets it.</summary>
    public bool MayGrant(ulong member, Membership members, SeatClaim claim) => (SeatOf(member, members) ?? claim.Seen) == claim.Seen;

    public SeatState WithGrant(ulong member, Seat seat) => this with { Granted = Granted.SetItem(member, seat) };

    public byte[] Encode()
    {
        var writer = new CoreWriter();
        Own.Write(writer);
        writer.Number(Directory.Hash);
        writer.Number(Floor.Term);
        writer.Entry(Floor.Last);
        writer.Byte(IsVouchedFor ? (byte)1 : (byte)0);
        writer.Number(ContestedEpoch);
        writer.Text(Refusal);
        ulong[] members = [.. Granted.Keys.Order()];
        writer.Ids(members);
        foreach (var member in members)
        {
            Granted[member].Write(writer);
        }

        if (Loss != Loss.None)
        {
            writer.Byte((byte)Loss);
        }

        return writer.ToArray();
    }
}
