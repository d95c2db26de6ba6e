using System.Diagnostics;

namespace KvNode.Storage;

/// <summary>Keeps a sealed buffer in memory while a node starts.</summary>
/// <remarks>
/// <para>A replay of more than one buffer seals the first one. Its flush would share the disk with the reads of the log, and may read the whole store. On a
/// slow volume the start would then take several times as long. So the flush waits until the node has answered a client.</para>
/// <para>The limits of <see cref="BufferSize"/> stay in force: a flush that a batch needs for room begins at once, and only the next one is held again.
/// The hold also ends when clients write, because only a running flush paces them, and after <see cref="StoreOptions.FirstReplyWait"/>.</para>
/// </remarks>
internal sealed class FlushHold
{
    // In parts of the buffer's size. A smaller replay leaves only a short flush, and fewer writes are the node's own.
    private const double ReplayedMin = 0.25;
    private const double WrittenMax = 1.0 / 16;

    private volatile bool _isOn;
    private volatile bool _isWaiting;

    // Stopwatch's time.
    private long _endsAt = long.MaxValue;

    // The applying thread's: the writes after the replay that end the hold.
    private long _bytesLeft = long.MaxValue;

    /// <summary>A flush is being held. Only tests read it.</summary>
    public bool IsWaiting => _isWaiting;

    private bool IsOn => _isOn && Stopwatch.GetTimestamp() < Volatile.Read(ref _endsAt);

    public void BeginReplay() => _isOn = true;

    /// <param name="replayedBytes">The memory of both buffers.</param>
    /// <param name="bufferBytes">The size at which a buffer is sealed.</param>
    public void EndReplay(long replayedBytes, long bufferBytes, TimeSpan firstReplyWait)
    {
        _bytesLeft = (long)(bufferBytes * WrittenMax);
        Volatile.Write(ref _endsAt, Stopwatch.GetTimestamp() + (long)(firstReplyWait.TotalSeconds * Stopwatch.Frequency));
        if (replayedBytes < bufferBytes * ReplayedMin)
        {
            End();
        }
    }

    /// <summary>The applying thread.</summary>
    public void NoteBatch(long addedBytes)
    {
        if (!_isOn)
        {
            return;
        }

        _bytesLeft -= Math.Max(0, addedBytes);
        if (_bytesLeft < 0)
        {
            End();
        }
    }

    /// <summary>Any thread.</summary>
    public void End() => _isOn = false;

    /// <summary>Returns when the flush of the sealed buffer may begin. The flush thread.</summary>
    /// <param name="gate">The caller's monitor. Each pulse of it, and each <paramref name="lookMilliseconds"/>, tests the conditions again.</param>
    /// <param name="isNeeded">Called under the gate. True: this flush cannot wait.</param>
    public void Wait(object gate, int lookMilliseconds, Func<bool> isNeeded)
    {
        lock (gate)
        {
            while (IsOn && !isNeeded())
            {
                _isWaiting = true;
                _ = Monitor.Wait(gate, lookMilliseconds);
            }

            _isWaiting = false;
        }
    }
}
