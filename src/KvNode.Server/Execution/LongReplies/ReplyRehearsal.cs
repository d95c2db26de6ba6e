using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Measures the reply of a costly transaction before it enters the log. Once it is there, every member runs its DEL, whatever becomes of the
/// LRANGE before it at the client's node. An estimate would refuse transactions that fit, so the reads run once in advance, into a counter.</summary>
/// <remarks>The reads see the present state, without the transaction's own writes.</remarks>
internal sealed class ReplyRehearsal(Executor executor, int protocol, int memoryBytesMax) : IReplySpill
{
    /// <summary>The length of the replies.</summary>
    public long Bytes { get; private set; }

    /// <summary>The error for EXEC if a read would fail for its size; else null.</summary>
    public byte[]? Refusal { get; private set; }

    public int FromBytes => Limits.HeldReplyBytes;

    /// <param name="commands">As the log has them, without the transaction's header.</param>
    /// <param name="view">With the database of the first command selected.</param>
    /// <param name="userMs">The user's rule <c>work-budget=</c>; 0: it has none.</param>
    public void Run(ReadOnlySpan<byte> commands, KeyspaceView view, long userMs)
    {
        using var reply = new RespWriter(protocol) { Spill = this, BytesMax = memoryBytesMax };
        var ranges = new ArgRange[16];
        var budget = WorkBudget.In(view, executor.State.OwnMemory).LoweredTo(userMs);
        var (ofView, ofReads) = (view.Meter, new WorkMeter());
        ofReads.Start(budget.WorkMax, budget.BytesMax);
        while (Refusal is null && CommandReader.TryParse(commands, ref ranges, out var args, out var consumed))
        {
            commands = commands[consumed..];
            _ = executor.Table.TryFindRow(args, out var spec);
            if (spec is LocalCommand && DatabaseNumber.TryParse(args[1], out var database))
            {
                view.Database = database;
            }
            else if (spec is ReadCommand { RunsScript: false, HasKeys: true } read)
            {
                view.Meter = ofReads;
                Read(read, args, view, reply, budget);
                view.Meter = ofView;
            }
            else if (spec is WriteCommand)
            {
                Bytes += ReplyEstimate.OfTaken(spec, args, view);
            }
        }
    }

    public bool TryWrite(int offset, ReadOnlySpan<byte> bytes) => true;

    public bool TryMoveBack(int from, int to, int end) => true;

    private void Read(ReadCommand read, CommandArgs args, KeyspaceView view, RespWriter reply, WorkBudget budget)
    {
        reply.Reset();
        reply.AllowSpill(true);
        view.Meter.EndCommand();
        try
        {
            executor.Rehearse(read, args, view, reply);
            Bytes += reply.Length;
        }
        catch (OverBudgetException e)
        {
            Refusal = budget.Refusal(read, e, BudgetStep.Transaction, client: null);
        }
        catch (ReplyTooLargeException)
        {
            Refusal = Encoding.ASCII.GetBytes(
                $"EXECABORT Transaction discarded because of: the reply of '{read.DisplayName}' needs more than {memoryBytesMax} bytes of memory, so nothing was "
                + "changed; read it outside the transaction, or in smaller steps");
        }
        catch (IOException e) when (view.Survives(e))
        {
            // The transaction meets the damage itself.
        }
    }
}
