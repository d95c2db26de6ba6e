using KvNode.Native;
using KvNode.Raft.Core;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Reads the log of a running node back, and drops the part in which it finds damage. The store holds those writes, so the node has lost no
/// promise. Its readers see a log that begins later, as after any retirement: a member gets a snapshot, and the archive asks the other members
/// or makes a full backup. <see cref="LogRetention"/> does the dropping, within a turn.
/// </summary>
/// <remarks>
/// Any thread that may block. A damaged segment can also have entries that are not committed yet, and their commit may need the very member that
/// lacks the damaged ones. So nobody waits for them: they are in memory, and leave the log when the store has them too.
/// </remarks>
/// <param name="note">Writes to the node's log; true makes it a warning.</param>
/// <param name="fail">Ends the node.</param>
internal sealed class OldLog(WriteAheadLog log, IReplicatedStateMachine machine, ApplyStage apply, Action<bool, string> note, Action<Exception> fail, Func<bool> isStopping)
{
    private static readonly TimeSpan TurnPoll = TimeSpan.FromMilliseconds(5);

    public bool IsStopping => isStopping();

    /// <summary>As <see cref="WriteAheadLog.ReadEntries"/>, in the form in which this node has applied them.</summary>
    /// <param name="first">An applied entry.</param>
    /// <exception cref="LogCorruptException">The log is damaged, and the store cannot take its entries.</exception>
    public List<LogEntry> Read(ulong first, ulong last, long bytesMax, Memory<byte> buffer = default)
    {
        while (true)
        {
            try
            {
                return AppliedEntries.Amend(log.ReadEntries(first, last, bytesMax, buffer), machine);
            }
            catch (LogCorruptException damage)
            {
                if (!TryDrop(damage))
                {
                    throw;
                }
            }
            catch (IOException e) when (SystemError.IsDeviceError(e))
            {
                // The error does not name its segment.
                Scrub(static () => { });
                if (log.FirstIndex <= first)
                {
                    throw;
                }
            }
        }
    }

    /// <inheritdoc cref="CommittedLog.Scrub"/>
    public void Scrub(Action afterStep)
    {
        foreach (var damage in new SegmentCheck(log, afterStep).FindDamage())
        {
            // Nobody needs the entries now. If the store has no room for them, they go after a later flush.
            _ = TryDrop(damage);
        }
    }

    /// <returns>True: all applied entries up to the end of the damaged segment have left the log.</returns>
    private bool TryDrop(LogCorruptException damage)
    {
        if (IsStopping || !TryClose(damage.Segment))
        {
            return false;
        }

        if (log.TryMarkDamaged(damage.Segment, out var through))
        {
            note(true, CoveredDamage.Describe(damage, through));
        }

        var applied = Math.Min(through, apply.AppliedIndex);
        if (!TryFlush(applied))
        {
            return false;
        }

        while (log.FirstIndex <= applied && !IsStopping)
        {
            Thread.Sleep(TurnPoll);
        }

        return !IsStopping;
    }

    /// <returns>False: the log has failed, and the node ends.</returns>
    private bool TryClose(ulong segment)
    {
        try
        {
            log.CloseSegment(segment);
        }
        catch (DiskFullException)
        {
            // The segment stays until it is full. Its entries leave the log all the same.
        }
        catch (IOException e)
        {
            if (!IsStopping)
            {
                fail(e);
            }

            return false;
        }

        return true;
    }

    /// <returns>False: the store's disk is full, or the machine only stands in for a store.</returns>
    private bool TryFlush(ulong index)
    {
        try
        {
            if (machine.Durable.Index < index)
            {
                machine.Checkpoint();
            }
        }
        catch (IOException)
        {
            // The store reports its own failures.
        }

        return machine.Durable.Index >= index;
    }
}
