using System.Buffers.Binary;
using System.Text;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>The sizes of the objects that the newest state needs, as a leader has listed them soon after their upload. Names tell no sizes.</summary>
/// <param name="Backup">The name of the newest full backup.</param>
/// <param name="From">The segments after that backup begin at this index or later.</param>
/// <param name="Through">The counted segments end at this index or earlier.</param>
/// <remarks>
/// PERSISTED, little-endian, in an <see cref="Envelope"/>:
/// <code>i64 bytes of the backup   u64 from   u64 through   i64 segments   i64 their bytes   the backup's name in UTF-8</code>
/// </remarks>
internal sealed record Inventory(string Backup, long BackupBytes, ulong From, ulong Through, long Segments, long SegmentBytes)
{
    private const int FixedBytes = 40;

    public static string NameIn(HistoryId history) => history.LogFolder + "inventory";

    /// <param name="segments">Any of the history's segments, with all that follow the backup.</param>
    public static Inventory Of(FullBackup backup, List<Segment> segments, ulong through)
    {
        var counted = segments.FindAll(segment => segment.Last > backup.Position.Index && segment.Last <= through);
        var from = segments.Find(segment => segment.Last > backup.Position.Index)?.First ?? segments.LastOrDefault()?.First ?? 0;
        return new Inventory(backup.Name, backup.Bytes, from, through, counted.Count, counted.Sum(static segment => segment.Bytes));
    }

    /// <returns>Null when there is none that can be read. It is only an aid, and the leader writes it anew.</returns>
    public static Inventory? TryRead(IObjectStore store, HistoryId history)
    {
        try
        {
            return Envelope.TryRead(store, NameIn(history), FixedBytes) is { } bytes
                ? new Inventory(
                    Encoding.UTF8.GetString(bytes.AsSpan(FixedBytes)),
                    BinaryPrimitives.ReadInt64LittleEndian(bytes),
                    BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8)),
                    BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(16)),
                    BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(24)),
                    BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(32)))
                : null;
        }
        catch (Exception e) when (e is InvalidDataException or ArchiveKeyException)
        {
            return null;
        }
    }

    /// <summary>The counted backup is gone, and no later one has taken its place.</summary>
    /// <param name="newest">Of a listing that began after this was read.</param>
    public bool HasLostBackup(FullBackup? newest) => string.CompareOrdinal(newest?.Name, Backup) < 0;

    public void Write(IObjectStore store, HistoryId history)
    {
        byte[] bytes = [.. new byte[FixedBytes], .. Encoding.UTF8.GetBytes(Backup)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, BackupBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), From);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), Through);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(24), Segments);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(32), SegmentBytes);
        Envelope.Write(store, NameIn(history), bytes);
    }
}
