using KvNode.Native;

namespace KvNode.Search.Aggregates;

/// <summary>The disk space that the files of all cursors share. Any thread.</summary>
internal sealed class CursorDisk
{
    private long _bytes;

    /// <summary>Null: there is no disk.</summary>
    public string? Directory { get; set; }

    public long Bytes => Volatile.Read(ref _bytes);

    public bool HasRoom => Directory is not null && new Volume(Directory).FreeBytes > Bytes + SearchLimits.CursorFreeDiskBytesMin;

    /// <param name="bytes">Negative: they are free again.</param>
    public void Count(long bytes) => Interlocked.Add(ref _bytes, bytes);
}
