using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using Xunit;

namespace KvNode.Raft.Tests;

public sealed class TermNameTests
{
    [Theory]
    [InlineData(2, true)]
    [InlineData(1, false)]
    public void ALeaderOfOthersNamesItsTerm(int members, bool isNamed)
    {
        NodeChange[] changes = [new(MembershipChangeKind.AddVoter, 1, "a"), new(MembershipChangeKind.AddLearner, 2, "b")];
        var membership = changes.Take(members)
            .Aggregate(Membership.Empty, static (before, change) => before.TryApply(new ConfigurationChange(ChangeTransition.Auto, [change]), out _)!);
        var last = new EntryId(3, 9);
        var core = new RaftCore(
            new CoreOptions { NodeId = 1, Seed = 77 },
            new InitialState { HardState = new HardState(3, 0), Commit = 9, Applied = last, BeforeFirst = last, Membership = membership });
        core.SetClock(0);
        core.Campaign();
        core.OnPersisted(core.TakeReady().Persist.Sequence);

        Assert.True(core.IsLeader);
        Assert.Equal(isNamed ? new TermName(new EntryId(4, 10), PreviousTerm: 3, Value: 77) : null, TermName.In(core.Log.At(10)));
    }

    [Fact]
    public void TheStoredFormsAreFrozen()
    {
        Assert.Equal("07000000000000000300000000000000", Convert.ToHexString(TermName.Payload(value: 7, previousTerm: 3)));

        var state = new EngineState();
        var unnamed = state.Encode().ToArray();
        state.AddName(new TermName(new EntryId(4, 10), PreviousTerm: 3, Value: 7));
        var named = state.Encode().ToArray();
        Assert.Equal((2, 4), (unnamed[0], named[0]));
        Assert.Equal("0100000004000000000000000A0000000000000003000000000000000700000000000000", Convert.ToHexString(named[unnamed.Length..]));
    }

    [Fact]
    public void TheStateKeepsTheNewestNamesBesideTheStepsOfItsClock()
    {
        var state = new EngineState();
        state.MoveClock(new EntryStamp(Level: 6, TimeMs: 5) { OffsetMs = 1000 });
        for (var term = 1UL; term <= 129; term++)
        {
            state.AddName(new TermName(new EntryId(term, 2 * term), term - 1, Value: term));
        }

        var bytes = state.Encode().ToArray();
        var decoded = EngineState.Decode(bytes);
        Assert.Equal(Enumerable.Range(2, 128), decoded.Names.Select(static name => (int)name.First.Term));
        Assert.Equal(bytes, decoded.Encode().ToArray());
        _ = Assert.Throws<FormatException>(() => EngineState.Decode(bytes.AsSpan(..^1)));
    }
}
