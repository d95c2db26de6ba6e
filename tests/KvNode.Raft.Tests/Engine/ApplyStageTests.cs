using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using Xunit;

namespace KvNode.Raft.Tests;

public sealed class ApplyStageTests
{
    [Theory]
    [InlineData(true, new[] { 0, 4, 8 })]
    [InlineData(false, new int[0])]
    public void AColdMachineWarmsSeveralEntriesBeforeItAppliesTheFirst(bool isCold, int[] appliedAtWarming)
    {
        var machine = new FakeMachine { IsCold = isCold };
        var stage = new ApplyStage(machine, new PendingProposals(), EngineState.Decode(default), 0, new NodeStart(1, 1), static _ => { });
        stage.HandOver([.. Enumerable.Range(1, 10).Select(static i => Entry((ulong)i, new byte[20_000]))]);
        Assert.True(stage.RunOnce());
        Assert.Equal(10, machine.Count);
        Assert.Equal(appliedAtWarming, machine.Warmings.Select(static warming => warming.Applied));
        Assert.Equal(isCold ? 10 : 0, machine.Warmings.Sum(static warming => warming.Payloads));
    }

    [Theory]
    [InlineData(true, new ulong[] { 1, 2, 3 })]
    [InlineData(false, new ulong[] { 3 })]
    public void AppliedEntriesAreReportedBeforeTheMachineWaits(bool mayWait, ulong[] expected)
    {
        var reported = new List<ulong>();
        var stage = new ApplyStage(new FakeMachine { ApplyMayWait = mayWait }, new PendingProposals(), EngineState.Decode(default), 0, new NodeStart(1, 1), reported.Add);
        stage.HandOver([Entry(1, [1]), Entry(2, [2]), Entry(3, [3])]);
        Assert.True(stage.RunOnce());
        Assert.Equal(expected, reported);
    }

    /// <summary>The entry is of term 1, and of a start that had the same incarnation before the directory was restored.</summary>
    /// <param name="firstGivenTerm">A follower that catches up has given no write yet. A new leader has, in a later term.</param>
    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(2UL)]
    public void APartOfALostStartDoesNotAnswerTheWriteWithItsSequence(ulong firstGivenTerm)
    {
        var pending = new PendingProposals { FirstGivenTerm = firstGivenTerm };
        pending.Add(new PendingWrite { Proposal = new TestBatch([2]), Payload = new byte[] { 2 }, Sequence = 1, Since = 0 });
        var stage = new ApplyStage(new FakeMachine(), pending, EngineState.Decode(default), 0, new NodeStart(NodeId: 2, Incarnation: 1), static _ => { });
        stage.HandOver([Entry(1, [1])]);
        Assert.True(stage.RunOnce());
        Assert.Equal((1, 1UL), (pending.Writes, stage.LostIncarnation));
    }

    private static LogEntry Entry(ulong index, byte[] payload)
    {
        var part = new EntryPart(Origin: 2, Incarnation: 1, Sequence: index, payload);
        var bytes = new byte[EntryStamp.Bytes + part.EncodedBytes];
        new EntryStamp(Level: 1, TimeMs: 1).Encode(bytes);
        _ = part.Encode(bytes.AsSpan(EntryStamp.Bytes));
        return new LogEntry(new EntryId(1, index), EntryKind.Normal, bytes);
    }
}
