using System.Buffers.Binary;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Upgrade;

/// <summary>Translates the log entries and the engine state of release 0.1.0. The result depends only on the input, so it is the same on every
/// node.</summary>
/// <remarks>PERSISTED: both sides of each translation are frozen, and little-endian. The time of every entry becomes 0, because no key of
/// that release expires.</remarks>
internal static class EarlierEntries
{
    // A program of a lower level cannot apply the translated entries, so it may not join.
    private const byte MemberLevel = Since.TranslatedEntries;

    private const byte EarlierVersion = 1;
    private const byte Version = 2;
    private const int PartIdBytes = 24;
    private const int EarlierHeaderBytes = 16;
    private const int SessionBytes = 32;

    /// <exception cref="InvalidDataException">The payload is malformed.</exception>
    public static byte[] Translate(EntryKind kind, ReadOnlySpan<byte> payload) => kind switch
    {
        EntryKind.Normal => Writes(payload),
        EntryKind.Configuration => Change(payload),
        _ => payload.ToArray(),
    };

    /// <summary>
    /// <code>
    /// earlier: u8 1, u8 0, u16 sessions, u32 membership bytes,            membership, sessions
    /// today:   u8 2, u8 0, u16 sessions, u32 membership bytes, i64 clock, membership, sessions
    /// </code>
    /// </summary>
    /// <param name="hasWrites">A write has been applied: each one leaves a session of its node.</param>
    /// <exception cref="InvalidDataException">The state is malformed.</exception>
    public static byte[] EngineState(ReadOnlySpan<byte> rest, out bool hasWrites)
    {
        hasWrites = false;
        if (rest.IsEmpty)
        {
            return [];
        }

        TakeVersion(ref rest);
        var front = Take(ref rest, 3);
        var membership = Membership(Take(ref rest, TakeInt32(ref rest)));
        Require(rest.Length == BinaryPrimitives.ReadUInt16LittleEndian(front[1..]) * SessionBytes);
        hasWrites = !rest.IsEmpty;
        byte[] state = [Version, .. front, .. new byte[sizeof(int) + sizeof(long)], .. membership, .. rest];
        BinaryPrimitives.WriteInt32LittleEndian(state.AsSpan(4), membership.Length);
        return state;
    }

    /// <summary>
    /// <code>
    /// earlier:                    { origin, incarnation, sequence, u32 bytes, u8 1, u8 flags, u16 0, u32 count, i64 time, commands }
    /// today:  u64 level, i64 time { origin, incarnation, sequence, u32 bytes, EntryHeader,                                commands }
    /// </code>
    /// </summary>
    private static byte[] Writes(ReadOnlySpan<byte> rest)
    {
        using var bytes = new MemoryStream(rest.Length + 16);
        using var target = new BinaryWriter(bytes);
        target.Write((long)ClusterLevel.First);
        target.Write(0L);
        Span<byte> header = stackalloc byte[EntryHeader.Bytes];
        while (!rest.IsEmpty)
        {
            target.Write(Take(ref rest, PartIdBytes));
            var commands = Take(ref rest, TakeInt32(ref rest));
            var earlier = commands.IsEmpty ? default : EntryHeader.Read(Take(ref commands, EarlierHeaderBytes));
            (earlier with { HasNoRevisions = true }).Write(header);
            target.Write(header.Length + commands.Length);
            target.Write(header);
            target.Write(commands);
        }

        return bytes.ToArray();
    }

    /// <summary>
    /// <code>
    /// earlier: u8 1, u8 transition, u32 count { u8 kind,           u64 node, address }
    /// today:   u8 2, u8 transition, u32 count { u8 kind, u8 level, u64 node, address }
    /// </code>
    /// </summary>
    private static byte[] Change(ReadOnlySpan<byte> rest)
    {
        TakeVersion(ref rest);
        List<byte> change = [Version, .. Take(ref rest, 1 + sizeof(int))];
        while (!rest.IsEmpty)
        {
            change.AddRange([.. Take(ref rest, 1), MemberLevel, .. Take(ref rest, sizeof(ulong)), .. TakeAddress(ref rest)]);
        }

        return [.. change];
    }

    /// <summary>
    /// <code>
    /// earlier: u8 1, u8 flags,           4 x (u32 count, u64 ids) {           address }
    /// today:   u8 2, u8 flags, u8 level, 4 x (u32 count, u64 ids) { u8 level, address }
    /// </code>
    /// </summary>
    private static byte[] Membership(ReadOnlySpan<byte> rest)
    {
        TakeVersion(ref rest);
        var flags = Take(ref rest, 1)[0];
        var ids = rest;
        for (var i = 0; i < 4; i++)
        {
            _ = Take(ref rest, (long)TakeInt32(ref rest) * sizeof(ulong));
        }

        // The first member raises the level, as it does when a node applies the translated log.
        List<byte> membership = [Version, flags, rest.IsEmpty ? (byte)ClusterLevel.First : MemberLevel, .. ids[..^rest.Length]];
        while (!rest.IsEmpty)
        {
            membership.AddRange([MemberLevel, .. TakeAddress(ref rest)]);
        }

        return [.. membership];
    }

    private static void TakeVersion(ref ReadOnlySpan<byte> rest) => Require(Take(ref rest, 1)[0] == EarlierVersion);

    private static int TakeInt32(ref ReadOnlySpan<byte> rest) => BinaryPrimitives.ReadInt32LittleEndian(Take(ref rest, sizeof(int)));

    /// <summary>Takes a length of 16 bits together with its text.</summary>
    private static ReadOnlySpan<byte> TakeAddress(scoped ref ReadOnlySpan<byte> rest)
    {
        Require(BinaryPrimitives.TryReadUInt16LittleEndian(rest, out var length));
        return Take(ref rest, sizeof(ushort) + length);
    }

    private static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> rest, long bytes)
    {
        Require(bytes >= 0 && bytes <= rest.Length);
        var taken = rest[..(int)bytes];
        rest = rest[(int)bytes..];
        return taken;
    }

    private static void Require(bool isWellFormed)
    {
        if (!isWellFormed)
        {
            throw new InvalidDataException("a log entry or the engine's state of release 0.1.0 is malformed");
        }
    }
}
