using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using K4os.Compression.LZ4;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>The frame of each object but a full backup: it compresses the content, and binds it to the object's name.</summary>
/// <remarks>
/// PERSISTED, little-endian:
/// <code>
/// "KVNARCHV"   u32 version   u32 content bytes   u32 name bytes   name   u32 CRC-32C of the header
/// for each 256 KiB of content: u32 bytes   an LZ4 block, or the content itself if that is no longer
/// u32 CRC-32C of the name and the content
/// </code>
/// </remarks>
internal static class Envelope
{
    public const int BlockBytes = 256 << 10;

    private const uint Version = 1;
    private const int FixedBytes = 20;
    private const int NameBytesMax = 256;

    public static ReadOnlySpan<byte> Magic => "KVNARCHV"u8;

    public static void Write(IObjectStore store, string name, ReadOnlySpan<byte> content)
    {
        using var writer = new EnvelopeWriter(store, name, content.Length);
        writer.Append(content);
        writer.Commit();
    }

    /// <summary>The bytes of a small object that goes into no archive.</summary>
    public static byte[] Pack(string name, ReadOnlySpan<byte> content)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using var writer = new EnvelopeWriter(new MemoryTarget(bytes), name, content.Length);
        writer.Append(content);
        writer.Commit();
        return bytes.WrittenSpan.ToArray();
    }

    /// <returns>The content, verified.</returns>
    /// <exception cref="InvalidDataException">The object is damaged, renamed, or of a newer format.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static byte[] Read(IObjectStore store, string name)
    {
        using var source = store.Open(name);
        return Unpack(source, store, name, keeps: true);
    }

    /// <summary>Reads an object to its end, in the memory of one block.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static void Verify(Stream source, IObjectStore store, string name) => _ = Unpack(source, store, name, keeps: false);

    /// <summary>For a small object that may be missing.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static byte[]? TryRead(IObjectStore store, string name, int bytesMin)
    {
        try
        {
            var content = Read(store, name);
            return content.Length >= bytesMin ? content : throw new InvalidDataException($"{store.Location}/{name} is damaged: its content is too short");
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    public static byte[] HeaderOf(ReadOnlySpan<byte> name, int contentBytes)
    {
        var header = new byte[FixedBytes + name.Length + sizeof(uint)];
        Magic.CopyTo(header);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), Version);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(12), contentBytes);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(16), name.Length);
        name.CopyTo(header.AsSpan(FixedBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(^sizeof(uint)), Crc32C.Of(header.AsSpan(..^sizeof(uint))));
        return header;
    }

    private static byte[] Unpack(Stream source, IObjectStore store, string name, bool keeps)
    {
        var scratch = ArrayPool<byte>.Shared.Rent(2 * BlockBytes);
        try
        {
            var contentBytes = ReadHeader(source, name);
            var content = GC.AllocateUninitializedArray<byte>(keeps ? contentBytes : 0);
            var checksum = Crc32C.Begin();
            checksum.Append(Encoding.UTF8.GetBytes(name));
            for (var at = 0; at < contentBytes; at += BlockBytes)
            {
                var block = (keeps ? content.AsSpan(at) : scratch.AsSpan(BlockBytes))[..Math.Min(BlockBytes, contentBytes - at)];
                ReadBlock(source, block, scratch);
                checksum.Append(block);
            }

            return ReadNumber(source) != checksum.GetCurrentHashAsUInt32() ? throw new FormatException("is damaged: its checksum is wrong")
                : source.ReadByte() >= 0 ? throw new FormatException("is damaged: bytes follow its end")
                : content;
        }
        catch (Exception e) when (e is FormatException or EndOfStreamException)
        {
            throw new InvalidDataException($"{store.Location}/{name} {(e is FormatException ? e.Message : "is damaged: it is cut short")}", e);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(scratch);
        }
    }

    private static int ReadHeader(Stream source, string name)
    {
        var front = new byte[FixedBytes];
        source.ReadExactly(front);
        var nameBytes = BinaryPrimitives.ReadUInt32LittleEndian(front.AsSpan(16));
        if (!front.AsSpan().StartsWith(Magic) || nameBytes > NameBytesMax)
        {
            throw new FormatException("is damaged, or no object of an archive");
        }

        var ownName = new byte[nameBytes];
        source.ReadExactly(ownName);
        var version = BinaryPrimitives.ReadUInt32LittleEndian(front.AsSpan(8));
        var contentBytes = BinaryPrimitives.ReadUInt32LittleEndian(front.AsSpan(12));
        return ReadNumber(source) != Crc32C.Of(front, ownName) ? throw new FormatException("is damaged: the checksum of its header is wrong")
            : version != Version ? throw new FormatException($"has format {version}, and this program reads format {Version}")
            : Encoding.UTF8.GetString(ownName) is var written && written != name ? throw new FormatException($"does not belong here: it was written as {written}")
            : contentBytes > ArchiveLimits.ContentBytesMax ? throw new FormatException($"is damaged: it claims {contentBytes} bytes")
            : (int)contentBytes;
    }

    private static void ReadBlock(Stream source, Span<byte> block, Span<byte> packed)
    {
        var bytes = ReadNumber(source);
        if (bytes > block.Length)
        {
            throw new FormatException("is damaged: a block cannot be decompressed");
        }

        source.ReadExactly(bytes == block.Length ? block : packed[..(int)bytes]);
        if (bytes < block.Length && LZ4Codec.Decode(packed[..(int)bytes], block) != block.Length)
        {
            throw new FormatException("is damaged: a block cannot be decompressed");
        }
    }

    private static uint ReadNumber(Stream source)
    {
        Span<byte> number = stackalloc byte[sizeof(uint)];
        source.ReadExactly(number);
        return BinaryPrimitives.ReadUInt32LittleEndian(number);
    }

    private sealed class MemoryTarget(ArrayBufferWriter<byte> buffer) : IObjectWriter
    {
        public void Write(ReadOnlySpan<byte> bytes) => buffer.Write(bytes);

        public void Commit()
        {
        }

        public void Dispose()
        {
        }
    }
}

/// <summary>Writes an <see cref="Envelope"/> piece by piece.</summary>
internal sealed class EnvelopeWriter : IDisposable
{
    private readonly IObjectWriter _target;
    private readonly byte[] _block;
    private readonly byte[] _packed;
    private readonly Crc32 _checksum = Crc32C.Begin();
    private byte[]? _header;
    private int _length;
    private int _bytesLeft;

    public EnvelopeWriter(IObjectStore store, string name, int contentBytes, double urgency = 0)
        : this(store.Create(name, urgency), name, contentBytes)
    {
    }

    public EnvelopeWriter(IObjectWriter target, string name, int contentBytes)
    {
        Invariant.Check(contentBytes <= ArchiveLimits.ContentBytesMax);
        _target = target;
        _block = ArrayPool<byte>.Shared.Rent(Envelope.BlockBytes);
        _packed = ArrayPool<byte>.Shared.Rent(sizeof(uint) + Envelope.BlockBytes);
        var nameBytes = Encoding.UTF8.GetBytes(name);
        _header = Envelope.HeaderOf(nameBytes, contentBytes);
        _checksum.Append(nameBytes);
        _bytesLeft = contentBytes;
    }

    public void Append(ReadOnlySpan<byte> content)
    {
        _bytesLeft -= content.Length;
        while (!content.IsEmpty)
        {
            if (_length == Envelope.BlockBytes)
            {
                WriteBlock();
            }

            var count = Math.Min(content.Length, Envelope.BlockBytes - _length);
            content[..count].CopyTo(_block.AsSpan(_length));
            _length += count;
            content = content[count..];
        }
    }

    public void Commit()
    {
        Invariant.Check(_bytesLeft == 0);
        Invariant.Check(_length > 0);
        WriteBlock();
        BinaryPrimitives.WriteUInt32LittleEndian(_packed, _checksum.GetCurrentHashAsUInt32());
        _target.Write(_packed.AsSpan(0, sizeof(uint)));
        _target.Commit();
    }

    public void Dispose()
    {
        _target.Dispose();
        ArrayPool<byte>.Shared.Return(_block);
        ArrayPool<byte>.Shared.Return(_packed);
    }

    private void WriteBlock()
    {
        if (_header is not null)
        {
            _target.Write(_header);
            _header = null;
        }

        var block = _block.AsSpan(0, _length);
        var body = _packed.AsSpan(sizeof(uint), _length);
        _checksum.Append(block);
        var bytes = LZ4Codec.Encode(block, body);
        if (bytes <= 0 || bytes >= _length)
        {
            block.CopyTo(body);
            bytes = _length;
        }

        BinaryPrimitives.WriteInt32LittleEndian(_packed, bytes);
        _target.Write(_packed.AsSpan(0, sizeof(uint) + bytes));
        _length = 0;
    }
}
