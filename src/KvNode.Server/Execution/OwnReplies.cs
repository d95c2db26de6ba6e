using System.Buffers;

namespace KvNode.Server.Execution;

/// <summary>Receives the replies to commands of the node itself. There is no client that could be cut off.</summary>
internal abstract class OwnReplies : IReplySink
{
    private readonly ArrayBufferWriter<byte> _kept = new();

    /// <summary>Gives writes to the log, each with its database. No other write comes between them.</summary>
    public void Propose(Proposer proposer, List<(int Database, byte[] Raw)> writes)
    {
        proposer.BeginTurn();
        try
        {
            foreach (var (database, raw) in writes)
            {
                Database = database;
                proposer.AddWrite(this, raw, isLong: false);
            }
        }
        finally
        {
            proposer.EndTurn();
        }
    }

    public virtual int Protocol => 2;

    public virtual int Database { get; private set; }

    public bool HasKept => false;

    public virtual bool MayRepeat(int reads) => false;

    public virtual void CutOff(string reason)
    {
    }

    public virtual void HangUp()
    {
    }

    public virtual bool Hold(int bytes) => true;

    public virtual void Release(ReadOnlySpan<byte> replies) => _kept.Write(replies);

    public void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
    {
        _kept.Write(replies);
        var whole = _kept.WrittenSpan;
        _kept.ResetWrittenCount();
        Take(whole, operations);
    }

    /// <summary>The whole replies to the next operations. Apply thread; must not block.</summary>
    /// <param name="replies">Valid during the call.</param>
    protected abstract void Take(ReadOnlySpan<byte> replies, int operations);
}

/// <summary>The reply to one command of the node itself.</summary>
internal sealed class OwnReply : OwnReplies
{
    private readonly TaskCompletionSource<byte[]> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Gives one write to the log. Completes when it is applied here, or certainly will not be.</summary>
    public static Task<byte[]> ToAsync(Proposer proposer, ReadOnlySpan<byte> write, bool isLong = false)
    {
        var reply = new OwnReply();
        proposer.AddLoneWrite(reply, write, isLong, cost: 0);
        return reply._reply.Task;
    }

    protected override void Take(ReadOnlySpan<byte> replies, int operations) => _reply.TrySetResult(replies.ToArray());
}
