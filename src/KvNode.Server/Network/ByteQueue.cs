using KvNode.Protocol.Resp;

namespace KvNode.Server.Network;

/// <summary>A queue of bytes in pooled arrays. While it is empty, it keeps only a short array of its own.</summary>
/// <remarks>The owner's lock guards it, except for <see cref="Advance"/>: only the writer calls that, and the reader does not read what it changes.</remarks>
internal sealed class ByteQueue
{
    // The arrays before the last one. The first of all arrays is removed up to _start.
    private Queue<(byte[] Bytes, int End)>? _full;
    private byte[] _last = [];

    // Hundreds of clients may have a short reply each at the same moment, and the pool keeps fewer arrays than that.
    private byte[]? _short;
    private int _lastEnd;
    private int _start;
    private long _due;

    // The writer may be filling _last.
    private bool _isWriting;

    /// <summary>Bytes that are flushed and not removed. Any thread.</summary>
    public long Due => Volatile.Read(ref _due);

    public long Unflushed { get; private set; }

    /// <summary>The first of the bytes that are due.</summary>
    public ReadOnlySpan<byte> First => _full is { Count: > 0 } && _full.Peek() is var (bytes, end)
        ? bytes.AsSpan(_start, (int)Math.Min(end - _start, _due))
        : _last.AsSpan(_start, (int)_due);

    /// <summary>The room stays the same while it is large enough: Kestrel fills it, and asks for it again before it advances.</summary>
    /// <param name="bytesMin">0: the writer does not know how much follows.</param>
    public Memory<byte> Room(int bytesMin)
    {
        _isWriting = true;
        if (_last.Length == 0 && bytesMin is > 0 and <= Limits.ShortReplyBytesMax)
        {
            _last = _short ??= new byte[Limits.ShortReplyBytesMax];
        }
        else if (_last == _short && _last.Length - _lastEnd < Math.Max(bytesMin, 1))
        {
            // The bytes move, so that they leave in one send with those that follow.
            _last = BufferPool.Rent<byte>(Math.Max(_lastEnd + bytesMin, Limits.SocketSendBytesMin));
            _short.AsSpan(0, _lastEnd).CopyTo(_last);
        }
        else if (_last.Length - _lastEnd < Math.Max(bytesMin, 1))
        {
            var next = BufferPool.Rent<byte>(Math.Max(bytesMin, _last.Length == 0 ? Limits.SocketSendBytesMin : Limits.SocketSendBytesMax));
            if (_due + Unflushed == 0)
            {
                ReturnLast();
            }
            else if (_lastEnd == 0)
            {
                BufferPool.Return(_last);
            }
            else
            {
                (_full ??= new()).Enqueue((_last, _lastEnd));
            }

            (_last, _lastEnd) = (next, 0);
        }

        return _last.AsMemory(_lastEnd);
    }

    public void Advance(int bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(bytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes, _isWriting ? _last.Length - _lastEnd : 0);
        _lastEnd += bytes;
        Unflushed += bytes;
    }

    /// <summary>All that is written is due, and the writer's room is gone.</summary>
    public void Flush()
    {
        // A fence: the loop looks at it without the lock, after an event that a send may cause.
        _ = Interlocked.Add(ref _due, Unflushed);
        (Unflushed, _isWriting) = (0, false);
        Remove(0);
    }

    /// <summary>Takes away so many bytes of <see cref="First"/>.</summary>
    public void Remove(int bytes)
    {
        _start += bytes;
        Volatile.Write(ref _due, _due - bytes);
        if (_full is { Count: > 0 } && _start == _full.Peek().End)
        {
            BufferPool.Return(_full.Dequeue().Bytes);
            _start = 0;
        }

        if (_due == 0 && !_isWriting)
        {
            ReturnLast();
        }
    }

    /// <summary>Drops the bytes that are due.</summary>
    public void DropDue()
    {
        while (_due > 0)
        {
            Remove(First.Length);
        }
    }

    private void ReturnLast()
    {
        if (_last.Length > 0 && _last != _short)
        {
            BufferPool.Return(_last);
        }

        (_last, _lastEnd, _start) = ([], 0, 0);
    }
}
