using System.Buffers.Binary;

namespace KvNode.Raft.Core;

/// <summary>
/// Tells two terms with the same number apart. Raft takes two entries with the same index and term for the same entry, because a term has one leader.
/// A majority that is restored from snapshots forgets its later terms, and counts through them again. A member that has kept the original entries would
/// then acknowledge the new ones without storing them. So each leader draws a random name, and writes it into its first entry.
/// </summary>
/// <remarks>PERSISTED as the payload of that empty entry, little-endian: u64 name, u64 the term of the entry before it. Terms of earlier cluster
/// levels and of a single node have no name.</remarks>
/// <param name="First">The term's first entry.</param>
/// <param name="PreviousTerm">The term of the entry before that one.</param>
internal readonly record struct TermName(EntryId First, ulong PreviousTerm, ulong Value)
{
    /// <summary>The size of what <see cref="Write"/> writes.</summary>
    public const int Bytes = 4 * sizeof(ulong);

    private const int PayloadBytes = 2 * sizeof(ulong);

    /// <summary>The last entry before the term.</summary>
    public EntryId Previous => new(PreviousTerm, First.Index - 1);

    /// <summary>The payload of a new leader's first entry.</summary>
    /// <param name="clock">The clock counts too, because a machine that is restored with its memory has the same seed again.</param>
    public static byte[] Draw(Membership members, ulong seed, long clock, ulong previousTerm) =>
        members.Addresses.Count > 1 ? Payload(seed ^ (ulong)clock, previousTerm) : [];

    public static byte[] Payload(ulong value, ulong previousTerm)
    {
        var payload = new byte[PayloadBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(payload, value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload.AsSpan(sizeof(ulong)), previousTerm);
        return payload;
    }

    /// <returns>Null: the entry names no term.</returns>
    public static TermName? In(in LogEntry entry)
    {
        if (entry.Kind != EntryKind.Empty || entry.Payload.Length < PayloadBytes)
        {
            return null;
        }

        var reader = new CoreReader(entry.Payload.Span);
        var value = reader.Number();
        return new TermName(entry.Id, PreviousTerm: reader.Number(), value);
    }

    public static TermName[] Read(ref CoreReader reader)
    {
        var names = new TermName[reader.Count(Bytes)];
        for (var i = 0; i < names.Length; i++)
        {
            names[i] = new TermName(reader.Entry(), reader.Number(), reader.Number());
        }

        return names;
    }

    /// <summary>PERSISTED and ON THE WIRE: their number, and the fields of each.</summary>
    public static void Write(CoreWriter writer, IReadOnlyList<TermName> names)
    {
        writer.Count(names.Count);
        foreach (var name in names)
        {
            writer.Entry(name.First);
            writer.Number(name.PreviousTerm);
            writer.Number(name.Value);
        }
    }
}
