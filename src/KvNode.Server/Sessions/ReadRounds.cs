using System.Diagnostics;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>The read barriers of one socket loop. All its clients that wait when the engine takes a round share that round, and then read on the loop.</summary>
/// <remarks>A round is a proposal without bytes. The engine asks for the read index after it has sealed the round, and so after each of its reads has
/// arrived. Any thread.</remarks>
internal sealed class ReadRounds(IConsensusEngine engine, SocketLoop loop)
{
    private readonly Lock _lock = new();
    private readonly Stack<Round> _pool = new();
    private Round? _open;

    /// <summary>The loop calls <see cref="Reader.EndRound"/> when this node has applied all writes that are acknowledged by now, or cannot.</summary>
    public void Join(Reader reader)
    {
        lock (_lock)
        {
            var isNew = _open is null;
            _open ??= _pool.Count > 0 ? _pool.Pop() : new Round(this, loop);
            _open.Readers.Add(reader);
            if (isNew)
            {
                engine.Propose(_open);
            }
        }
    }

    private sealed class Round(ReadRounds owner, SocketLoop loop) : Proposal
    {
        private ProposalOutcome _outcome;

        // Stopwatch's time of the last step. From then on, the round has waited only for this node's state machine.
        private long _committedAt;

        public List<Reader> Readers { get; } = [];

        public override bool IsIndependent => true;

        public override ReadOnlyMemory<byte> Seal()
        {
            lock (owner._lock)
            {
                owner._open = null;
                return default;
            }
        }

        public override void OnStep(ProposalStep reached) => _committedAt = Stopwatch.GetTimestamp();

        public override void Complete(ProposalOutcome outcome)
        {
            _outcome = outcome;
            loop.Post(new LoopWork(static round => ((Round)round!).End(), this));
        }

        private void End()
        {
            foreach (var reader in Readers)
            {
                SocketLoop.SendIfLate();
                reader.EndRound(_outcome, _committedAt);
            }

            Readers.Clear();
            _committedAt = 0;
            lock (owner._lock)
            {
                owner._pool.Push(this);
            }
        }
    }
}
