using System.Buffers;
using System.IO.Pipelines;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Network;

/// <summary>The input of a socket. Its loop receives into one array, and runs the code that waits for the bytes. An idle connection has no array.</summary>
/// <remarks>The loop goes on receiving while nobody reads, up to <see cref="Limits.SocketInputBytesMax"/>. Beyond that it receives into a backlog,
/// but only while the session waits for the client. A client that is merely faster than the node must slow down.</remarks>
internal sealed class SocketReader(PolledSocket socket, Func<bool> isOutputStalled) : PipeReader, IBackloggedInput
{
    // Then the loop's other sockets come first.
    private const int PiecesPerPassMax = 4;

    private readonly Lock _lock = new();
    private readonly PipeWait<ReadResult> _wait = new();

    // The close of the connection goes on within the call that completes it, so that call is never under the lock.
    private readonly TaskCompletionSource _ended = new();

    // Invariant: _start <= _start + _examined <= _end.
    private byte[] _bytes = [];
    private int _start;
    private int _end;
    private int _examined;
    private int _pieceBytes = Limits.SocketReceiveBytesMin;

    // The array of the last result and its start in there, until the reader advances. The bytes may have moved to a larger array since.
    private byte[]? _lent;
    private int _lentStart;

    // The bytes behind those of the array. Null before the first.
    private ByteQueue? _backlog;
    private bool _isBlocked;

    private bool _isPaused;
    private bool _isCancelled;
    private bool _isCompleted;
    private bool _hasEnded;
    private Exception? _failure;
    private Exception? _abortReason;

    /// <summary>Completes when nothing more will be received. Earlier bytes may still be unread.</summary>
    public Task Ended => _ended.Task;

    public BacklogRoom? Room { get; set; }

    private int Unexamined => _end - _start - _examined;

    private bool HasResult => Unexamined > 0 || _hasEnded || _isCancelled;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        lock (_lock)
        {
            return TryLend(out var result) ? new(result) : _wait.Begin(cancellationToken);
        }
    }

    public override bool TryRead(out ReadResult result)
    {
        lock (_lock)
        {
            return TryLend(out result);
        }
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        lock (_lock)
        {
            var (taken, seen) = (consumed.GetInteger() - _lentStart, examined.GetInteger() - _lentStart);
            if (_lent is null || taken < 0 || seen < taken || seen > _end - _start)
            {
                throw new InvalidOperationException("the positions are not within the last result");
            }

            (_start, _examined) = (_start + taken, seen - taken);
            EndLoan();
            ReturnIfEmpty();
            if (!_isPaused || Unexamined > Limits.SocketInputBytesMax / 2)
            {
                return;
            }

            _isPaused = false;
        }

        ReceiveLater();
    }

    public override void CancelPendingRead()
    {
        lock (_lock)
        {
            _isCancelled = true;
            if (_wait.TryTake())
            {
                _wait.End(Lend(), isInline: false);
            }
        }
    }

    public override void Complete(Exception? exception = null)
    {
        lock (_lock)
        {
            (_isCompleted, _start, _examined) = (true, _end, 0);
            Room?.Add(-_backlog?.Due ?? 0);
            _backlog?.DropDue();
            EndLoan();
            ReturnIfEmpty();
        }
    }

    public void NoteBlocked(bool isBlocked)
    {
        lock (_lock)
        {
            _isBlocked = isBlocked;
            if (isBlocked && _isPaused)
            {
                ReceiveLater();
            }
        }
    }

    public bool HasClientEnded() => socket.HasPeerEndedByNow();

    /// <summary>The socket is about to be closed. Reads throw this reason then.</summary>
    public void NoteAbort(Exception reason) => Interlocked.CompareExchange(ref _abortReason, reason, null);

    /// <inheritdoc cref="ISocketEvents.OnReadable"/>
    public void Receive()
    {
        for (var pieces = 0; pieces < PiecesPerPassMax; pieces++)
        {
            if (!ReceiveAndHandOver())
            {
                return;
            }
        }

        ReceiveLater();
    }

    /// <summary>The loop looks whether it can receive more. Any thread; it takes no lock of the connection.</summary>
    public void ReceiveLater() => socket.Loop.Post(new LoopWork(static reader => ((SocketReader)reader!).Receive(), this));

    /// <returns>True: the socket may have more.</returns>
    private bool ReceiveAndHandOver()
    {
        bool hasMore, hasEnded, isAwaited;
        ReadResult result = default;
        lock (_lock)
        {
            hasMore = !_hasEnded && TryReceivePiece();
            hasEnded = _hasEnded;
            isAwaited = HasResult && _wait.TryTake();
            if (isAwaited && _failure is not null)
            {
                isAwaited = false;
                _wait.Fail(_failure);
            }

            result = isAwaited ? Lend() : default;
        }

        if (isAwaited)
        {
            _wait.End(result, isInline: true);
        }

        if (hasEnded)
        {
            _ = _ended.TrySetResult();
        }

        return hasMore;
    }

    // Under the lock. True: the socket may have more.
    private bool TryReceivePiece()
    {
        _hasEnded = _isCompleted;
        if (_hasEnded)
        {
            return false;
        }

        try
        {
            _isPaused = Unexamined + _pieceBytes > Limits.SocketInputBytesMax && !socket.IsClosed;
            return _isPaused ? TryAddToBacklog()
                : _backlog is { Due: > 0 } && !socket.IsClosed ? TakeFromBacklog(_backlog)
                : TryAddToArray();
        }
        catch (IOException e)
        {
            (_hasEnded, _failure) = (true, Volatile.Read(ref _abortReason) ?? new ConnectionResetException(e.Message, e));
            return false;
        }
        finally
        {
            ReturnIfEmpty();
        }
    }

    // Under the lock.
    private bool TryAddToArray()
    {
        MakeRoom();
        var received = socket.TryReceive(_bytes.AsSpan(_end, _pieceBytes));
        (_end, _hasEnded) = (_end + Math.Max(received, 0), received == 0);
        _failure = _hasEnded ? Volatile.Read(ref _abortReason) : null;

        // Large values and long pipelines come in large pieces.
        _pieceBytes = Math.Clamp(received == _pieceBytes ? 4 * received : 2 * received, Limits.SocketReceiveBytesMin, Limits.SocketReceiveBytesMax);
        return !_hasEnded && socket.HasMore;
    }

    // Under the lock.
    private bool TryAddToBacklog()
    {
        if (_isBlocked && Room is { IsFull: true })
        {
            socket.Loop.Post(new LoopWork(static room => ((BacklogRoom)room!).CutOffBlocked(), Room));
        }

        if (Room is not { IsFull: false } room || !(_isBlocked || isOutputStalled()))
        {
            return false;
        }

        _backlog ??= new ByteQueue();
        var received = socket.TryReceive(_backlog.Room(Limits.SocketReceiveBytesMin).Span);
        _backlog.Advance(Math.Max(received, 0));
        room.Add(_backlog.Unflushed);
        _backlog.Flush();

        if (received == 0 && !_ended.Task.IsCompleted)
        {
            // The socket tells of its end again when the backlog is taken, and only then the reader hears of it.
            socket.Loop.Post(new LoopWork(static ended => ((TaskCompletionSource)ended!).TrySetResult(), _ended));
        }

        return received > 0 && socket.HasMore;
    }

    // Under the lock.
    private bool TakeFromBacklog(ByteQueue backlog)
    {
        var piece = backlog.First;
        _pieceBytes = Math.Max(_pieceBytes, piece.Length);
        MakeRoom();
        piece.CopyTo(_bytes.AsSpan(_end));
        _end += piece.Length;
        Room!.Add(-piece.Length);
        backlog.Remove(piece.Length);
        return true;
    }

    // Under the lock.
    private void MakeRoom()
    {
        if (_bytes.Length - _end >= _pieceBytes)
        {
            return;
        }

        var held = _end - _start;
        var larger = BufferPool.Rent<byte>(Math.Max(held + _pieceBytes, Math.Min(2 * held, Limits.SocketInputBytesMax)));
        _bytes.AsSpan(_start, held).CopyTo(larger);
        if (_bytes != _lent)
        {
            Return(_bytes);
        }

        (_bytes, _start, _end) = (larger, 0, held);
    }

    // Under the lock.
    private bool TryLend(out ReadResult result)
    {
        if (_isCompleted || _failure is not null)
        {
            throw _isCompleted ? new InvalidOperationException("the reader is completed") : _failure!;
        }

        var hasResult = HasResult;
        result = hasResult ? Lend() : default;
        return hasResult;
    }

    // Under the lock.
    private ReadResult Lend()
    {
        EndLoan();
        (_lent, _lentStart) = (_bytes, _start);
        var result = new ReadResult(new ReadOnlySequence<byte>(_bytes, _start, _end - _start), _isCancelled, _hasEnded);
        _isCancelled = false;
        return result;
    }

    // Under the lock.
    private void EndLoan()
    {
        if (_lent is not null && _lent != _bytes)
        {
            Return(_lent);
        }

        _lent = null;
    }

    // Under the lock.
    private void ReturnIfEmpty()
    {
        if (_start == _end && _lent != _bytes)
        {
            Return(_bytes);
            (_bytes, _start, _end) = ([], 0, 0);
        }
    }

    private static void Return(byte[] bytes)
    {
        if (bytes.Length > 0)
        {
            BufferPool.Return(bytes);
        }
    }
}
