using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>The proposal that makes each member hash the same range of its state. Members apply entries at different moments, so only a place in
/// the log lets them compare the same state. It is a batch without commands, and so takes no revision.</summary>
/// <remarks>PERSISTED: an <see cref="EntryHeader"/> that <see cref="EntryHeader.IsScrub"/>, and the position at which the range begins.</remarks>
internal sealed class ScrubEntry(byte[] start) : Proposal
{
    private readonly TaskCompletionSource<bool> _applied = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>True: this node has applied it.</summary>
    public Task<bool> Applied => _applied.Task;

    public static ReadOnlySpan<byte> StartIn(ReadOnlySpan<byte> payload) => payload[EntryHeader.Bytes..];

    public override ReadOnlyMemory<byte> Seal()
    {
        byte[] payload = [.. new byte[EntryHeader.Bytes], .. start];
        new EntryHeader(Count: 0, IsLong: false) { IsScrub = true }.Write(payload);
        return payload;
    }

    public override void Complete(ProposalOutcome outcome) => _applied.SetResult(outcome.Status == ProposalStatus.Committed);
}
