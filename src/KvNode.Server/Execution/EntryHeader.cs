using System.Buffers.Binary;

namespace KvNode.Server.Execution;

/// <summary>
/// The first bytes of a batch's payload; the commands follow as RESP, one after another, as the clients sent them.
/// </summary>
/// <param name="Count">Commands that follow; a transaction is one.</param>
/// <param name="IsLong">Applying it may take long, out of proportion to its bytes.</param>
/// <remarks>PERSISTED, little-endian, 8 bytes: version u8 (1), flags u8 (1: may take long, 2: no revisions, 4: users follow the commands, 8: with logins,
/// 16: paced, 32: repeats writes, 64: a step of the scrub, 128: verdicts follow the header), credit u16 in KiB, command count u32.</remarks>
internal readonly record struct EntryHeader(int Count, bool IsLong)
{
    public const int Bytes = 8;
    public const byte Version = 1;
    public const long CreditBytesMax = (long)ushort.MaxValue * CreditUnitBytes;

    private const int CreditUnitBytes = 1024;
    private const byte LongFlag = 1;
    private const byte NoRevisionsFlag = 2;
    private const byte UsersFlag = 4;
    private const byte LoginsFlag = 8;
    private const byte PacedFlag = 16;
    private const byte RepeatsFlag = 32;
    private const byte ScrubFlag = 64;
    private const byte VerdictsFlag = 128;
    private const byte ShortFlags = UsersFlag | LoginsFlag | PacedFlag | RepeatsFlag | ScrubFlag | VerdictsFlag;

    /// <summary>Release 0.1.0 wrote the commands. Only a converted log has this flag, at cluster level 2 and above.</summary>
    public bool HasNoRevisions { get; init; }

    /// <summary>The payload ends with <see cref="BatchUsers"/>. Only at cluster level 2 and above.</summary>
    public bool HasUsers { get; init; }

    /// <summary>These also say by which users the commands were admitted. Only at cluster level 4 and above.</summary>
    public bool HasLogins { get; init; }

    /// <summary>No further command begins once the load has reached its limit. The node of their clients proposes the rest again. Only at cluster
    /// level 4 and above.</summary>
    public bool IsPaced { get; init; }

    /// <summary>An earlier batch has postponed some of the commands. It changes no result.</summary>
    public bool RepeatsWrites { get; init; }

    /// <summary>A position follows in the place of commands: see <see cref="ScrubEntry"/>. Only at cluster level 5 and above.</summary>
    public bool IsScrub { get; init; }

    /// <summary>The leader was on its disk reserve, and has added <see cref="ReserveVerdicts"/>. Only at cluster level 6 and above.</summary>
    public bool HasVerdicts { get; init; }

    /// <summary>Writes up to this length have <see cref="WorkerCredit"/>. Only the leader reads it, and it changes no result. Releases 1.1.0 and 1.2.0
    /// have a hint in its place, so it means nothing below cluster level 4.</summary>
    public long CreditBytes { get; init; }

    public void Write(Span<byte> target)
    {
        target[0] = Version;
        target[1] = (byte)((IsLong ? LongFlag : 0) | (HasNoRevisions ? NoRevisionsFlag : 0) | (HasUsers ? UsersFlag : 0) | (HasLogins ? LoginsFlag : 0));
        target[1] |= (byte)((IsPaced ? PacedFlag : 0) | (RepeatsWrites ? RepeatsFlag : 0) | (IsScrub ? ScrubFlag : 0) | (HasVerdicts ? VerdictsFlag : 0));
        BinaryPrimitives.WriteUInt16LittleEndian(target[2..], (ushort)((Math.Min(CreditBytes, CreditBytesMax) + CreditUnitBytes - 1) / CreditUnitBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], (uint)Count);
    }

    /// <summary>Whether applying a payload may take long. One that need not be applied any more can hold anything.</summary>
    public static bool MayBeLong(ReadOnlySpan<byte> payload) => payload.Length < Bytes || payload[0] != Version || (payload[1] & ~ShortFlags) != 0;

    /// <summary>As <see cref="IsScrub"/>, for a payload that has its header.</summary>
    public static bool MarksScrub(ReadOnlySpan<byte> payload) => (payload[1] & ScrubFlag) != 0;

    /// <summary>As <see cref="HasVerdicts"/>, for any payload.</summary>
    public static bool MarksVerdicts(ReadOnlySpan<byte> payload) => payload.Length >= Bytes && (payload[1] & VerdictsFlag) != 0;

    /// <summary>The commands of a payload that nobody has checked; empty if they cannot be found.</summary>
    public static ReadOnlySpan<byte> CommandsOf(ReadOnlySpan<byte> payload)
    {
        if (payload.Length < Bytes || MarksScrub(payload))
        {
            return default;
        }

        var trailerBytes = (payload[1] & UsersFlag) == 0 ? 0 : BatchUsers.MeasureTrailer(payload[Bytes..]);
        var start = CommandsAt(payload);
        return trailerBytes < 0 || start > payload.Length - trailerBytes ? default : payload[(int)start..^trailerBytes];
    }

    /// <exception cref="InvalidDataException">The payload was written by something else or by a newer version.</exception>
    public static EntryHeader Read(ReadOnlySpan<byte> payload)
    {
        if (payload.Length < Bytes)
        {
            throw new InvalidDataException($"a log entry of {payload.Length} bytes is shorter than its header");
        }

        if (payload[0] != Version)
        {
            throw new InvalidDataException($"a log entry has version {payload[0]}, flags {payload[1]}: this program knows version {Version}");
        }

        if (CommandsAt(payload) > payload.Length)
        {
            throw new InvalidDataException($"a log entry of {payload.Length} bytes is shorter than its verdicts");
        }

        return new EntryHeader(
            checked((int)BinaryPrimitives.ReadUInt32LittleEndian(payload[4..])),
            IsLong: (payload[1] & LongFlag) != 0)
        {
            HasNoRevisions = (payload[1] & NoRevisionsFlag) != 0,
            HasUsers = (payload[1] & UsersFlag) != 0,
            HasLogins = (payload[1] & LoginsFlag) != 0,
            IsPaced = (payload[1] & PacedFlag) != 0,
            RepeatsWrites = (payload[1] & RepeatsFlag) != 0,
            IsScrub = MarksScrub(payload),
            HasVerdicts = MarksVerdicts(payload),
            CreditBytes = (long)BinaryPrimitives.ReadUInt16LittleEndian(payload[2..]) * CreditUnitBytes,
        };
    }

    private static long CommandsAt(ReadOnlySpan<byte> payload) =>
        MarksVerdicts(payload) ? Bytes + ((long)sizeof(int) * BinaryPrimitives.ReadUInt32LittleEndian(payload[4..])) : Bytes;
}
