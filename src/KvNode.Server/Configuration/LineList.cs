using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Commands.Users;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The lines of one node, and their bytes. Immutable.</summary>
/// <remarks>PERSISTED without the texts, and ON THE WIRE with them: the <see cref="Version"/> in 8 bytes, little-endian, and then the fields of
/// each line as <see cref="BinaryFields"/> writes them.</remarks>
internal sealed class LineList
{
    public LineList(IEnumerable<AccessLine> lines)
    {
        Lines = [.. lines.OrderBy(static line => line.Key, StringComparer.Ordinal)];
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(0UL);
        writer.WriteList(Lines, line =>
        {
            writer.Write(line.Key);
            writer.WriteBlock(line.Record.Encode());
            writer.Write((byte)line.State);
            writer.WriteOptional(line.Text, writer.Write);
        });
        var bytes = stream.ToArray();
        Version = XxHash3.HashToUInt64(bytes.AsSpan(sizeof(ulong)));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, Version);
        Bytes = bytes;
    }

    public IReadOnlyList<AccessLine> Lines { get; }

    /// <summary>A hash of all lines, which is also their checksum.</summary>
    public ulong Version { get; }

    public ReadOnlyMemory<byte> Bytes { get; }

    /// <returns>Null: the bytes are damaged or incomplete.</returns>
    public static LineList? Decode(byte[] bytes)
    {
        if (!BinaryPrimitives.TryReadUInt64LittleEndian(bytes, out var version) || version != XxHash3.HashToUInt64(bytes.AsSpan(sizeof(ulong))))
        {
            return null;
        }

        using var reader = new BinaryReader(new MemoryStream(bytes, sizeof(ulong), bytes.Length - sizeof(ulong)));
        return new LineList(reader.ReadList(
            () => new AccessLine(reader.ReadString(), LineRecord.Decode(reader.ReadBlock()), (LineState)reader.ReadByte(), reader.ReadOptional(reader.ReadString))));
    }
}
