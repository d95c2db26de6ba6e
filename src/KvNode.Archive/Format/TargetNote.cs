using System.Buffers.Binary;
using System.Text;
using KvNode.Archive.Stores;
using KvNode.Raft.Identity;

namespace KvNode.Archive.Format;

/// <summary>A file in a node's data directory: the archive as the node saw it last. It shows after a restart that the target is not the same.</summary>
/// <param name="BegunMs">Of the history's label.</param>
/// <param name="Mount">The mount point of a directory; empty for S3.</param>
/// <remarks>PERSISTED, little-endian, in an <see cref="Envelope"/>: <code>u64 cluster   i32 branch   i64 begun   location, 00, mount in UTF-8</code></remarks>
internal sealed record TargetNote(HistoryId History, long BegunMs, string Location, string Mount)
{
    public const string FileName = DataFiles.ArchiveTarget;

    private const int FixedBytes = 20;

    /// <returns>Null when the file is missing or damaged.</returns>
    public static TargetNote? TryRead(string dataDirectory)
    {
        using var directory = new DirectoryStore(dataDirectory);
        try
        {
            return Envelope.TryRead(directory, FileName, FixedBytes) is { } bytes && Encoding.UTF8.GetString(bytes.AsSpan(FixedBytes)).Split('\0') is [var location, var mount]
                ? new TargetNote(
                    new HistoryId(BinaryPrimitives.ReadUInt64LittleEndian(bytes), BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(8))),
                    BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(12)),
                    location,
                    mount)
                : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    public void Write(string dataDirectory)
    {
        byte[] bytes = [.. new byte[FixedBytes], .. Encoding.UTF8.GetBytes($"{Location}\0{Mount}")];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, History.Cluster);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(8), History.Branch);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(12), BegunMs);
        DurableFile.Replace(dataDirectory, FileName, Envelope.Pack(FileName, bytes));
    }
}
