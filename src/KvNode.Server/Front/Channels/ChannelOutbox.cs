using System.IO.Pipelines;
using KvNode.Server.Network;

namespace KvNode.Server.Front;

/// <summary>The bytes that one end of a channel sends. They leave as far as the other end has given credit, and a flush is pending until all have.</summary>
/// <remarks>Its owner may go on writing while a flush is pending, as with a <see cref="SocketWriter"/>.</remarks>
internal sealed class ChannelOutbox(ChannelEnd end) : PipeWriter
{
    private readonly Lock _lock = new();
    private readonly ByteQueue _unsent = new();
    private readonly PipeWait<FlushResult> _wait = new();
    private long _credit = FrontLimits.WindowBytes;
    private bool _isBroken;

    public long HeldBytes => _unsent.Due + _unsent.Unflushed;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _unsent.Unflushed;

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        lock (_lock)
        {
            return _unsent.Room(sizeHint);
        }
    }

    public override void Advance(int bytes) => _unsent.Advance(bytes);

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<FlushResult> flush;
        lock (_lock)
        {
            _unsent.Flush();
            SendDue();
            flush = _unsent.Due == 0 ? new(new FlushResult(isCanceled: false, _isBroken)) : _wait.Begin(cancellationToken);
        }

        end.Deliver();
        return flush;
    }

    /// <summary>A flush that nobody waits for. A front reads the replies meanwhile, and its pipeline bounds the bytes.</summary>
    public void Push()
    {
        lock (_lock)
        {
            _unsent.Flush();
            SendDue();
        }

        end.Deliver();
    }

    /// <summary>The other end has given credit, or the link has room again. The caller holds no lock.</summary>
    public void Resume(int credit)
    {
        bool hasFlushed;
        lock (_lock)
        {
            _credit += credit;
            if (_unsent.Due == 0)
            {
                return;
            }

            SendDue();
            hasFlushed = _unsent.Due == 0 && _wait.TryTake();
        }

        end.Deliver();
        if (hasFlushed)
        {
            _wait.End(new FlushResult(isCanceled: false, isCompleted: false), isInline: true);
        }
    }

    /// <summary>The channel is closed. Any thread; it runs no waiting code.</summary>
    public void Break()
    {
        lock (_lock)
        {
            _isBroken = true;
            _unsent.DropDue();
            if (_wait.TryTake())
            {
                _wait.End(new FlushResult(isCanceled: false, isCompleted: true), isInline: false);
            }
        }
    }

    public override void CancelPendingFlush() => throw new NotSupportedException("only the end of the channel ends a flush");

    /// <summary>The owner closes the channel instead, once all is flushed.</summary>
    public override void Complete(Exception? exception = null)
    {
    }

    // Under the lock.
    private void SendDue()
    {
        if (_isBroken)
        {
            _unsent.DropDue();
        }

        while (_unsent.Due > 0 && _credit > 0)
        {
            var first = _unsent.First;
            var piece = first[..(int)Math.Min(Math.Min(first.Length, FrontLimits.FrameBytesMax), _credit)];
            if (!end.TrySend(piece))
            {
                return;
            }

            _credit -= piece.Length;
            _unsent.Remove(piece.Length);
        }
    }
}
