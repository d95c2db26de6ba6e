using System.Buffers.Binary;
using KvNode.Archive.Stores;
using KvNode.Raft.Identity;

namespace KvNode.Archive.Format;

/// <summary>A file in the data directory of a restored or recovered node. Its archiver takes the <see cref="HistoryLabel.Parent"/> from it.</summary>
/// <remarks>PERSISTED, little-endian, in an <see cref="Envelope"/>: <code>u64 cluster   u64 parent</code></remarks>
internal static class Origin
{
    public const string FileName = DataFiles.Origin;

    private const int Bytes = 16;

    public static void Write(string dataDirectory, ulong cluster, ulong parent)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, cluster);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], parent);
        DurableFile.Replace(dataDirectory, FileName, Envelope.Pack(FileName, bytes));
    }

    /// <returns>0 when the file is missing, damaged or of another cluster. A restore then asks which history is meant.</returns>
    public static ulong ParentOf(string dataDirectory, ulong cluster)
    {
        using var directory = new DirectoryStore(dataDirectory);
        try
        {
            return Envelope.TryRead(directory, FileName, Bytes) is { } bytes && BinaryPrimitives.ReadUInt64LittleEndian(bytes) == cluster
                ? BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8))
                : 0;
        }
        catch (InvalidDataException)
        {
            return 0;
        }
    }
}
