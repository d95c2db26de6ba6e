using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>
/// The replies to one client, in the order of its commands, whoever makes them: the session, the apply thread, or a command that
/// waits.
/// </summary>
/// <remarks>The session says which replies others will make. Replies behind those are kept until they are made; with none
/// expected, everything is sent at once. Any thread.</remarks>
internal sealed class ReplyQueue(SessionOutput output)
{
    [ThreadStatic]
    private static RespWriter? t_messages;

    private readonly Lock _lock = new();

    // Replies, each to be sent when so many expected ones have been made.
    private readonly Queue<(long After, byte[] Bytes, int Length)> _kept = new();

    // Messages that wait for the end of a reply.
    private readonly Queue<(long After, byte[] Bytes, int Length)> _messages = new();
    private long _expected;
    private long _made;
    private long _keptBytes;

    // Messages wait until so many replies are made.
    private long _messagesAfter;
    private bool _isStreaming;
    private TaskCompletionSource? _drained;

    // The session's wait in WhenDrainedOnLoopAsync.
    private (SocketLoop Loop, TaskCompletionSource Done)? _drainedOnLoop;

    // The next reply is not sent if it has these bytes.
    private byte[]? _unwanted;
    private bool _hasWithheld;

    /// <summary>Replies that others have still to make.</summary>
    public long Outstanding => Expected - Made;

    /// <summary>Since the connection began.</summary>
    public long Expected => Volatile.Read(ref _expected);

    /// <inheritdoc cref="Expected"/>
    public long Made => Volatile.Read(ref _made);

    /// <summary>Bytes that are kept behind such replies.</summary>
    public long KeptBytes => Volatile.Read(ref _keptBytes);

    /// <summary>Others make the next replies, and call <see cref="Deliver"/>. Only the session calls it, before they can.</summary>
    public void Expect(int replies)
    {
        lock (_lock)
        {
            Volatile.Write(ref _expected, _expected + replies);
        }
    }

    /// <summary>The next reply that others make is not sent if it is this one. Nothing may be outstanding.</summary>
    public void Withhold(byte[] reply)
    {
        lock (_lock)
        {
            (_unwanted, _hasWithheld) = (reply, false);
        }
    }

    /// <returns>True when a reply was withheld.</returns>
    public bool EndWithholding()
    {
        lock (_lock)
        {
            _unwanted = null;
            return _hasWithheld;
        }
    }

    /// <summary>From now on messages wait for the replies that are expected now.</summary>
    public void HoldMessages()
    {
        lock (_lock)
        {
            _messagesAfter = _expected;
        }
    }

    /// <summary>The session has made the next replies.</summary>
    /// <param name="mayWait">The session is about to <see cref="Expect"/> another reply, and these may leave with that one.</param>
    public void Answer(ReadOnlySpan<byte> replies, bool mayWait = false)
    {
        if (replies.IsEmpty)
        {
            return;
        }

        lock (_lock)
        {
            if (_expected == _made)
            {
                output.Send(replies, mayWait);
            }
            else
            {
                Keep(_kept, replies, _expected);
            }
        }
    }

    /// <summary>The replies that are expected next, in order. Must not block.</summary>
    /// <param name="count">How many they are. None of them stands behind one that the session has made since.</param>
    /// <param name="isPart">The next ones follow at once.</param>
    public void Deliver(ReadOnlySpan<byte> replies, int count, bool isPart = false)
    {
        TaskCompletionSource? drained = null;
        (SocketLoop Loop, TaskCompletionSource Done)? onLoop = null;
        lock (_lock)
        {
            output.Send(Wanted(replies), waits: true);
            _isStreaming = false;
            Volatile.Write(ref _made, _made + count);
            SendKept(_messages);
            SendKept(_kept);
            if (!isPart)
            {
                output.SendGathered();
            }

            if (_made == _expected)
            {
                (drained, _drained) = (_drained, null);
                (onLoop, _drainedOnLoop) = (_drainedOnLoop, null);
            }
        }

        drained?.SetResult();
        onLoop?.Loop.Complete(onLoop.Value.Done);
    }

    /// <summary>A piece of the reply that is expected next, and not the last one.</summary>
    public void Stream(ReadOnlySpan<byte> piece)
    {
        lock (_lock)
        {
            _isStreaming = true;
            output.Send(Wanted(piece));
        }
    }

    /// <inheritdoc cref="Stream(ReadOnlySpan{byte})"/>
    public void Stream(FilePart piece)
    {
        lock (_lock)
        {
            _isStreaming = true;
            if (piece.Length > 0)
            {
                _unwanted = null;
            }

            output.Send(piece);
        }
    }

    /// <summary>A message that answers no command. It passes replies that are not made yet; it waits only for the end of one that is
    /// being streamed, and after <see cref="HoldMessages"/>.</summary>
    public void Push(ReadOnlySpan<byte> message)
    {
        lock (_lock)
        {
            PushNow(message, long.MaxValue);
        }
    }

    /// <summary>Published messages. Messages of subscriptions that have ended are left out: once the client has the reply that says
    /// so, none follows.</summary>
    /// <param name="protocol">The RESP version they are written in.</param>
    /// <param name="withPositions">See <see cref="MessagePosition"/>.</param>
    public void Push(ReadOnlySpan<Delivery> deliveries, int protocol, bool withPositions = false)
    {
        var writer = t_messages ??= new RespWriter();
        writer.Protocol = protocol;
        lock (_lock)
        {
            foreach (ref readonly var delivery in deliveries)
            {
                delivery.WriteTo(writer, withPositions);
                if (writer.Length > CommandLimits.ReplyChunkBytes)
                {
                    PushNow(writer.Written, output.SubscriberBytesMax);
                    writer.Reset();
                }
            }

            PushNow(writer.Written, output.SubscriberBytesMax);
        }

        writer.Reset();
    }

    /// <summary>Completes when no reply is expected any more.</summary>
    public Task WhenDrainedAsync()
    {
        lock (_lock)
        {
            if (_expected == _made)
            {
                return Task.CompletedTask;
            }

            _drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _drained.Task;
        }
    }

    /// <summary>The same for the session alone, which then goes on with a socket loop and wakes no thread of the pool.</summary>
    public Task WhenDrainedOnLoopAsync(SocketLoop loop)
    {
        lock (_lock)
        {
            if (_expected == _made)
            {
                return Task.CompletedTask;
            }

            var done = new TaskCompletionSource();
            _drainedOnLoop = (loop, done);
            return done.Task;
        }
    }

    // Under the lock.
    private ReadOnlySpan<byte> Wanted(ReadOnlySpan<byte> reply)
    {
        if (_unwanted is null || reply.IsEmpty)
        {
            return reply;
        }

        (_hasWithheld, _unwanted) = (reply.SequenceEqual(_unwanted), null);
        return _hasWithheld ? default : reply;
    }

    // Under the lock.
    private void PushNow(ReadOnlySpan<byte> message, long unsentBytesMax)
    {
        if ((_isStreaming || _made < _messagesAfter) && !message.IsEmpty)
        {
            Keep(_messages, message, Math.Max(_made + 1, _messagesAfter));
        }
        else
        {
            output.Push(message, unsentBytesMax);
        }
    }

    // Under the lock.
    private void SendKept(Queue<(long After, byte[] Bytes, int Length)> kept)
    {
        while (kept.TryPeek(out var next) && next.After <= _made)
        {
            output.Release(next.Length);
            output.Send(next.Bytes.AsSpan(0, next.Length), waits: true, isMessage: kept == _messages);
            BufferPool.Return(next.Bytes);
            Volatile.Write(ref _keptBytes, _keptBytes - next.Length);
            _ = kept.Dequeue();
        }
    }

    // Under the lock.
    private void Keep(Queue<(long After, byte[] Bytes, int Length)> kept, ReadOnlySpan<byte> replies, long after)
    {
        if (!output.Hold(replies.Length))
        {
            return;
        }

        var bytes = BufferPool.Rent<byte>(replies.Length);
        replies.CopyTo(bytes);
        kept.Enqueue((after, bytes, replies.Length));
        Volatile.Write(ref _keptBytes, _keptBytes + replies.Length);
    }
}
