using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The memory and the disk space that larger write buffers could have, with what the present ones and their log take. All in bytes.</summary>
/// <param name="DataDisk">With the free pages of the store.</param>
/// <param name="Live">The live pages of the store.</param>
/// <param name="File">The length of its file.</param>
internal readonly record struct BufferMeans(long Memory, long DataDisk, long LogDisk, long Live, long File)
{
    // Two generations hold three times the size. They take a quarter of the memory, and their log half of its disk.
    private const int MemoryPerByte = 12;
    private const int LogPerByte = 6;

    // The log and new records take this. Two flushes also rewrite the whole store, or else a page for each small record.
    private const int DataPerByte = 8;
    private const int ScatteredDataPerByte = 128;

    /// <summary>The greatest size of a buffer that they allow.</summary>
    public long BufferBytes
    {
        get
        {
            // The log that is kept for a joining member is bounded by the file's length, and unflushed entries count towards that.
            var byStore = Math.Min(Live, File / 2);
            var byData = Math.Max((DataDisk - (2 * Live)) / DataPerByte, DataDisk / ScatteredDataPerByte);
            return Math.Min(Math.Min(byStore, Memory / MemoryPerByte), Math.Min(byData, LogDisk / LogPerByte));
        }
    }

    public static BufferMeans Read(string directory, StoreOptions options, long bufferBytes, DiskStatistics disk, long spareBytes) => new(
        options.AvailableMemory() + bufferBytes + spareBytes,
        FreeBytesIn(StoreFiles.FolderIn(directory)) + Math.Max(0, disk.FileBytes - disk.LiveBytes) + bufferBytes,
        FreeBytesIn(options.LogDirectory ?? directory) + bufferBytes,
        disk.LiveBytes,
        disk.FileBytes);

    private static long FreeBytesIn(string directory)
    {
        try
        {
            return new Volume(directory).FreeBytes;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The buffer does not grow then.
            return 0;
        }
    }
}
