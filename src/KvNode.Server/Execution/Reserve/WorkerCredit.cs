using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Keeps the credit by which a worker may write on the disk reserve. A worker holds the only copy of a job that it has popped, so a refusal
/// of its retry would lose the job. Each job therefore earns a credit twice: for its connection, and in the <see cref="TakenJobs"/> for any other one.
/// A batch tells the leader the credit of its writes.</summary>
/// <remarks>Connections earn at all times, because the reserve may begin between a pop and its retry.</remarks>
internal sealed class WorkerCredit(CommandTable table) : IJobWatcher
{
    [ThreadStatic]
    private static ArgRange[]? t_ranges;

    private readonly CommandsAhead _parser = new(table);
    private volatile bool _isDiskShort;
    private long _earnedBeforeStep;

    /// <summary>This node's disk or the leader's is short of space. At other times no write is searched for IDs, and only the replies of blocking pops are.</summary>
    public bool IsDiskShort
    {
        get => _isDiskShort;
        set => _isDiskShort = value;
    }

    /// <summary>The same for a namespace that is over its limit, whose workers have the same credit.</summary>
    public bool HasFullNamespace { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public TakenJobs Jobs { get; } = new();

    /// <summary>The credit for the jobs that were taken since the last <see cref="Settle"/>. Apply thread.</summary>
    public long EarnedBytes { get; set; }

    public void BeginStep() => _earnedBeforeStep = EarnedBytes;

    /// <summary>The present script or transaction is undone, so its jobs are back in their queues.</summary>
    public void UndoStep() => EarnedBytes = _earnedBeforeStep;

    public void NoteTaken(WriteCommand command, CommandArgs args, ReadOnlySpan<byte> reply)
    {
        EarnedBytes += TakenJobs.CreditFor((long)args.Raw.Length + reply.Length);

        // Libraries wait for their jobs, and a job may run for longer than the disk takes to fill. A job that stays stored needs no such care.
        if (_isDiskShort || HasFullNamespace || command.Wait is { LosesNothing: null })
        {
            Jobs.Add(args, reply);
        }
    }

    /// <summary>After consecutive writes of one client. Apply thread.</summary>
    /// <param name="spentBytes">The length of these writes, if they have changed anything.</param>
    public void Settle(ClientInfo? client, int spentBytes)
    {
        if (client is not null)
        {
            var kept = Math.Max(0, client.ReserveCreditBytes - spentBytes);
            var most = Math.Max(kept, Limits.JobCreditsOfClientMax * EarnedBytes);
            client.ReserveCreditBytes = Math.Min(kept + EarnedBytes, most);
        }

        EarnedBytes = 0;
    }

    /// <summary>Charges a batch's writes to the jobs that they name. The leader cannot do this alone, because a follower may apply a pop first.</summary>
    /// <param name="creditBytes">The credit of the batch's connections.</param>
    /// <returns>A credit that covers these writes too.</returns>
    public long Claim(ReadOnlySpan<byte> commands, long creditBytes)
    {
        while (_isDiskShort && !commands.IsEmpty)
        {
            var step = TakeStep(ref commands);
            if (!step.OnlyFrees && step.Raw.Length > creditBytes && Jobs.TryCharge(step.Raw))
            {
                creditBytes = step.Raw.Length;
            }
        }

        return creditBytes;
    }

    /// <inheritdoc cref="ReserveStep.Take"/>
    public ReserveStep TakeStep(scoped ref ReadOnlySpan<byte> commands)
    {
        t_ranges ??= new ArgRange[16];
        return ReserveStep.Take(_parser, ref commands, ref t_ranges);
    }
}
