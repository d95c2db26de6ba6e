using System.IO.Pipelines;
using KvNode.Server.Sessions;
using KvNode.Sockets;

namespace KvNode.Server.Network;

/// <summary>The output of a socket. A flush never waits for the client while little is unsent. Its owner may go on writing while a flush is pending.</summary>
/// <remarks>Within a pass of the socket's loop, the bytes leave with those of the whole pass. When the connection is broken, a flush says that it is
/// completed, and the bytes are dropped.</remarks>
/// <param name="sendsOnLoop">Other threads leave their sends to the socket's loop. False: they send themselves.</param>
/// <param name="onStalled">Told, under the writer's lock, when <see cref="IsStalled"/> has become true.</param>
internal sealed class SocketWriter(PolledSocket socket, bool sendsOnLoop, Action onStalled) : PipeWriter, IDirectOutput
{
    private readonly Lock _lock = new();
    private readonly ByteQueue _unsent = new();
    private readonly PipeWait<FlushResult> _wait = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The loop will call Send.
    private bool _isScheduled;

    // The socket has had no room, and no event has come since.
    private volatile bool _isFull;
    private bool _isCancelled;
    private bool _isCompleted;
    private bool _isBroken;

    /// <summary>Completes when the writer is completed, and all is sent or dropped. The socket is closed then, unless it lingers.</summary>
    public Task Ended => _ended.Task;

    /// <summary>The client does not take what is sent. Any thread.</summary>
    public bool IsStalled => _isFull;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unsent.Unflushed;

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        lock (_lock)
        {
            return _isCompleted ? throw new InvalidOperationException("the writer is completed") : _unsent.Room(sizeHint);
        }
    }

    public override void Advance(int bytes) => _unsent.Advance(bytes);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        lock (_lock)
        {
            _unsent.Flush();
            if (_isBroken || socket.IsClosed || (_unsent.Due > 0 && !_isFull && !TrySchedule()))
            {
                SendDue();
            }

            return _unsent.Due < Limits.SocketOutputBytesMax || _isCancelled ? new(TakeResult()) : _wait.Begin(cancellationToken);
        }
    }

    public int SendDirectly(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (_unsent.Due + _unsent.Unflushed > 0 || _isCompleted || _isBroken || (sendsOnLoop && !socket.Loop.IsCurrent))
            {
                return 0;
            }

            try
            {
                return socket.TrySend(bytes);
            }
            catch (IOException)
            {
                // The next flush drops the bytes, and closes the socket.
                _isBroken = true;
                return 0;
            }
        }
    }

    public override void CancelPendingFlush()
    {
        lock (_lock)
        {
            _isCancelled = true;
            if (_wait.TryTake())
            {
                _wait.End(TakeResult(), isInline: false);
            }
        }
    }

    /// <summary>The socket is closed when the client has taken the rest.</summary>
    public override void Complete(Exception? exception = null)
    {
        lock (_lock)
        {
            _isCompleted = true;
            _unsent.Flush();
            SendDue();
        }
    }

    /// <summary>Closes the socket. The replies that only wait for the loop still leave. Any thread; it runs no waiting code.</summary>
    public void Abort()
    {
        lock (_lock)
        {
            SendDue();
            socket.Close();
        }
    }

    /// <inheritdoc cref="ISocketEvents.OnWritable"/>
    public void OnWritable()
    {
        // Each arrival of bytes tells of room too.
        if (_unsent.Due > 0 || socket.IsClosed)
        {
            Send(isScheduled: false);
        }
    }

    // Under the lock.
    private bool TrySchedule()
    {
        var send = new LoopWork(static writer => ((SocketWriter)writer!).Send(isScheduled: true), this);
        if (socket.Loop.IsCurrent)
        {
            return _unsent.Due < Limits.SocketSendBytesMin && (_isScheduled || (_isScheduled = SocketLoop.TrySendWithPass(send)));
        }

        if (sendsOnLoop && !_isScheduled)
        {
            _isScheduled = true;
            socket.Loop.Post(send);
        }

        return sendsOnLoop;
    }

    private void Send(bool isScheduled)
    {
        FlushResult result;
        lock (_lock)
        {
            _isScheduled &= !isScheduled;
            SendDue();
            if (_unsent.Due >= Limits.SocketOutputBytesMax / 2 || !_wait.TryTake())
            {
                return;
            }

            result = TakeResult();
        }

        _wait.End(result, isInline: true);
    }

    // Under the lock.
    private void SendDue()
    {
        _isBroken |= socket.IsClosed;
        _isFull = false;
        try
        {
            while (_unsent.Due > 0 && !_isBroken && !_isFull)
            {
                var sent = socket.TrySend(_unsent.First);
                _unsent.Remove(sent);
                _isFull = sent == 0;
            }
        }
        catch (IOException)
        {
            _isBroken = true;
        }

        if (_isFull)
        {
            onStalled();
        }
        else if (_isBroken || (_isCompleted && _unsent.Due == 0))
        {
            // The close ends a pending flush, through OnWritable.
            _unsent.DropDue();
            if (_isBroken || !socket.Lingers)
            {
                socket.Close();
            }

            _ = _isCompleted && _ended.TrySetResult();
        }
    }

    // Under the lock.
    private FlushResult TakeResult()
    {
        var result = new FlushResult(_isCancelled, _isBroken);
        _isCancelled = false;
        return result;
    }
}
