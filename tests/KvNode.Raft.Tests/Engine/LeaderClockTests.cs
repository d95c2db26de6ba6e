using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>The time that a leader writes into its entries, with right, wrong and jumping clocks around it.</summary>
public sealed class LeaderClockTests
{
    private const long Second = 1000;
    private const long Day = 86_400 * Second;
    private const long Start = 1_700_000_000_000;
    private const long TickNs = 20_000_000;

    private readonly LeaderClock _clock = new();
    private long _now = 5_000_000_000;
    private ulong _round = 1;

    [Theory]
    // Alone, the node's own clock counts.
    [InlineData(0L, 0L)]
    // Of two that are known, the earlier.
    [InlineData(0L, 0L, Day)]
    [InlineData(-Day, 0L, -Day)]
    // One of three may say what it likes.
    [InlineData(0L, 0L, Day, 0L)]
    [InlineData(0L, Day, 0L, -Day)]
    [InlineData(3 * Second, 3 * Second, 9 * Second, 0L)]
    // Two of five as well.
    [InlineData(0L, Day, 0L, Day, 0L, 0L)]
    public void ATermBeginsAtTheMedianOfItsVotersClocks(long expected, params long[] offsets)
    {
        Hear(offsets);
        _clock.Begin(knownMs: 0, isRunning: false, ClockSteps.None, Voters(offsets.Length), _now);
        Assert.Equal(Start + expected, _clock.Read(_now));
    }

    /// <summary>A majority of five has answered, and two of the three are a day ahead.</summary>
    [Fact]
    public void AClockThatIsNotKnownYetCountsAsTheEarliest()
    {
        Hear(Day, Day, 0);
        _clock.Begin(knownMs: 0, isRunning: false, ClockSteps.None, Voters(5), _now);
        Assert.Equal(Start, _clock.Read(_now));
    }

    /// <summary>Two clocks were wrong, but never at the same time: the first one is right again, and silent.</summary>
    [Fact]
    public void WhatANodeSaidLongAgoDoesNotCount()
    {
        Hear(0, Day, 0);
        _now += (LeaderClock.HeardMsMax + 1) * 1_000_000;
        _clock.Hear(1, Start + Elapsed, _now);
        _clock.Hear(3, Start + Elapsed + Day, _now);
        _clock.Begin(knownMs: 0, isRunning: false, ClockSteps.None, Voters(3), _now);
        Assert.Equal(Start + Elapsed, _clock.Read(_now));
    }

    [Fact]
    public void TheTimeNeverGoesBackBehindTheState()
    {
        Hear(0, 0, 0);
        _clock.Begin(Start + 5000, isRunning: false, ClockSteps.None, Voters(3), _now);
        var last = _clock.Read(_now);
        Assert.Equal(Start + 5000, last);
        for (var i = 0; i < 10_000; i++)
        {
            Tick(0, 0, 0);
            Assert.True(_clock.Read(_now) >= last);
            last = _clock.Read(_now);
        }

        // Five seconds ahead, a tenth slower: after 50 s it is where the others are.
        Assert.InRange(last - Start - Elapsed, -1, 1);
    }

    [Fact]
    public void OneClockThatJumpsChangesNothing()
    {
        Hear(0, 0, 0);
        _clock.Begin(knownMs: 0, isRunning: false, ClockSteps.None, Voters(3), _now);
        for (var i = 0; i < 2000; i++)
        {
            Tick(i % 300 < 150 ? Day : -Day, 0, 0);
            Assert.Equal(0, _clock.OffsetMs);
            Assert.InRange(_clock.Read(_now) - Start - Elapsed, -1, 1);
        }
    }

    [Theory]
    [InlineData(-Day, 1)]
    [InlineData(Day, 1)]
    [InlineData(-Day, 3)]
    [InlineData(Day, 3)]
    // A boot in 1970.
    [InlineData(Second - Start, 3)]
    public void AStepOfAMajorityAndItsCorrectionChangeOnlyTheOffset(long stepMs, int voters)
    {
        BeginWithOffsets(voters);
        foreach (var wrongMs in (long[])[stepMs, 0])
        {
            long[] clocks = voters == 1 ? [wrongMs] : [0, wrongMs, wrongMs];
            var beforeMs = _clock.OffsetMs;
            Tick(clocks);
            Assert.Equal((true, beforeMs), (_clock.HoldsWrites, _clock.OffsetMs));

            Tick(clocks);
            Assert.False(_clock.HoldsWrites);
            Assert.InRange(_clock.Read(_now) - Start - Elapsed, -1, 1);
            Assert.Equal(-wrongMs, _clock.OffsetMs);
        }
    }

    [Theory]
    [InlineData(-Day)]
    [InlineData(Day)]
    public void OneWrongClockMovesNothingWhileAnotherMemberIsDown(long wrongMs)
    {
        BeginWithOffsets(3);
        for (var i = 0; i < 5000; i++)
        {
            Tick(voters: 3, [wrongMs, 0]);
            Assert.False(_clock.HoldsWrites);
        }

        Assert.InRange(_clock.Read(_now) - Start - Elapsed, -1, 1);
        Assert.Equal(0, _clock.OffsetMs);
    }

    [Fact]
    public void AMemberThatWentDownWithAWrongClockMakesNoMajority()
    {
        BeginWithOffsets(3);
        Tick(0, 0, -Day);
        for (var i = 0; i < 5000; i++)
        {
            Tick(voters: 3, [0, -Day]);
            Assert.Equal(i * TickNs < LeaderClock.HoldMsMax * 1_000_000, _clock.HoldsWrites);
        }

        Assert.Equal(0, _clock.OffsetMs);
    }

    [Fact]
    public void APauseOfTheLeaderIsNoStep()
    {
        BeginWithOffsets(3);
        for (var i = 0; i < 3; i++)
        {
            _now += 15 * Second * 1_000_000;
            _clock.SkipPause(_now);
            Tick(0, -15 * Second, -15 * Second);
        }

        Assert.Equal(0, _clock.OffsetMs);
    }

    /// <summary>The leader's own clock is wrong, and a member's old messages trickle in after a partition.</summary>
    [Fact]
    public void MessagesFromBeforeThePollConfirmNoStep()
    {
        BeginWithOffsets(3);
        var oldRound = _round;
        for (var i = 0; i < 1000; i++)
        {
            _clock.Hear(3, Start + Elapsed - (15 * Second), _now + TickNs, oldRound);
            Tick(voters: 3, [-Day, 0]);
        }

        Assert.Equal(0, _clock.OffsetMs);
    }

    [Fact]
    public void AStepIsFollowedAfterAPollThatGotNoAnswer()
    {
        BeginWithOffsets(3);
        Tick(0, -Day, -Day);
        _now += 6 * Second * 1_000_000;
        Tick(voters: 3, [0]);
        Tick(0, -Day, -Day);
        Assert.Equal(Day, _clock.OffsetMs);
    }

    [Fact]
    public void ATermThatBeginsAheadOfTheClocksHoldsItsFirstWrite()
    {
        Hear(0);
        _clock.Begin(Start + Day, isRunning: false, ClockSteps.None, Voters(1), _now);
        Assert.True(_clock is { HoldsWrites: true, WantsPoll: true });
    }

    /// <param name="gapMs">The clocks are so far ahead of the wall time of the last entry.</param>
    /// <param name="offsets">After each step of the log.</param>
    [Theory]
    // A power-off counts, also after steps.
    [InlineData(Day, false, Day, 0L)]
    [InlineData(Day / 4, false, Day / 4, Day, Day)]
    [InlineData(9 * Day, false, 9 * Day, -Day, -Day)]
    [InlineData(9 * Day, false, 9 * Day, 0L, -Day, 0L)]
    // The correction of a step back does not.
    [InlineData(Start - Day, false, 0L, Day, Start)]
    [InlineData(Start + Day, false, Day, 0L, Start)]
    [InlineData(Day, false, 0L, 9 * Day, 9 * Day, 10 * Day)]
    // A failover just after the clocks have stepped ahead.
    [InlineData(Day, true, 0L, 0L)]
    public void OnlyDowntimeMovesTheTimeWhenATermBegins(long gapMs, bool isRunning, long movedMs, long offsetMs, params long[] offsets)
    {
        var steps = offsets.Aggregate(ClockSteps.None, static (all, offset) => all.With(new ClockStep(Start, offset)));
        var knownMs = Start - gapMs + steps.OffsetMs;
        Hear(0, 0, 0);
        _clock.Begin(knownMs, isRunning, steps, Voters(3), _now);
        Assert.Equal((movedMs, offsetMs), (_clock.Read(_now) - knownMs, _clock.OffsetMs));
    }

    /// <summary>Ticks come at any fraction of a millisecond, and some turns read the clock late.</summary>
    [Fact]
    public void TheTimeOfASingleNodeIsNeverAheadOfItsClockAndSoonCloseToIt()
    {
        const long FractionNs = 300_000;
        var random = new Random(1);
        var behind = 0;
        BeginWithOffsets(voters: 1);
        for (var tick = 0; tick < 10_000; tick++)
        {
            _now += TickNs + random.Next(1_000_000);
            var lateNs = tick % 100 == 0 ? 3_000_000 : 0;
            _clock.Hear(1, WallMs(_now + lateNs), _now, _round, lateNs);
            _clock.Correct(Voters(1), _now);
            var readAt = _now + random.Next(1_000_000);
            Assert.InRange(_clock.Read(readAt) - WallMs(readAt), -1, 0);
            behind += _clock.Read(readAt) < WallMs(readAt) ? 1 : 0;
        }

        Assert.InRange(behind, 0, 100);

        static long WallMs(long nowNs) => Start + ((nowNs - 5_000_000_000 + FractionNs) / 1_000_000);
    }

    [Fact]
    public void AWallTimeHasTwoMomentsAfterAStepBackAndOneIfItWasSkipped()
    {
        var steps = ClockSteps.Decode(ClockSteps.None.With(new ClockStep(1000, 300)).With(new ClockStep(2000, -500)).Encode());
        Assert.Equal([[600], [800, 1100], [1800], [2000], [2500]], ((long[])[600, 800, 1500, 2000, 3000]).Select(steps.MomentsOf));
        Assert.Equal([0, 999, 700, 2500], ((long[])[0, 999, 1000, 2000]).Select(steps.WallOf));
        Assert.Same(steps, steps.With(steps));
    }

    private long Elapsed => (_now - 5_000_000_000) / 1_000_000;

    private void BeginWithOffsets(int voters)
    {
        Hear(new long[voters]);
        _clock.Begin(knownMs: 0, isRunning: false, ClockSteps.None, Voters(voters), _now);
    }

    private void Tick(params ReadOnlySpan<long> offsets) => Tick(offsets.Length, offsets);

    /// <param name="offsets">Of the first voters. The others are down.</param>
    private void Tick(int voters, ReadOnlySpan<long> offsets)
    {
        _now += TickNs;
        Hear(offsets);
        _clock.Correct(Voters(voters), _now);
        if (_clock.WantsPoll)
        {
            _clock.BeginPoll(++_round, _now);
        }
    }

    private void Hear(params ReadOnlySpan<long> offsets)
    {
        for (var i = 0; i < offsets.Length; i++)
        {
            _clock.Hear((ulong)i + 1, Start + Elapsed + offsets[i], _now, _round);
        }
    }

    private static Membership Voters(int count) => Membership.OfVoters([.. Enumerable.Range(1, count).Select(static id => ((ulong)id, $"n{id}"))]);
}
