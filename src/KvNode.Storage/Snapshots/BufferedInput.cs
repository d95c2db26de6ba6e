using System.Buffers.Binary;
using System.IO.Hashing;

namespace KvNode.Storage.Snapshots;

/// <summary>
/// Takes a <see cref="SnapshotInput"/> apart: small reads out of one buffer, a position for messages, and the CRC-32C
/// of everything taken so far. One thread at a time; owns the input.
/// </summary>
internal sealed class BufferedInput(SnapshotInput input) : IDisposable
{
    public const int BufferBytes = 256 * 1024;

    private readonly byte[] _buffer = new byte[BufferBytes];
    private int _offset;
    private int _length;
    private long _bufferPosition;

    // Invariant: _crc covers all bytes before _buffer[_crcOffset]; those up to _offset are added when needed.
    private int _crcOffset;
    private readonly Crc32 _crc = Crc32C.Begin();

    /// <summary>Uncompressed bytes taken so far.</summary>
    public long Position => _bufferPosition + _offset;

    /// <summary>CRC-32C of all bytes taken so far.</summary>
    public uint Checksum
    {
        get
        {
            _crc.Append(_buffer.AsSpan(_crcOffset, _offset - _crcOffset));
            _crcOffset = _offset;
            return _crc.GetCurrentHashAsUInt32();
        }
    }

    /// <summary>True when nothing is left; the input has then verified itself.</summary>
    public bool AtEnd => _offset == _length && !Refill();

    /// <summary>Takes some bytes, at least one unless at the end or the target is empty.</summary>
    public int Read(Span<byte> target)
    {
        if (target.IsEmpty || AtEnd)
        {
            return 0;
        }

        var count = Math.Min(target.Length, _length - _offset);
        _buffer.AsSpan(_offset, count).CopyTo(target);
        _offset += count;
        return count;
    }

    /// <summary>Takes exactly the target's length.</summary>
    /// <param name="what">Name of the part that is being read, for the message.</param>
    public void ReadExactly(Span<byte> target, string what)
    {
        while (!target.IsEmpty)
        {
            var count = Read(target);
            if (count == 0)
            {
                throw Truncated(what);
            }

            target = target[count..];
        }
    }

    /// <summary>Takes the next piece of a part that may be long.</summary>
    /// <param name="left">Bytes of it that are left.</param>
    /// <returns>0 when all of it has been taken, or the target is empty.</returns>
    public int ReadPiece(Span<byte> target, ref long left, string what)
    {
        var wanted = (int)Math.Min(target.Length, left);
        var count = Read(target[..wanted]);
        if (count == 0 && wanted > 0)
        {
            throw Truncated(what);
        }

        left -= count;
        return count;
    }

    public byte ReadByte(string what) => AtEnd ? throw Truncated(what) : _buffer[_offset++];

    public uint ReadUInt32(string what) =>
        TryTake(sizeof(uint), out var bytes) ? BinaryPrimitives.ReadUInt32LittleEndian(bytes) : (uint)ReadAcrossBuffers(sizeof(uint), what);

    public ulong ReadUInt64(string what) =>
        TryTake(sizeof(ulong), out var bytes) ? BinaryPrimitives.ReadUInt64LittleEndian(bytes) : ReadAcrossBuffers(sizeof(ulong), what);

    /// <summary>Takes and forgets; the bytes still count for the checksum.</summary>
    public void Skip(long count, string what)
    {
        while (count > 0)
        {
            if (AtEnd)
            {
                throw Truncated(what);
            }

            var step = (int)Math.Min(count, _length - _offset);
            _offset += step;
            count -= step;
        }
    }

    public void Dispose() => input.Dispose();

    private SnapshotFormatException Truncated(string what) => new($"truncated: ends inside {what} at byte {Position} of the content");

    /// <summary>Takes the next bytes without a copy, if the buffer holds all of them.</summary>
    private bool TryTake(int count, out ReadOnlySpan<byte> bytes)
    {
        var isThere = count <= _length - _offset;
        bytes = isThere ? _buffer.AsSpan(_offset, count) : default;
        _offset += bytes.Length;
        return isThere;
    }

    private ulong ReadAcrossBuffers(int count, string what)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        bytes.Clear();
        ReadExactly(bytes[..count], what);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    private bool Refill()
    {
        _ = Checksum;
        _bufferPosition += _offset;
        _offset = 0;
        _crcOffset = 0;
        _length = input.Read(_buffer);
        return _length > 0;
    }
}
