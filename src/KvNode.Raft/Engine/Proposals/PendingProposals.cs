namespace KvNode.Raft.Engine;

/// <summary>
/// The proposals for which this node's clients wait: writes on their way into the log, and reads that need a confirmed index. All are
/// answered in the order in which they came, except for <see cref="TakeIndependent"/> and the writes that <see cref="Proposal.AwaitsOutcome"/>.
/// </summary>
/// <remarks>
/// A turn adds, sends and confirms; the applying thread takes. The bytes of a write are only touched under the lock as long as it is in
/// here: once taken it may be answered and used again.
/// </remarks>
internal sealed class PendingProposals
{
    private readonly Lock _gate = new();
    private readonly Ring<PendingWrite> _writes = new();
    private readonly Ring<PendingRead> _reads = new();

    // Writes that were given up, and whose proposers wait for the log's decision. They are older than all others. Only the applier uses them.
    private readonly Ring<PendingWrite> _doubted = new();
    private ulong _lastWrite;
    private int _longReads;
    private long _bytes;
    private volatile bool _isCommitLate;

    public int Count => _writes.Count + _reads.Count;

    public int Writes => _writes.Count;

    /// <summary>The term in which this start first gave a write to a leader; <see cref="ulong.MaxValue"/> before. No earlier entry has one of its writes.</summary>
    public ulong FirstGivenTerm { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = ulong.MaxValue;

    /// <summary>Monotonic nanoseconds when the oldest write was taken; <see cref="long.MaxValue"/>: there is none.</summary>
    public long OldestWriteSince
    {
        get
        {
            lock (_gate)
            {
                return _writes.Count > 0 ? _writes.First.Since : long.MaxValue;
            }
        }
    }

    /// <summary>Entries have waited for their commit much longer than usual, so reads should not wait behind them. <see cref="CommitWatch"/> decides it.</summary>
    public bool IsCommitLate
    {
        get => _isCommitLate;
        set => _isCommitLate = value;
    }

    /// <summary>Reads for which nothing else should wait.</summary>
    public int LongReads => Volatile.Read(ref _longReads);

    /// <summary>Payload of the writes.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    public void Add(in PendingWrite write)
    {
        lock (_gate)
        {
            _writes.Add(write);
            _lastWrite = write.Sequence;
            _ = Interlocked.Add(ref _bytes, write.Payload.Length);
        }
    }

    public void Add(in PendingRead read)
    {
        lock (_gate)
        {
            _reads.Add(read with { After = _lastWrite });
            Volatile.Write(ref _longReads, _longReads + (read.Proposal.ReadsAreLong ? 1 : 0));
        }
    }

    /// <summary>Visits the writes in order while the visitor says so. Under the lock: must be short.</summary>
    public void VisitWrites<TContext>(TContext context, Ring<PendingWrite>.Visitor<TContext> visitor)
        where TContext : allows ref struct
    {
        lock (_gate)
        {
            _writes.Visit(context, visitor);
        }
    }

    /// <inheritdoc cref="VisitWrites"/>
    public void VisitReads<TContext>(TContext context, Ring<PendingRead>.Visitor<TContext> visitor)
        where TContext : allows ref struct
    {
        lock (_gate)
        {
            _reads.Visit(context, visitor);
        }
    }

    /// <summary>Takes the oldest one that must be answered before the write with this sequence is executed. Writes among them have lost
    /// their place and never will be.</summary>
    public bool TryTakeBefore(ulong sequence, out Answer answer)
    {
        lock (_gate)
        {
            if (_doubted.Count > 0 && _doubted.First.Sequence < sequence)
            {
                answer = new Answer(_doubted.Take().Proposal, new ProposalOutcome(ProposalStatus.Superseded));
                return true;
            }

            if (IsReadNext && _writes.Count > 0 && _writes.First.Sequence <= sequence)
            {
                answer = TakeRead();
                return true;
            }

            if (_writes.Count > 0 && _writes.First.Sequence < sequence)
            {
                var write = TakeWrite();
                answer = new Answer(write.Proposal, write.IsFailed && !IsAwaited(write) ? write.Outcome : new ProposalOutcome(ProposalStatus.Superseded));
#if PLANTED_BUGS
                answer = Planted.Is(Bug.AnswersTheSuperseded) && !write.IsFailed
                    ? new Answer(write.Proposal, new ProposalOutcome(ProposalStatus.Committed))
                    : answer;
#endif
                return true;
            }

            answer = default;
            return false;
        }
    }

    /// <summary>Takes the write with this sequence, which is executed now; null when nobody waits for it any more.</summary>
    public Proposal? TakeExecuted(ulong sequence)
    {
        lock (_gate)
        {
            if (_doubted.Count > 0 && _doubted.First.Sequence == sequence)
            {
                return _doubted.Take().Proposal;
            }

            return _writes.Count > 0 && _writes.First.Sequence == sequence ? TakeWrite().Proposal : null;
        }
    }

    /// <summary>Takes the writes in doubt that only leaders before this term have had. The log has reached the term without them. The applier.</summary>
    public void TakeOutlived(ulong term, List<Answer> into)
    {
        while (_doubted.Count > 0 && _doubted.First.GivenTerm < term)
        {
            into.Add(new Answer(_doubted.Take().Proposal, new ProposalOutcome(ProposalStatus.Superseded)));
        }
    }

    /// <summary>Gives up the writes up to a sequence, which an installed state may contain. They have no results here. The applier.</summary>
    public void GiveUpThrough(ulong sequence, List<Answer> into)
    {
        while (_doubted.Count > 0 && _doubted.First.Sequence <= sequence)
        {
            into.Add(_doubted.Take().End(default));
        }

        VisitWrites(sequence, static (sequence, ref write) =>
        {
            if (write.Sequence <= sequence && (!write.IsFailed || write.IsInDoubt))
            {
                write.Fail(new ProposalOutcome(ProposalStatus.Unknown));
            }

            return true;
        });
    }

    /// <summary>Takes the oldest one if it can be answered now: it has failed, or it is a read whose index is applied.</summary>
    public bool TryTakeReady(ulong appliedIndex, out Answer answer)
    {
#if PLANTED_BUGS
        appliedIndex = Planted.Is(Bug.ReadsBeforeApplied) ? ulong.MaxValue : appliedIndex;
#endif
        lock (_gate)
        {
            if (IsReadNext)
            {
                var isReady = _reads.First.IsReady(appliedIndex);
                answer = isReady ? TakeRead() : default;
                return isReady;
            }

            if (_writes.Count == 0 || !_writes.First.IsFailed)
            {
                answer = default;
                return false;
            }

            var write = TakeWrite();
            answer = write.End(default) with { IsInterim = IsAwaited(write) };
            if (answer.IsInterim)
            {
                _doubted.Add(write);
            }

            return true;
        }
    }

    /// <summary>Takes the reads that wait only for this node's earlier writes, and need not: see <see cref="Proposal.IsIndependent"/>.</summary>
    /// <remarks>They are linearizable without these writes. A write that any node may have acknowledged is within a confirmed read's index.</remarks>
    public void TakeIndependent(ulong appliedIndex, List<Answer> into)
    {
        lock (_gate)
        {
            for (var left = _writes.Count > 0 ? _reads.Count : 0; left > 0; left--)
            {
                if (_reads.First.Proposal.IsIndependent && _reads.First.IsReady(appliedIndex))
                {
                    into.Add(TakeRead());
                }
                else
                {
                    _reads.Add(_reads.Take());
                }
            }
        }
    }

    /// <summary>Lists all proposals in their order. They stay valid for the applier, which alone takes them.</summary>
    public void List(List<Proposal> into)
    {
        lock (_gate)
        {
            var read = 0;
            for (var write = 0; write < _writes.Count; write++)
            {
                for (; read < _reads.Count && _reads[read].After < _writes[write].Sequence; read++)
                {
                    into.Add(_reads[read].Proposal);
                }

                into.Add(_writes[write].Proposal);
            }

            for (; read < _reads.Count; read++)
            {
                into.Add(_reads[read].Proposal);
            }
        }
    }

    /// <summary>The node ends: takes the oldest one, whatever it waits for.</summary>
    /// <param name="dropped">The outcome of what was certainly not executed.</param>
    public bool TryTakeAny(ProposalOutcome dropped, out Answer answer)
    {
        lock (_gate)
        {
            if (_doubted.Count > 0)
            {
                answer = _doubted.Take().End(dropped);
                return true;
            }

            if (_writes.Count + _reads.Count == 0)
            {
                answer = default;
                return false;
            }

            answer = IsReadNext ? TakeRead() : TakeWrite().End(dropped);
            answer = answer.MustRead ? new Answer(answer.Proposal, dropped) : answer;
            return true;
        }
    }

    /// <summary>The oldest one of all is a read.</summary>
    private bool IsReadNext => _reads.Count > 0 && (_writes.Count == 0 || _reads.First.After < _writes.First.Sequence);

    private static bool IsAwaited(in PendingWrite write) => write.IsInDoubt && write.Proposal.AwaitsOutcome;

    private PendingWrite TakeWrite()
    {
        var write = _writes.Take();
        _ = Interlocked.Add(ref _bytes, -write.Payload.Length);
        return write;
    }

    private Answer TakeRead()
    {
        var read = _reads.Take();
        Volatile.Write(ref _longReads, _longReads - (read.Proposal.ReadsAreLong ? 1 : 0));
        return read.End();
    }
}

/// <summary>How a proposal ends.</summary>
/// <param name="MustRead">The state machine has to make the replies first.</param>
/// <param name="IsInterim">The final answer follows: see <see cref="Proposal.OnDoubt"/>.</param>
internal readonly record struct Answer(Proposal Proposal, ProposalOutcome Outcome, bool MustRead = false, bool IsInterim = false);
