using KvNode.Raft.Tests.Transport;
using KvNode.Server.Health;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class MemberTurnTests
{
    private readonly ManualTime _time = new();

    /// <summary>Each question and each decision is a step of its own, and the steps of all members mix at random.</summary>
    [Fact]
    public void MembersThatDecideAtOnceCompactOneAfterTheOther()
    {
        for (var seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            var members = Enumerable.Range(1, 2 + (seed % 4)).Select(id => new Member((ulong)id, new MemberTurn(_time))).ToList();
            for (var steps = 0; !members.TrueForAll(static member => member.IsDone); steps++)
            {
                members[random.Next(members.Count)].Step(members, random);
                Assert.True(members.Count(static member => member.IsCompacting) <= 1, $"seed {seed}");
                Assert.True(steps < 10_000, $"seed {seed}: no end");
            }
        }
    }

    [Fact]
    public void MembersInLockstepTakeTurnsByTheirIds()
    {
        var (low, high) = (new MemberTurn(_time), new MemberTurn(_time));
        var rounds = new List<(bool, bool)>();
        for (var round = 0; round < 3; round++)
        {
            var (ofLow, ofHigh) = (AnswerOf(low), AnswerOf(high));
            rounds.Add((low.TryTake(1, [(2, ofHigh)]), high.TryTake(2, [(1, ofLow)])));
        }

        Assert.Equal([(false, false), (false, false), (true, false)], rounds);
    }

    [Fact]
    public void ASingleNodeAndOneAmongEarlierReleasesWaitForNobody()
    {
        Assert.True(new MemberTurn(_time).TryTake(1, []));
        var turn = new MemberTurn(_time);
        Assert.False(turn.TryTake(2, [(1, MemberCompaction.Decode([]).State)]));
        Assert.True(turn.TryTake(2, [(1, MemberCompaction.Decode([]).State)]));
    }

    [Fact]
    public void ASilentMemberCountsAsDownAfterTenSecondsWithoutAnAnswer()
    {
        var turn = new MemberTurn(_time);
        Assert.False(turn.TryTake(2, [(1, null)]));
        _time.Advance(TimeSpan.FromSeconds(9));
        Assert.False(turn.TryTake(2, [(1, TurnState.Working)]));
        for (var second = 0; second <= 10; second++)
        {
            Assert.Equal(second == 10, turn.TryTake(2, [(1, null)]));
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    }

    [Theory]
    [InlineData(29, true)]
    [InlineData(30, false)]
    public void AClaimEndsUnlessItIsRenewed(int seconds, bool holds)
    {
        var turn = new MemberTurn(_time);
        Assert.False(turn.TryTake(1, [(2, TurnState.Idle)]));
        _time.Advance(TimeSpan.FromSeconds(seconds));
        Assert.Equal(holds, turn.IsClaiming);
        Assert.Equal(holds, turn.TryTake(1, [(2, TurnState.Idle)]));
    }

    [Fact]
    public void TheAnswerKeepsItsBytes() => Assert.Equal([2, 7, 1, 0, 0, 0, 0, 0, 0], new MemberCompaction(TurnState.Working, 263).Encode());

    private static TurnState AnswerOf(MemberTurn turn) => turn.IsClaiming ? TurnState.Claiming : TurnState.Idle;

    private sealed class Member(ulong id, MemberTurn turn)
    {
        private readonly List<(ulong Member, TurnState? Answer)> _answers = [];

        public bool IsCompacting { get; private set; }

        public bool IsDone { get; private set; }

        private ulong Id => id;

        private MemberCompaction Answer => new(IsCompacting ? TurnState.Working : AnswerOf(turn), 0);

        public void Step(List<Member> all, Random random)
        {
            if (IsCompacting || IsDone)
            {
                IsDone |= random.Next(8) == 0;
                IsCompacting = !IsDone;
            }
            else if (all.Where(other => other != this).ElementAtOrDefault(_answers.Count) is { } next)
            {
                _answers.Add((next.Id, MemberCompaction.Decode(next.Answer.Encode()).State));
            }
            else
            {
                IsCompacting = turn.TryTake(id, _answers);
                _answers.Clear();
            }

            if (IsCompacting)
            {
                turn.Withdraw();
            }
        }
    }
}
