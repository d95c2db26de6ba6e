using KvNode.Sockets;

namespace KvNode.Raft.Engine;

// Threads take turns with the driver. The raft thread owns it: it alone waits for the clock. But the thread that brings an
// event handles it itself, if no other has the turn: a hop costs more than the turn. The thread that polls the sockets takes
// one turn for all that a pass over them has brought, clients' proposals and peers' messages.
public sealed partial class RaftEngine
{
    private readonly Worker _turns;
    private Action _turn = static () => { };
    private Action _turnHere = static () => { };
    private Action _turnBeforeWrite = static () => { };
    private Func<bool> _wantsProposals = static () => false;
    private Func<int> _waitMilliseconds = static () => 0;
    private Func<bool> _mustWrite = static () => false;
    private readonly Func<bool> _isStopping;
    private readonly Action _turnsAfterPass;

    // Alone, the raft thread writes within the turn and waits for nobody.
    private bool MayTakeTurns => !_stopping && Volatile.Read(ref _driver) is { IsAlone: false };

    private void Loop()
    {
        var wal = StartThread("wal", _persist!.Run);
        var apply = StartThread("apply", _apply!.Run);
        var driver = _driver!;
        if (!driver.IsAlone)
        {
            _ = _started.TrySetResult();
        }

        _keeping = _entrance!.RunAsync();
        _ = _turns.End();
        while (!_stopping)
        {
            SocketLoop.ReplaceIfStuck();
            _turns.Run(_turn, _isStopping);
            if (!_started.Task.IsCompleted && (driver.View is { ServesAlone: true, Role: RaftRole.Leader } || _persist.Refusal is not null || !driver.IsAlone))
            {
                _ = _started.TrySetResult();
            }

            _turns.Sleep(_waitMilliseconds);
        }

        if (TryTakeLastTurn())
        {
            _persist.Close();
            wal.Join();
            driver.Turn(Now());
            _apply.Close();
            apply.Join();
            DropRest();
        }
    }

    /// <summary>Takes the turn for good: no other thread begins one any more.</summary>
    /// <returns>False: the turn under way may never end, for something has failed.</returns>
    private bool TryTakeLastTurn()
    {
        while (Volatile.Read(ref _failed) == 0)
        {
            if (_turns.TryBegin())
            {
                return true;
            }

            Thread.Sleep(1);
        }

        return false;
    }

    /// <summary>Something was added to the mailbox.</summary>
    private void WakeForTurn()
    {
        if (!_turns.IsTaken && !TryTurnAfterPass())
        {
            _turns.Wake();
        }
    }

    /// <summary>The caller has added to the mailbox and takes the turn itself; it never waits for a disk in it.</summary>
    /// <param name="mustLeave">As for <see cref="Worker.Run"/>.</param>
    private void TakeTurnsHere(Action turn, Func<bool> mustLeave)
    {
        if (!MayTakeTurns)
        {
            _turns.Wake();
            return;
        }

        try
        {
            _turns.Run(turn, mustLeave);
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    private bool TryTurnAfterPass() => MayTakeTurns && SocketLoop.TryRunAfterPass(_turnsAfterPass);

    /// <summary>A turn, and then the log, if that is soon done: nobody else has to be woken. The messages of the turn have left
    /// before.</summary>
    private void TakeTurnsAfterPass()
    {
        // Proposals may have to wait for room, which another turn makes.
        if (_mailbox.HasWork(_wantsProposals()))
        {
            TakeTurnsHere(_turnBeforeWrite, _mustWrite);
        }

        try
        {
            _persist!.RunHereIfShort();
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    /// <summary>A peer's messages are in the mailbox.</summary>
    private void OnDelivered()
    {
        if (!TryTurnAfterPass())
        {
            TakeTurnsHere(_turnHere, _isStopping);
        }
    }

    private void OnPersisted(ulong sequence)
    {
        _mailbox.Add(Event.Persisted(sequence));
        if (TryTurnAfterPass())
        {
            return;
        }

        if (_persist!.HasWork)
        {
            // The next write must not wait for a turn.
            _turns.Wake();
        }
        else
        {
            TakeTurnsHere(_turnHere, _mustWrite);
        }
    }

    private Thread StartThread(string name, Action run)
    {
        var thread = new Thread(() =>
        {
            try
            {
                run();
            }
            catch (Exception e)
            {
                Fail(e);
            }
        })
        { Name = name, IsBackground = true };
        thread.Start();
        return thread;
    }

    private void DropRest()
    {
        var dropped = new ProposalOutcome(ProposalStatus.Dropped, Reason: "the node is shutting down");
        while (_pending.TryTakeAny(dropped, out var answer))
        {
            answer.Proposal.Complete(answer.Outcome);
        }

        _driver!.DropAhead(dropped);
        while (_mailbox.TryTakeProposal(out var proposal))
        {
            _ = proposal!.Seal();
            proposal.Complete(dropped);
        }
    }
}
