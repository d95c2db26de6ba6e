namespace KvNode.Shards.Moves.Core;

/// <summary>One attempt at the source's leader: it sends the target's steps, and says which of the source's steps is due.</summary>
internal sealed class MoveAttempt(IMoveHost host, MoveJob order, long number) : IDisposable
{
    private readonly MoveCalls _calls = new(host, order.Target);
    private readonly MovePace _pace = new(host.ElapsedMs);

    // The pieces behind the target's offset. A new leader of the target gets them again.
    private readonly Queue<TargetStep.Piece> _unconfirmed = new();
    private long _offset;

    // The target has answered an OPEN on the present link.
    private bool _isOpen;
    private bool _isClosing;
    private MoveFailure? _failure;
    private Decision _decision;
    private bool _hasTriedDrop;

    public long Number => number;

    public MoveJob Order => order;

    /// <summary>Null until the target has opened the attempt.</summary>
    public IMoveCopy? Copy { get; private set; }

    /// <summary>The bytes that the target has.</summary>
    public long BytesConfirmed { get; private set; }

    /// <summary>The bytes that the target has, without those that were sent ahead of the rate. The hand-over waits until the rate allows these too.</summary>
    public long BytesDone => Math.Clamp(_offset - _pace.DebtBytes, 0, BytesConfirmed);

    /// <summary>The bytes that the copy has made, and the target does not have.</summary>
    public long Backlog => _offset - BytesConfirmed + (Copy?.BytesQueued ?? 0);

    /// <summary>The cluster's time at the target's last answer.</summary>
    public long HeardAtMs => host.ClockMs - _calls.SilentMs;

    /// <summary>Says why the attempt waits; empty: it does not.</summary>
    public string Obstacle => _calls.Obstacle;

    /// <param name="job">As this node has applied it. It is at this attempt.</param>
    /// <returns>The step for the own log, for as long as it is due.</returns>
    public SourceStep? Poll(MoveJob job)
    {
        TakeAnswers();
        var isSealed = job.Phase == JobPhase.Sealed;
        if (FailureOf(job) is { } failure)
        {
            GiveUp(failure);
        }

#if PLANTED_BUGS
        _decision = PlantedInMoves.Is(MoveBug.UnsealsAfterTimeout) && isSealed && _calls.SilentMs > ShardLimits.MoveAnswerMilliseconds ? Decision.Dropped : _decision;
#endif
        if (_decision != Decision.Unknown || (_hasTriedDrop && !isSealed))
        {
            return new SourceStep.End(job.Id, number, _decision, _failure?.IsFinal ?? false, _failure?.Message ?? "");
        }

        if (_failure is not null)
        {
            AskDrop();
        }
        else if (!_isOpen)
        {
            AskIfIdle(new TargetStep.Open(host.Shard, number, job.Id, job.Slots, WasAnswered: Copy is not null));
        }
        else
        {
            return Send(job, isSealed);
        }

        return null;
    }

    /// <summary>No TAKE will be sent any more. The first reason stays.</summary>
    public void GiveUp(MoveFailure failure) => _failure ??= failure;

    /// <summary>The job has left this attempt. The target gets one DROP, so that it need not wait for its timeout.</summary>
    /// <returns>False while that DROP is on its way.</returns>
    public bool TryAbandon()
    {
        TakeAnswers();
        if (_decision != Decision.Unknown || _hasTriedDrop)
        {
            return true;
        }

        GiveUp(new MoveFailure("the source has ended the attempt", IsFinal: false));
        AskDrop();
        return false;
    }

    public void Dispose()
    {
        _calls.Dispose();
        Copy?.Dispose();
    }

    private MoveFailure? FailureOf(MoveJob job) =>
        job.IsCancelling ? new MoveFailure("the job was cancelled", IsFinal: true)
        : job.Phase != JobPhase.Sealed && _calls.SilentMs > ShardLimits.MoveUnreachableSeconds * 1000L
            ? new MoveFailure($"for {ShardLimits.MoveUnreachableSeconds} seconds {Obstacle}", IsFinal: true)
        : Copy?.Failure;

    /// <summary>Sends pieces, and then the step of the hand-over that is due.</summary>
    private SourceStep.Seal? Send(MoveJob job, bool isSealed)
    {
        var (copy, nowMs) = (Copy!, host.ElapsedMs);

        // Nothing slows the hand-over down.
        _pace.Refill(nowMs, _isClosing ? 0 : host.Rate);
        while (_unconfirmed.Count < ShardLimits.MovePiecesInFlightMax && _pace.HasCredit && copy.Take() is { } changes)
        {
            var piece = new TargetStep.Piece(host.Shard, number, _offset, changes);
            _offset = piece.End;
            _pace.Spend(changes.Length);
            _unconfirmed.Enqueue(piece);
            _calls.Ask(piece);
        }

        if (isSealed && copy.IsComplete && !_calls.Awaits<TargetStep.Take>())
        {
            _calls.Ask(new TargetStep.Take(host.Shard, number, _offset, job.Seal));
        }
        else if (_calls.SilentMs >= ShardLimits.MoveHeartbeatMilliseconds)
        {
            AskIfIdle(new TargetStep.Open(host.Shard, number, job.Id, job.Slots, WasAnswered: Copy is not null));
        }

        return !isSealed && copy.IsWalkDone && IsCaughtUp(nowMs) && _pace.HasCredit && Close() ? new SourceStep.Seal(job.Id, number) : null;
    }

    private bool IsCaughtUp(long nowMs)
    {
        var isCaughtUp = _pace.IsCaughtUp(nowMs, Backlog);
        if (!isCaughtUp && _pace.IsHopeless(nowMs, Backlog))
        {
            var cause = host.Rate > 0 ? "slot-move-rate allows" : "the target takes them";
            GiveUp(new MoveFailure($"the target does not catch up: clients write to these slots faster than {cause}", IsFinal: true));
        }

        return isCaughtUp;
    }

    /// <returns>True once the target holds back the clients that come for these slots.</returns>
    private bool Close()
    {
        if (!_isClosing && !_calls.Awaits<TargetStep.Closing>())
        {
            _calls.Ask(new TargetStep.Closing(host.Shard, number));
        }

        return _isClosing;
    }

    private void AskDrop()
    {
        if (!_calls.Awaits<TargetStep.Drop>() && !_calls.IsPausing)
        {
            _calls.Ask(new TargetStep.Drop(host.Shard, number, _failure!.Message));
        }
    }

    private void AskIfIdle(TargetStep step)
    {
        if (_calls.IsIdle && !_calls.IsPausing)
        {
            _calls.Ask(step);
        }
    }

    private void TakeAnswers()
    {
        while (_calls.TryTake(out var call, out var answer))
        {
            _hasTriedDrop |= call.Step is TargetStep.Drop;
            switch (answer?.Status)
            {
                case null:
                    _isOpen = false;
                    break;
                case ImportStatus.Open or ImportStatus.Closing:
                    TakeOffset(call, answer);
                    break;
                case ImportStatus.Taken:
                    _decision = Decision.Taken;
                    break;
                case ImportStatus.Dropped or ImportStatus.Refused or ImportStatus.Void:
                    _decision = answer.Status == ImportStatus.Void ? Decision.Lost : Decision.Dropped;
                    GiveUp(new MoveFailure(answer.Message, IsFinal: answer.Status == ImportStatus.Refused));
                    break;
                case ImportStatus.Busy:
                    _isOpen = false;
                    _calls.Pause(answer.Message);
                    break;
                default:
                    GiveUp(new MoveFailure(answer.Message, IsFinal: true));
                    _calls.Pause(answer.Message);
                    break;
            }
        }
    }

    private void TakeOffset(MoveCall call, TargetAnswer answer)
    {
        BytesConfirmed = Math.Max(BytesConfirmed, answer.Offset);
        while (_unconfirmed.TryPeek(out var oldest) && oldest.End <= BytesConfirmed)
        {
            _ = _unconfirmed.Dequeue();
        }

        if (call.Step is TargetStep.Piece)
        {
            Copy?.NoteTarget(answer.IsBusy);
        }

        // Users and functions may differ for a moment while the copy runs, as when an operator changes them at all shards.
        if ((Copy is null || call.Step is TargetStep.Closing) && host.ReadTraits().MismatchWith(answer.Traits!.Value, call.ClockMs) is { } mismatch)
        {
            GiveUp(new MoveFailure(mismatch, IsFinal: true));
        }

        if (_failure is not null)
        {
            return;
        }

        _isClosing |= call.Step is TargetStep.Closing;
        if (call.Step is TargetStep.Take || (call.Step is TargetStep.Piece piece && piece.End > answer.Offset))
        {
            // The target's log has lost an earlier piece, or has put it behind this step.
            _isOpen = false;
            _calls.Forget();
        }
        else if (!_isOpen)
        {
            _isOpen = true;
            Copy ??= host.StartCopy(order.Target, order.Slots);
            foreach (var again in _unconfirmed)
            {
                _calls.Ask(again);
            }
        }
    }
}
