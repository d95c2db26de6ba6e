using System.Buffers.Binary;
using System.Text;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>The first object of a history.</summary>
/// <param name="BegunMs">By the cluster's time.</param>
/// <param name="Parent">The cluster from which this one was restored or recovered; 0: none is known.</param>
/// <param name="Members">The addresses at that time, for people.</param>
/// <remarks>PERSISTED, little-endian, in an <see cref="Envelope"/>: <code>i64 begun   u64 parent   members in UTF-8</code></remarks>
internal sealed record HistoryLabel(long BegunMs, ulong Parent, string Members)
{
    private const int FixedBytes = 16;

    public static string NameIn(HistoryId history) => $"{history}/label";

    /// <returns>Null when there is none.</returns>
    /// <inheritdoc cref="Envelope.Read" path="/exception"/>
    public static HistoryLabel? TryRead(IObjectStore store, HistoryId history) => Envelope.TryRead(store, NameIn(history), FixedBytes) is { } bytes
        ? new HistoryLabel(
            BinaryPrimitives.ReadInt64LittleEndian(bytes), BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8)), Encoding.UTF8.GetString(bytes.AsSpan(FixedBytes)))
        : null;

    /// <returns>Null also when it is damaged.</returns>
    public static HistoryLabel? TryReadSound(IObjectStore store, HistoryId history)
    {
        try
        {
            return TryRead(store, history);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    public void Write(IObjectStore store, HistoryId history)
    {
        byte[] bytes = [.. new byte[FixedBytes], .. Encoding.UTF8.GetBytes(Members)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, BegunMs);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Parent);
        Envelope.Write(store, NameIn(history), bytes);
    }
}
