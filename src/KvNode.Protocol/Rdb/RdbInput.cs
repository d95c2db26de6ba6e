using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Takes some bytes, at least one.</summary>
/// <returns>0: there are none any more.</returns>
internal delegate int ByteSource(Span<byte> target);

/// <summary>The bytes of a file or of a connection, one after the other. One thread at a time.</summary>
internal sealed class RdbInput(ByteSource source)
{
    private readonly byte[] _buffer = new byte[64 * 1024];
    private int _start;
    private int _end;

    // Null: nobody wants to know.
    private Crc64? _checksum;

    // The checksum knows all bytes before this one.
    private int _summed;

    /// <summary>Bytes taken so far.</summary>
    public long Taken { get; private set; }

    /// <summary>Bytes that can be had without waiting.</summary>
    public ReadOnlySpan<byte> Buffered => _buffer.AsSpan(_start, _end - _start);

    public void BeginChecksum() => (_checksum, _summed) = (new Crc64(RdbPayload.Jones), _start);

    /// <returns>That of all bytes taken since <see cref="BeginChecksum"/>.</returns>
    public ulong EndChecksum()
    {
        Sum();
        var checksum = _checksum!.GetCurrentHashAsUInt64();
        _checksum = null;
        return checksum;
    }

    /// <summary>Waits for bytes if there are none.</summary>
    /// <exception cref="EndOfStreamException">There are none any more.</exception>
    public void Fill()
    {
        if (_start == _end)
        {
            Sum();
            _start = _summed = _end = 0;
            _end = source(_buffer);
            if (_end == 0)
            {
                throw new EndOfStreamException("the bytes end too early");
            }
        }
    }

    /// <summary>Passes over buffered bytes.</summary>
    public void Take(int count)
    {
        _start += count;
        Taken += count;
    }

    public byte ReadByte()
    {
        Span<byte> one = stackalloc byte[1];
        Read(one);
        return one[0];
    }

    public void Read(Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            Fill();
            var count = Math.Min(target.Length, _end - _start);
            var taken = Buffered[..count];
            taken.CopyTo(target);
            Take(count);
            target = target[count..];
        }
    }

    /// <summary>Copies bytes as they are.</summary>
    /// <param name="step">Called after each few bytes. It may take them out of the writer.</param>
    public void CopyTo(RespWriter target, long count, Action? step = null)
    {
        while (count > 0)
        {
            Fill();
            var taken = Buffered[..(int)Math.Min(count, _end - _start)];
            target.Raw(taken);
            Take(taken.Length);
            count -= taken.Length;
            step?.Invoke();
        }
    }

    public ulong ReadLittleEndian(int bytes)
    {
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        number.Clear();
        Read(number[..bytes]);
        return BinaryPrimitives.ReadUInt64LittleEndian(number);
    }

    private void Sum()
    {
        _checksum?.Append(_buffer.AsSpan(_summed.._start));
        _summed = _start;
    }
}
