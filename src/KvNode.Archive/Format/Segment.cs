using System.Buffers.Binary;
using KvNode.Archive.Stores;
using KvNode.Raft;

namespace KvNode.Archive.Format;

/// <summary>An object with committed entries that follow each other. Its name tells all of this record but the size.</summary>
/// <param name="LastMs">The greatest time of its entries; 0 if none has a time.</param>
/// <param name="UntilMs">No write that was acknowledged before this time comes after its last entry.</param>
/// <remarks>
/// PERSISTED, little-endian, in an <see cref="Envelope"/>:
/// <code>u64 term of the entry before the first   for each entry: u64 index   u64 term   u8 kind   u32 payload bytes   payload</code>
/// </remarks>
internal sealed record Segment(HistoryId History, ulong First, ulong Last, long LastMs, long UntilMs)
{
    public const string Ending = ".log";

    private const int EntryHeaderBytes = 21;

    /// <summary>As stored; known from a listing.</summary>
    public long Bytes { get; init; }

    public string Name => $"{NameBefore(History, First)}-{Last}-{LastMs}-{UntilMs}{Ending}";

    /// <summary>The segments that begin at this index or later have greater names.</summary>
    public static string NameBefore(HistoryId history, ulong first) => $"{history.LogFolder}{first:D20}";

    public static Segment? TryParse(HistoryId history, StoredObject item) =>
        Path.GetFileNameWithoutExtension(item.Name).Split('-') is [var a, var b, var c, var d]
        && ulong.TryParse(a, out var first) && ulong.TryParse(b, out var last) && long.TryParse(c, out var lastMs) && long.TryParse(d, out var untilMs)
        && first > 0 && first <= last && last <= long.MaxValue
        && new Segment(history, first, last, lastMs, untilMs) { Bytes = item.Bytes } is var segment && segment.Name == item.Name
            ? segment
            : null;

    /// <param name="untilMs">As far as the caller knows. The entries' own times may tell a later one.</param>
    public static Segment Write(IObjectStore store, HistoryId history, ulong termBefore, IReadOnlyList<LoggedEntry> entries, long untilMs, double urgency = 0)
    {
        var lastMs = entries.Max(static entry => entry.TimeMs);

        // The next entry may be of the same millisecond.
        var segment = new Segment(history, entries[0].Id.Index, entries[^1].Id.Index, lastMs, Math.Max(untilMs, lastMs - 1));
        Invariant.Check(segment.Last - segment.First + 1 == (ulong)entries.Count);
        using var writer = new EnvelopeWriter(
            store, segment.Name, sizeof(ulong) + entries.Sum(static entry => EntryHeaderBytes + entry.Payload.Length), urgency);
        Span<byte> header = stackalloc byte[EntryHeaderBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(header, termBefore);
        writer.Append(header[..sizeof(ulong)]);
        foreach (var entry in entries)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(header, entry.Id.Index);
            BinaryPrimitives.WriteUInt64LittleEndian(header[8..], entry.Id.Term);
            header[16] = (byte)entry.Kind;
            BinaryPrimitives.WriteInt32LittleEndian(header[17..], entry.Payload.Length);
            writer.Append(header);
            writer.Append(entry.Payload.Span);
        }

        writer.Commit();
        return segment;
    }

    /// <inheritdoc cref="Envelope.Read" path="/exception"/>
    public SegmentContent Read(IObjectStore store)
    {
        ReadOnlyMemory<byte> rest = Envelope.Read(store, Name);
        var termBefore = rest.Length >= sizeof(ulong) ? BinaryPrimitives.ReadUInt64LittleEndian(rest.Span) : throw Malformed(store);
        var entries = new List<LoggedEntry>();
        for (rest = rest[sizeof(ulong)..]; rest.Length >= EntryHeaderBytes; rest = rest[(EntryHeaderBytes + entries[^1].Payload.Length)..])
        {
            var header = rest.Span;
            var id = new EntryId(BinaryPrimitives.ReadUInt64LittleEndian(header[8..]), BinaryPrimitives.ReadUInt64LittleEndian(header));
            var kind = (EntryKind)header[16];
            var bytes = BinaryPrimitives.ReadUInt32LittleEndian(header[17..]);
            if (id.Index != First + (ulong)entries.Count || !Enum.IsDefined(kind) || bytes > rest.Length - EntryHeaderBytes)
            {
                throw Malformed(store);
            }

            entries.Add(new LoggedEntry(id, kind, rest.Slice(EntryHeaderBytes, (int)bytes)));
        }

        return rest.IsEmpty && (ulong)entries.Count == Last - First + 1 ? new SegmentContent(this, termBefore, entries) : throw Malformed(store);
    }

    private InvalidDataException Malformed(IObjectStore store) => new($"{store.Location}/{Name} does not hold the entries that its name tells");
}

internal sealed record SegmentContent(Segment Segment, ulong TermBefore, List<LoggedEntry> Entries)
{
    public string Name { get; } = Segment.Name;

    public LoggedEntry At(ulong index) => Entries[(int)(index - Segment.First)];

    /// <param name="index">Of one of its entries, or of the one before them.</param>
    public ulong TermAt(ulong index) => index < Segment.First ? TermBefore : At(index).Id.Term;
}
