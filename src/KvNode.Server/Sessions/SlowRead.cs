using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Takes the slow reads of one client through the queues of the <see cref="SlowCommandPool"/>, by the work and the memory that they report.</summary>
/// <remarks>A read that outgrows its queue goes on in the next one if that has a free thread. Otherwise it is interrupted, and begins anew in its
/// turn. So a read that waits holds no thread, memory or view. One thread at a time.</remarks>
internal sealed class SlowRead(SlowCommandPool pool, ClientConnection connection) : ReadQuota
{
    // The most bytes of each part. Freed memory counts on, because the garbage collector takes it later.
    private readonly long[] _parts = new long[(int)ReadMemory.Reply + 1];
    private long _bytes;
    private long _sharedBytes;
    private long _work;
    private long _beganMs;
    private SlowQueue _needed;
    private SlowQueue? _entered;

    /// <summary>Other reads may wait for <see cref="Release"/>.</summary>
    public bool HoldsMemory => _sharedBytes > 0 || _entered is not null;

    private bool IsAbandoned => connection.Output.Closed || (_needed > SlowQueue.Short && connection.HasLeft());

    /// <summary>Its memory stays reserved for the reply, until <see cref="Release"/> or the next read.</summary>
    /// <param name="read">May run several times.</param>
    /// <param name="reply">It loses what an interrupted run has added.</param>
    /// <exception cref="OperationCanceledException">The client went away.</exception>
    public async ValueTask<T> RunAsync<T>(SlowQueue first, Func<T> read, RespWriter? reply, CancellationToken gone)
    {
        _needed = first;
        while (true)
        {
            Release();
            await EnterAsync(gone);
            if (await pool.Threads.RunAsync(() => TryRun(read, reply)) is (true, var result))
            {
                return result;
            }
        }
    }

    public override void Spend(long work)
    {
        _work += work;
        if (IsAbandoned)
        {
            throw new ReadInterruptedException();
        }

        var elapsedMs = Environment.TickCount64 - _beganMs;
        if (_work <= Limits.ShortRead.Work && elapsedMs <= Limits.ShortRead.Milliseconds)
        {
            return;
        }

        if (_needed == SlowQueue.Status)
        {
            MoveTo(SlowQueue.LongStatus);
        }
        else
        {
            MoveTo(_work > Limits.MediumRead.Work || elapsedMs > Limits.MediumRead.Milliseconds ? SlowQueue.Long : SlowQueue.Medium);
        }
    }

    public override void Hold(ReadMemory part, long bytes)
    {
        var added = bytes - _parts[(int)part];
        if (added <= 0 || _entered == SlowQueue.Large)
        {
            return;
        }

        _parts[(int)part] = bytes;
        _bytes += added;
        var lacking = _bytes - Limits.OwnReadBytes - _sharedBytes;
        if (lacking <= 0)
        {
            return;
        }

        var wanted = Math.Max(lacking, ReportedBytesMin);
        if (pool.TryReserve(wanted))
        {
            _sharedBytes += wanted;
        }
        else
        {
            MoveTo(SlowQueue.Large);
            ReleaseShared();
        }
    }

    public void Release()
    {
        Leave();
        ReleaseShared();
    }

    private async ValueTask EnterAsync(CancellationToken gone)
    {
        ThrowIfAbandoned();
        if (!pool.TryEnter(_needed))
        {
            _ = Interlocked.Increment(ref pool.Stats.SlowReadsWaiting);
            try
            {
                await pool.EnterAsync(_needed, gone);
            }
            finally
            {
                _ = Interlocked.Decrement(ref pool.Stats.SlowReadsWaiting);
            }
        }

        _entered = _needed;
        ThrowIfAbandoned();
    }

    private void ThrowIfAbandoned()
    {
        if (IsAbandoned)
        {
            Release();
            throw new OperationCanceledException("the client is gone");
        }
    }

    private (bool IsDone, T Result) TryRun<T>(Func<T> read, RespWriter? reply)
    {
        var replyAt = reply?.Length ?? 0;
        Array.Clear(_parts);
        (_bytes, _work, _beganMs) = (0, 0, Environment.TickCount64);
        _ = Interlocked.Increment(ref pool.Stats.SlowReadsRunning);
        try
        {
            using var scope = Enter(this);
            return (true, read());
        }
        catch (ReadInterruptedException)
        {
            reply?.Truncate(replyAt);
            if (replyAt == 0)
            {
                // A read that waits keeps no large buffer.
                reply?.Reset();
            }

            return default;
        }
        finally
        {
            _ = Interlocked.Decrement(ref pool.Stats.SlowReadsRunning);
            if (_entered != SlowQueue.Large)
            {
                Leave();
            }
        }
    }

    private void MoveTo(SlowQueue queue)
    {
        if (queue <= _needed)
        {
            return;
        }

        _needed = queue;
        if (!pool.TryEnter(queue))
        {
            throw new ReadInterruptedException();
        }

        Leave();
        _entered = queue;
    }

    private void Leave()
    {
        if (_entered is { } queue)
        {
            _entered = null;
            pool.Leave(queue);
        }
    }

    private void ReleaseShared()
    {
        pool.Release(_sharedBytes);
        _sharedBytes = 0;
    }
}
