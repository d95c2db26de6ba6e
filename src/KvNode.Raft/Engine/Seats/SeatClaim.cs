using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>ON THE WIRE.</summary>
internal enum ClaimStep : byte
{
    /// <summary>The receiver only reports on itself.</summary>
    Identify = 0,

    /// <summary>The receiver calls the sender's seat, and reports who answers there. Nothing changes.</summary>
    Inquire = 1,

    /// <summary>The receiver moves the sender's seat, unless it differs from <see cref="SeatClaim.Seen"/> by now.</summary>
    Take = 2,
}

/// <summary>A request about the sender's own seat. The answer is a <see cref="SeatReport"/>. ON THE WIRE: the fields in the order of <see cref="Encode"/>.</summary>
/// <param name="Process">Random for each start. Two copies of a directory can have the same incarnation.</param>
/// <param name="Wanted">The sender's address. The epoch counts only in <see cref="ClaimStep.Take"/>.</param>
/// <param name="Seen">The seat as the receiver has reported it. In an inquiry, the seat as the sender's directory has it.</param>
internal sealed record SeatClaim(ClaimStep Step, ulong Process, bool IsSeated, ulong LastIndex, Seat Wanted, Seat Seen)
{
    /// <summary>The sender's log may end before entries that its member has acknowledged. A witness that grants the seat must not expect them of it.</summary>
    public bool LacksEntries { get; init; }

    public static SeatClaim Identify(SeatBook book) => new(ClaimStep.Identify, book.Process, book.IsSeated, LastIndex: 0, new Seat(0, ""), new Seat(0, ""));

    /// <returns>Null: the bytes are no claim.</returns>
    public static SeatClaim? Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            var reader = new CoreReader(bytes);
            var claim = new SeatClaim((ClaimStep)reader.Byte(), reader.Number(), reader.Byte() != 0, reader.Number(), Seat.Read(ref reader), Seat.Read(ref reader))
            {
                LacksEntries = reader.Byte() != 0,
            };
            return claim.Step <= ClaimStep.Take ? claim : null;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Byte((byte)Step);
        writer.Number(Process);
        writer.Byte(IsSeated ? (byte)1 : (byte)0);
        writer.Number(LastIndex);
        Wanted.Write(writer);
        Seen.Write(writer);
        writer.Byte(LacksEntries ? (byte)1 : (byte)0);
        return writer.ToArray();
    }
}
