using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Finds out when the writes that this node's clients had begun before a pause are over. A SET may be on its way to the log when the pause
/// begins. If CLIENT PAUSE answered before that SET, an operator would copy the data without it.</summary>
/// <remarks>It is made after the pause has begun, and looks at the sessions from outside, so that no write pays for it. One thread at a time.</remarks>
internal sealed class WriteDrain
{
    private readonly List<Drain> _open;
    private readonly Proposer _proposer;
    private readonly IConsensusEngine _engine;

    public WriteDrain(ClientList clients, Proposer proposer, IConsensusEngine engine)
    {
        // Orders the pause before the loads of the sessions, and in each session the start of a pass or a deferred command before its look at the pause.
        // So a session sees the pause, or this class sees the session at work.
        Interlocked.MemoryBarrierProcessWide();
        _open = [];
        clients.ForEach(session => _open.Add(new Drain(session)));
        _proposer = proposer;
        _engine = engine;
    }

    /// <summary>Each earlier write has its reply or waits for the end of the pause, and none that got <c>-UNKNOWN</c> can still take effect.</summary>
    public bool IsOver()
    {
        _ = _open.RemoveAll(static drain => drain.IsOver());
        if (_open.Count > 0)
        {
            return false;
        }

        // A node that does not forward has given its writes only to its own log. The first entry of the present leader has decided them.
        if (_engine.Redirects || !_proposer.Doubts.Exist)
        {
            return true;
        }

        _proposer.Doubts.Probe();
        return false;
    }

    /// <summary>A write of one session is in a pass first, then perhaps deferred, and then outstanding.</summary>
    private sealed class Drain(Session session)
    {
        private readonly int _passSteps = session.PassSteps;
        private readonly PendingCommand? _running = session.Running;
        private long? _expected;

        public bool IsOver()
        {
            if (int.IsOddInteger(_passSteps) && session.PassSteps == _passSteps)
            {
                return false;
            }

            var (replies, running) = (session.Connection.Replies, session.Running);
            if (session.Connection.HasPausedWrite)
            {
                return true;
            }

            if (running is not null)
            {
                // A deferred command begins when nothing is outstanding. One that has begun later has seen the pause.
                return running != _running || !MayWrite(running.Spec);
            }

            return replies.Made >= (_expected ??= replies.Expected);
        }

        private bool MayWrite(CommandSpec spec) => spec switch
        {
            TransactionCommand step => step.Step == TransactionStep.Execute && !session.Transaction.RunsLocals,
            WriteCommand => session.Connection.Waiter is null || session.Connection.HasPopInFlight,
            _ => PauseCheck.IsWrite(spec),
        };
    }
}
