using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Archive.Stores;
using KvNode.Raft;

namespace KvNode.Archive.Format;

/// <summary>
/// The only object that is rewritten: how far the archive had come. It moves the time while nobody writes, and shows that last segments are missing.
/// A deposed leader may write an older one, which is still true.
/// </summary>
/// <param name="Digest">Of the last entry, see <see cref="DigestOf"/>; 0: not known.</param>
/// <param name="UntilMs">No write that was acknowledged before this time comes after that entry.</param>
/// <remarks>PERSISTED, little-endian, in an <see cref="Envelope"/>: <code>u64 index   u64 term   u64 digest   i64 until</code></remarks>
internal sealed record LogEnd(EntryId Last, ulong Digest, long UntilMs)
{
    private const int Bytes = 32;

    public static string NameIn(HistoryId history) => history.LogFolder + "end";

    public static ulong DigestOf(LoggedEntry entry) => XxHash3.HashToUInt64(entry.Payload.Span);

    /// <returns>Null when there is none.</returns>
    /// <inheritdoc cref="Envelope.Read" path="/exception"/>
    public static LogEnd? TryRead(IObjectStore store, HistoryId history) => Envelope.TryRead(store, NameIn(history), Bytes) is { } bytes
        ? new LogEnd(
            new EntryId(BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8)), BinaryPrimitives.ReadUInt64LittleEndian(bytes)),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(16)),
            BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(24)))
        : null;

    public void Write(IObjectStore store, HistoryId history)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Last.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], Last.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[16..], Digest);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[24..], UntilMs);
        Envelope.Write(store, NameIn(history), bytes);
    }
}
