using System.Buffers;
using System.IO.Pipelines;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>
/// The way out to one client: never waits for it, knows when it is behind, and gives up on one that stays behind with
/// too much.
/// </summary>
/// <remarks>
/// <para>Any thread may send. A flush that the client's slowness keeps pending is finished by its own continuation,
/// which also flushes what was added meanwhile.</para>
/// <para>A reply in a file leaves piece by piece from the thread pool, each after the flush of the last one. The client is behind for all that time.</para>
/// </remarks>
internal sealed class SessionOutput(PipeWriter writer, ServerStats stats, long bytesMax, Action<string> abort)
{
    private readonly Lock _lock = new();
    private Action? _onFlushed;
    private ValueTask<FlushResult> _flush;
    private TaskCompletionSource? _flushed;
    private bool _flushing;
    private bool _hasGathered;
    private bool _completed;
    private long _heldBytes;

    // Null: no reply waits in a file.
    private SpooledOutput? _spooled;

    /// <summary>CONFIG SET may raise their limit above the one with which the connection began; null: nobody can.</summary>
    public SessionSettings? Settings { get; init; }

    /// <summary>The client is gone: nothing more can be sent.</summary>
    public bool Closed { get; private set; }

    /// <summary>The client wants no replies: they are dropped. It gets messages all the same.</summary>
    public bool IsMuted { get; set; }

    /// <summary>The client has not yet taken all that was sent.</summary>
    public bool Behind => Volatile.Read(ref _flushing);

    /// <summary>Bytes answered and not yet handed to the socket since the client fell behind.</summary>
    public long UnsentBytes { get; private set; }

    /// <summary>All bytes for the client since its connection began. Any thread reads it.</summary>
    public long TotalBytes { get; private set; }

    /// <summary>All bytes in memory that count for the client's limit.</summary>
    public long KeptBytes => UnsentBytes + _heldBytes + (_spooled?.MemoryBytes ?? 0);

    /// <summary>The hard limit of the class <c>pubsub</c>.</summary>
    public long SubscriberBytesMax => stats.Settings.OutputLimits.Subscriber.HardBytes is > 0 and var bytes ? bytes : long.MaxValue;

    /// <summary>Sends bytes, or keeps them while the client is behind. Past the limit the client is cut off, and they are not
    /// even copied: no socket takes that much at once.</summary>
    /// <param name="waits">The bytes may wait for <see cref="SendGathered"/>.</param>
    /// <param name="isMessage">It answers no command.</param>
    public void Send(ReadOnlySpan<byte> bytes, bool waits = false, bool isMessage = false)
    {
        if (!bytes.IsEmpty && (!IsMuted || isMessage))
        {
            Write(bytes, waits);
        }
    }

    /// <summary>Sends a reply from a file, and releases that.</summary>
    public void Send(FilePart part)
    {
        lock (_lock)
        {
            if (_completed || Closed || IsMuted || part.Length == 0)
            {
                part.File.Release();
                return;
            }

            _ = stats.NetOutputBytes.Add(part.Length);
            TotalBytes += part.Length;
            (_spooled ??= new SpooledOutput()).Add(part);
            if (!_flushing)
            {
                Volatile.Write(ref _flushing, true);
                NodeWork.Queue(static output => output.SendSpooled(), this);
            }
        }
    }

    public void SendGathered()
    {
        lock (_lock)
        {
            if (_hasGathered && !_flushing && !_completed && !Closed)
            {
                StartFlush(writer.UnflushedBytes);
            }
        }
    }

    /// <summary>Sends a message that answers no command.</summary>
    /// <param name="unsentBytesMax">A client that has more unsent already is cut off.</param>
    public void Push(ReadOnlySpan<byte> message, long unsentBytesMax)
    {
        lock (_lock)
        {
            CheckLimit(unsentBytesMax);
        }

        if (!message.IsEmpty)
        {
            Write(message, waits: false);
        }
    }

    /// <summary>Counts bytes that are kept for the client elsewhere, until <see cref="Release"/>, as unsent. Past the limit the
    /// client is cut off.</summary>
    /// <returns>False when the connection is over: they need not be kept.</returns>
    public bool Hold(int bytes)
    {
        lock (_lock)
        {
            if (_completed || Closed)
            {
                return false;
            }

            _heldBytes += bytes;
            CheckOwnLimit();
            return !Closed;
        }
    }

    /// <summary>The bytes are not kept any more: they are sent now.</summary>
    public void Release(int bytes)
    {
        lock (_lock)
        {
            _heldBytes -= bytes;
        }
    }

    /// <summary>Completes when the client has taken everything, or is gone.</summary>
    public ValueTask WhenFlushedAsync()
    {
        lock (_lock)
        {
            if (!_flushing)
            {
                return default;
            }

            _flushed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return new ValueTask(_flushed.Task);
        }
    }

    /// <summary>Cuts the client off now.</summary>
    public void Abort(string reason)
    {
        lock (_lock)
        {
            if (!Closed)
            {
                Closed = true;
                abort(reason);
            }
        }
    }

    /// <summary>No more will be sent; what was sent still goes out.</summary>
    /// <param name="keepsWriter">Another session will send on it.</param>
    public void Complete(bool keepsWriter = false)
    {
        lock (_lock)
        {
            if (!_completed && !keepsWriter)
            {
                writer.Complete();
            }

            _completed = true;
        }
    }

    private void Write(ReadOnlySpan<byte> bytes, bool waits)
    {
        lock (_lock)
        {
            if (_completed || Closed)
            {
                return;
            }

            _ = stats.NetOutputBytes.Add(bytes.Length);
            TotalBytes += bytes.Length;
            _ = stats.NetWrites.Add();
            if (_spooled is not null)
            {
                _spooled.Add(bytes);
                CheckOwnLimit();
                return;
            }

            UnsentBytes += bytes.Length;
            CheckOwnLimit();
            if (Closed)
            {
                return;
            }

            if (bytes.Length <= Limits.ShortReplyBytesMax)
            {
                bytes.CopyTo(writer.GetSpan(bytes.Length));
                writer.Advance(bytes.Length);
            }
            else if (bytes.Length >= (waits ? Limits.SocketSendBytesMax : Limits.SocketSendBytesMin) && writer is IDirectOutput direct)
            {
                writer.Write(bytes[direct.SendDirectly(bytes)..]);
            }
            else
            {
                writer.Write(bytes);
            }

            _hasGathered = true;
            if (!waits && !_flushing)
            {
                StartFlush(writer.UnflushedBytes);
            }
        }
    }

    // Under the lock.
    private void CheckOwnLimit()
    {
        if (KeptBytes > bytesMax)
        {
            CheckLimit(Settings?.OutputBufferBytesMax ?? bytesMax);
        }
    }

    // Under the lock.
    private void CheckLimit(long unsentBytesMax)
    {
        if (!Closed && KeptBytes > unsentBytesMax)
        {
            Closed = true;
            Interlocked.Increment(ref stats.ClientsClosedByLimit);
            abort("output buffer limit reached");
        }
    }

    // Under the lock.
    private void StartFlush(long bytes)
    {
        UnsentBytes = 0;
        _hasGathered = false;
        if (!TryFlush(out _flush))
        {
            Closed = true;
            return;
        }

        if (_flush.IsCompleted)
        {
            Closed |= FlushEnded(_flush);
            return;
        }

        UnsentBytes = bytes;
        Volatile.Write(ref _flushing, true);
        _flush.GetAwaiter().UnsafeOnCompleted(_onFlushed ??= NodeWork.Guard(OnFlushed));
    }

    // False when the connection is over: the pipe throws at once what its reader failed with, see FlushEnded.
    private bool TryFlush(out ValueTask<FlushResult> flush)
    {
        try
        {
            flush = writer.FlushAsync();
            return true;
        }
        catch (Exception)
        {
            flush = default;
            return false;
        }
    }

    /// <summary>Sends the next piece of a file, and the bytes in memory behind it. No flush is pending.</summary>
    private void SendSpooled()
    {
        FilePart piece;
        lock (_lock)
        {
            piece = _spooled!.NextPiece;
        }

        var buffer = BufferPool.Rent<byte>(Limits.ReplyFilePieceBytes);
        if (!piece.File.TryRead(piece.Offset, buffer.AsSpan(0, piece.Length)))
        {
            Abort("the temporary file with its reply cannot be read");
        }

        var isPending = TrySendPiece(piece, buffer);
        BufferPool.Return(buffer);
        if (!isPending)
        {
            OnFlushed();
        }
    }

    /// <returns>False: no flush is pending.</returns>
    private bool TrySendPiece(FilePart piece, byte[] buffer)
    {
        using var locked = _lock.EnterScope();
        _flush = default;
        if (_completed || Closed)
        {
            return false;
        }

        writer.Write(buffer.AsSpan(0, piece.Length));
        _spooled!.Advance(piece);
        while (_spooled.TakeBytes() is { } bytes)
        {
            writer.Write(bytes);
        }

        if (_spooled.IsEmpty)
        {
            _spooled = null;
        }

        _hasGathered = false;
        UnsentBytes = writer.UnflushedBytes;
        Closed |= !TryFlush(out _flush);
        if (_flush.IsCompleted)
        {
            return false;
        }

        _flush.GetAwaiter().UnsafeOnCompleted(_onFlushed ??= NodeWork.Guard(OnFlushed));
        return true;
    }

    private void OnFlushed()
    {
        TaskCompletionSource? waiter;
        lock (_lock)
        {
            UnsentBytes = 0;
            Closed |= FlushEnded(_flush);
            if (_spooled is not null && !Closed && !_completed)
            {
                NodeWork.Queue(static output => output.SendSpooled(), this);
                return;
            }

            _spooled?.Clear();
            _spooled = null;
            Volatile.Write(ref _flushing, false);
            if (!Closed && !_completed && writer.UnflushedBytes > 0)
            {
                StartFlush(writer.UnflushedBytes);
                if (_flushing)
                {
                    return;
                }
            }

            waiter = _flushed;
            _flushed = null;
        }

        waiter?.SetResult();
    }

    // True when the connection is over. The transport hands on whatever its socket failed with (a peer that vanished is
    // a SocketException, which is no IOException), here and on every later flush. It reports it through the input side
    // too; here it must end nothing but this connection, least of all the apply thread, on which most flushes run.
    private static bool FlushEnded(ValueTask<FlushResult> flush)
    {
        try
        {
            return flush.GetAwaiter().GetResult().IsCompleted;
        }
        catch (Exception)
        {
            return true;
        }
    }
}
