using System.Buffers;

namespace KvNode.Server.Execution;

/// <summary>Receives the replies to commands of the node itself. There is no client that could be cut off.</summary>
internal abstract class OwnReplies : ReplyReceiver
{
    private readonly ArrayBufferWriter<byte> _kept = new();

    /// <summary>Gives writes to the log, each with its database. They keep their order.</summary>
    public void Propose(Proposer proposer, List<(int Database, byte[] Raw)> writes)
    {
        var lane = proposer.Lane();
        lane.BeginTurn();
        try
        {
            foreach (var (database, raw) in writes)
            {
                Database = database;
                lane.AddWrite(this, raw);
            }
        }
        finally
        {
            lane.EndTurn();
        }
    }

    public override int Protocol => 2;

    public override bool HasKept => false;

    public override void CutOff(string reason)
    {
    }

    public override bool Hold(int bytes) => true;

    public override void Release(ReadOnlySpan<byte> replies) => _kept.Write(replies);

    public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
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

/// <summary>The reply to one command of the node itself, or to the last of several.</summary>
internal sealed class OwnReply(int count = 1, Action<ReadOnlySpan<byte>>? takePart = null) : OwnReplies
{
    private readonly TaskCompletionSource<byte[]> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _open = count;

    /// <inheritdoc cref="Commands.Table.Features.IFeatureHost.ProposeAsync(ReadOnlySpan{byte}, bool, Action{ReadOnlySpan{byte}})"/>
    public static Task<byte[]> ToAsync(Proposer proposer, ReadOnlySpan<byte> write, bool isLong = false, Action<ReadOnlySpan<byte>>? takePart = null)
    {
        var reply = new OwnReply(count: 1, takePart);
        proposer.AddLoneWrite(reply, write, WriteCost.Of(0, isLong));
        return reply._reply.Task;
    }

    /// <inheritdoc cref="Commands.Table.Features.IFeatureHost.ProposeUrgentAsync"/>
    public static Task<byte[]> ToUrgentAsync(Proposer proposer, ReadOnlySpan<byte> write)
    {
        var reply = new OwnReply();
        proposer.AddUrgentWrite(reply, write, WriteCost.Of(0, isLong: true));
        return reply._reply.Task;
    }

    /// <inheritdoc cref="Commands.Table.Features.IFeatureHost.ProposeAsync(List{ValueTuple{int, byte[]}})"/>
    public static Task<byte[]> ToAsync(Proposer proposer, List<(int Database, byte[] Raw)> writes)
    {
        var reply = new OwnReply(writes.Count);
        reply.Propose(proposer, writes);
        return reply._reply.Task;
    }

    /// <summary>Logs a fence: see <see cref="LinkFences"/>.</summary>
    public static Task<byte[]> ToFenceAsync(Proposer proposer, ulong link)
    {
        var reply = new OwnReply { Origin = WriteOrigin.FenceOf(link) };
        proposer.AddLoneWrite(reply, OwnTransaction.Encode([]), cost: default);
        return reply._reply.Task;
    }

    public override void Release(ReadOnlySpan<byte> replies)
    {
        if (takePart is null)
        {
            base.Release(replies);
        }
        else
        {
            takePart(replies);
        }
    }

    protected override void Take(ReadOnlySpan<byte> replies, int operations)
    {
        if (Interlocked.Add(ref _open, -operations) <= 0)
        {
            _ = _reply.TrySetResult(replies.ToArray());
        }
    }
}
