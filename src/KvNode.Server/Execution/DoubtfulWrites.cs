using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>Knows whether a write that this node has given up may still take effect. Every member skips a write that comes after a later one of the same
/// node. So the next committed write ends the doubt, and an empty entry does the same when no client writes.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class DoubtfulWrites(Proposer proposer) : OwnReplies
{
    private volatile bool _exist;
    private bool _isProbing;

    public bool Exist => _exist;

    /// <summary>An entry of this node has ended, in the order of its proposals.</summary>
    public void Note(ProposalStatus status)
    {
        if (status == ProposalStatus.Unknown)
        {
            _exist = true;
        }
        else if (status == ProposalStatus.Committed && _exist)
        {
            _exist = false;
        }
    }

    /// <summary>Proposes the empty entry, unless one is on its way. The caller repeats this for as long as it waits. Not within a turn.</summary>
    public void Probe()
    {
        if (_exist && !Interlocked.Exchange(ref _isProbing, true))
        {
            proposer.MoveClock(this);
        }
    }

    protected override void Take(ReadOnlySpan<byte> replies, int operations) => Volatile.Write(ref _isProbing, false);
}
