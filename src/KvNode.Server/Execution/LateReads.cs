using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>
/// Frees reads that are caught behind the writes of other clients while nothing is committed. A read rides in the batch that is open when it
/// arrives, and batches are answered in order. So one SET that reaches no quorum would hold up the GETs in its batch and in all later ones.
/// If a connection waits for nothing but reads, these move to a batch of their own, which is <see cref="Proposal.IsIndependent"/>.
/// </summary>
/// <remarks>Only the applier may call it, because it owns the sealed batches.</remarks>
internal static class LateReads
{
    /// <param name="pending">All proposals of this node that are sealed and have no answer, in their order.</param>
    public static void Free(ReadOnlySpan<Proposal> pending)
    {
        var readsOfSink = new Dictionary<ReplyReceiver, List<BatchRun>>(ReferenceEqualityComparer.Instance);
        foreach (var proposal in pending)
        {
            if (proposal is CommandBatch { IsIndependent: false } batch)
            {
                Gather(batch, readsOfSink);
            }
        }

        foreach (var (sink, runs) in readsOfSink)
        {
            runs[0].Batch.Lane.MoveReads(sink, runs);
        }
    }

    private static void Gather(CommandBatch batch, Dictionary<ReplyReceiver, List<BatchRun>> readsOfSink)
    {
        for (var index = 0; index < batch.Runs.Length; index++)
        {
            var run = batch.Runs[index];
            if (run is not { Writes: 0, NeedsClock: false, Sink: not NoSink })
            {
                continue;
            }

            if (!readsOfSink.TryGetValue(run.Sink, out var runs))
            {
                readsOfSink[run.Sink] = runs = [];
            }

            runs.Add(new BatchRun(batch, index));
        }
    }
}

/// <param name="Index">In <see cref="CommandBatch.Runs"/>.</param>
internal readonly record struct BatchRun(CommandBatch Batch, int Index);

/// <summary>Takes a connection's place in a run whose reads have moved to another batch.</summary>
internal sealed class NoSink : ReplyReceiver
{
    public static NoSink Instance { get; } = new();

    public override int Protocol => 2;

    public override int Database => 0;

    public override bool HasKept => false;

    public override void CutOff(string reason)
    {
    }

    public override bool Hold(int bytes) => false;

    public override void Release(ReadOnlySpan<byte> replies)
    {
    }

    public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
    {
    }
}
