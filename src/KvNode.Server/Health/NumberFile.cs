using System.Buffers.Binary;
using KvNode.Raft.Identity;

namespace KvNode.Server.Health;

/// <summary>A small file with two numbers, which its owner can do without.</summary>
/// <remarks>PERSISTED, little-endian: u32 CRC-32C of the rest, and the numbers as u64.</remarks>
internal sealed class NumberFile(string directory, string name)
{
    private const int FirstAt = sizeof(uint);
    private const int SecondAt = FirstAt + sizeof(ulong);
    private const int Bytes = SecondAt + sizeof(ulong);

    private readonly string _path = Path.Combine(directory, name);

    /// <returns>Zeros: the file is missing or damaged.</returns>
    public (ulong First, ulong Second) Read()
    {
        var bytes = File.Exists(_path) ? File.ReadAllBytes(_path) : [];
        return bytes.Length == Bytes && BinaryPrimitives.ReadUInt32LittleEndian(bytes) == Crc32C.Of(bytes.AsSpan(FirstAt))
            ? (BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(FirstAt)), BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(SecondAt)))
            : default;
    }

    /// <exception cref="IOException">The disk is full, for example.</exception>
    public void Write(ulong first, ulong second)
    {
        var bytes = new byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(FirstAt), first);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(SecondAt), second);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Of(bytes.AsSpan(FirstAt)));
        DurableFile.Replace(directory, name, bytes);
    }

    public void Delete() => File.Delete(_path);
}
