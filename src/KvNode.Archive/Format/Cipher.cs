using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>AES-256-GCM for the chunks of one object, in their order.</summary>
/// <remarks>
/// PERSISTED. The header is little-endian, but the key's id stands as people read it:
/// <code>
/// "KVNCRYPT"   u32 version   8 bytes id of the key   32 random bytes   u32 CRC-32C of the header
/// for each 65,520 bytes of content, and for the rest even if it is empty: the ciphertext, and a tag of 16 bytes
/// </code>
/// The object's key is HKDF-SHA256 of the archive's key, with the header as salt and the object's name as info. So no two objects share a key,
/// and none can be read under another name. A nonce is the chunk's number as u64, and u32 1 for the last chunk or else 0.
/// </remarks>
internal sealed class Cipher(ArchiveKey key, byte[] header, string name) : IDisposable
{
    public const int HeaderBytes = 56;
    public const int TagBytes = 16;
    public const int ChunkBytes = 64 << 10;
    public const int ContentBytes = ChunkBytes - TagBytes;

    private const uint Version = 1;

    private readonly AesGcm _aes = new(key.Derive(header, Encoding.UTF8.GetBytes(name)), TagBytes);
    private readonly byte[] _nonce = new byte[12];
    private ulong _chunks;

    public static ReadOnlySpan<byte> Magic => "KVNCRYPT"u8;

    public static byte[] NewHeader(ArchiveKey key)
    {
        var header = new byte[HeaderBytes];
        Magic.CopyTo(header);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), Version);
        BinaryPrimitives.WriteUInt64BigEndian(header.AsSpan(12), key.Id);
        RandomNumberGenerator.Fill(header.AsSpan(20..^sizeof(uint)));
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(^sizeof(uint)), Crc32C.Of(header.AsSpan(..^sizeof(uint))));
        return header;
    }

    /// <summary>The header's checksum tells a damaged id from that of another key.</summary>
    /// <param name="front">The object's first bytes, up to <see cref="HeaderBytes"/>.</param>
    /// <param name="path">For messages.</param>
    /// <returns>Null: the object is not encrypted.</returns>
    /// <exception cref="InvalidDataException">The header is damaged, or of a newer format.</exception>
    public static ulong? KeyIdIn(ReadOnlySpan<byte> front, string path) =>
        !front.StartsWith(Magic) ? null
        : front.Length < HeaderBytes ? throw new InvalidDataException($"{path} is damaged: it is cut short")
        : BinaryPrimitives.ReadUInt32LittleEndian(front[^sizeof(uint)..]) != Crc32C.Of(front[..^sizeof(uint)])
            ? throw new InvalidDataException($"{path} is damaged: the checksum of its header is wrong")
        : BinaryPrimitives.ReadUInt32LittleEndian(front[8..]) is not Version and var version
            ? throw new InvalidDataException($"{path} is encrypted in format {version}, and this program reads format {Version}")
        : BinaryPrimitives.ReadUInt64BigEndian(front[12..]);

    /// <param name="chunk">The content, and room for the tag. Only the last chunk is shorter than <see cref="ChunkBytes"/>.</param>
    public void Encrypt(Span<byte> chunk) => _aes.Encrypt(NextNonce(chunk.Length), chunk[..^TagBytes], chunk[..^TagBytes], chunk[^TagBytes..]);

    /// <inheritdoc cref="Encrypt" path="/param"/>
    public bool TryDecrypt(Span<byte> chunk)
    {
        try
        {
            _aes.Decrypt(NextNonce(chunk.Length), chunk[..^TagBytes], chunk[^TagBytes..], chunk[..^TagBytes]);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    public void Dispose() => _aes.Dispose();

    private byte[] NextNonce(int chunkBytes)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_nonce, _chunks++);
        _nonce[8] = (byte)(chunkBytes < ChunkBytes ? 1 : 0);
        return _nonce;
    }
}

/// <summary>Encrypts an object while it is written.</summary>
internal sealed class EncryptingWriter : IObjectWriter
{
    // A write to a directory asks for the disk's free space, so several chunks go together.
    private const int BufferBytes = Cipher.HeaderBytes + (4 * Cipher.ChunkBytes);

    private readonly IObjectWriter _target;
    private readonly Cipher _cipher;
    private readonly byte[] _buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
    private int _chunkAt = Cipher.HeaderBytes;
    private int _contentBytes;

    public EncryptingWriter(IObjectStore store, string name, double urgency, ArchiveKey key)
    {
        var header = Cipher.NewHeader(key);
        header.CopyTo(_buffer, 0);
        _cipher = new Cipher(key, header, name);
        _target = store.Create(name, urgency);
    }

    public void Expect(long bytes) => _target.Expect(bytes + (bytes / Cipher.ContentBytes * Cipher.TagBytes));

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, Cipher.ContentBytes - _contentBytes);
            bytes[..count].CopyTo(_buffer.AsSpan(_chunkAt + _contentBytes));
            _contentBytes += count;
            bytes = bytes[count..];
            if (_contentBytes == Cipher.ContentBytes)
            {
                EndChunk();
            }
        }
    }

    public void Commit()
    {
        EndChunk();
        _target.Commit();
    }

    public void Dispose()
    {
        _target.Dispose();
        _cipher.Dispose();
        ArrayPool<byte>.Shared.Return(_buffer);
    }

    private void EndChunk()
    {
        var chunk = _buffer.AsSpan(_chunkAt, _contentBytes + Cipher.TagBytes);
        _cipher.Encrypt(chunk);
        (_chunkAt, _contentBytes) = (_chunkAt + chunk.Length, 0);
        if (chunk.Length < Cipher.ChunkBytes || _chunkAt + Cipher.ChunkBytes > BufferBytes)
        {
            _target.Write(_buffer.AsSpan(0, _chunkAt));
            _chunkAt = 0;
        }
    }
}

/// <summary>Hands out only bytes that are authentic. It ends only behind the chunk that was written as the last one.</summary>
/// <param name="source">Stands behind the header.</param>
/// <param name="path">For messages.</param>
internal sealed class DecryptingStream(Stream source, Cipher cipher, string path) : InputStream
{
    private byte[]? _chunk = ArrayPool<byte>.Shared.Rent(Cipher.ChunkBytes);
    private ReadOnlyMemory<byte> _content;
    private bool _isLast;

    /// <exception cref="InvalidDataException">The object is not what was written under its name.</exception>
    public override int Read(Span<byte> buffer)
    {
        ObjectDisposedException.ThrowIf(_chunk is null, this);
        if (_content.IsEmpty && !_isLast)
        {
            var bytes = source.ReadAtLeast(_chunk.AsSpan(0, Cipher.ChunkBytes), Cipher.ChunkBytes, throwOnEndOfStream: false);
            if (bytes < Cipher.TagBytes || !cipher.TryDecrypt(_chunk.AsSpan(0, bytes)))
            {
                throw new InvalidDataException($"{path} is damaged: it fails authentication, so it was cut, changed, or written under another name");
            }

            (_content, _isLast) = (_chunk.AsMemory(0, bytes - Cipher.TagBytes), bytes < Cipher.ChunkBytes);
        }

        var count = Math.Min(buffer.Length, _content.Length);
        _content.Span[..count].CopyTo(buffer);
        _content = _content[count..];
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        source.Dispose();
        cipher.Dispose();
        if (Interlocked.Exchange(ref _chunk, null) is { } chunk)
        {
            ArrayPool<byte>.Shared.Return(chunk);
        }

        base.Dispose(disposing);
    }
}
