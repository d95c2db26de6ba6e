using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Shards;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using Xunit;

namespace KvNode.Server.Tests.Shards;

/// <summary>The cases of a move that the simulation does not have: wrong arguments, lost shards, clocks and limits.</summary>
public sealed class MoveStepTests
{
    private const ulong Other = 2;
    private const string Id = "0123456789abcdef000000000000000000000000";

    private static readonly SlotSet Some = SlotSet.Of(10, 20);

    [Theory]
    [InlineData("SLOTSRANGE 1 2 2 3 NODE #", "Slot ranges in migrations overlap at slot 2")]
    [InlineData("SLOTSRANGE 1 9 NODE # SLOTSRANGE 5 6 NODE #", "Slot ranges in migrations overlap at slot 5")]
    [InlineData("SLOTSRANGE 2 1 NODE #", "Start slot number 2 is greater than end slot number 1.")]
    [InlineData("SLOTSRANGE 0 16384 NODE #", "Invalid or out of range slot")]
    [InlineData("SLOTSRANGE -1 5 NODE #", "Invalid or out of range slot")]
    [InlineData("SLOTSRANGE 1 NODE #", "Invalid or out of range slot")]
    [InlineData("SLOTSRANGE 1 2 NODE abc", "Invalid node name: abc")]
    [InlineData("SLOTSRANGE NODE #", "syntax error")]
    [InlineData("SLOTSRANGE 1 2 3", "syntax error")]
    [InlineData("SLOTSRANGE 1 2 3 4", "syntax error")]
    [InlineData("SLOTSRANGE 1 2 NODE", "syntax error")]
    [InlineData("SLOTSRANGE 1 2 NODE # SLOTSRANGE", "syntax error")]
    [InlineData("SLOTS 1 2 NODE #", "syntax error")]
    public void WrongArgumentsAreNamed(string arguments, string error)
    {
        var words = $"CLUSTER MIGRATESLOTS {arguments}".Replace("#", Id, StringComparison.Ordinal).Split(' ');
        Assert.Equal(error, Assert.Throws<IOException>(() => MigrationCommands.OrdersOf(Array.ConvertAll(words, Encoding.ASCII.GetBytes))).Message);
    }

    [Theory]
    [InlineData(21_000, 2, "same", null)]
    [InlineData(21_001, 2, "same", "1001 ms ahead of")]
    [InlineData(9_000, 3, "same", null)]
    [InlineData(8_999, 2, "same", "1001 ms behind")]
    [InlineData(15_000, 1, "same", "cluster level 1")]
    [InlineData(15_000, 2, "other", "other users or functions")]
    public void OnlyACertainDifferenceOfClocksRefusesATargetThatAnswersSlowly(long clockMs, int level, string digest, string? problem)
    {
        var mismatch = new ShardTraits(20_000, Level: 2, "same").MismatchWith(new ShardTraits(clockMs, level, digest), askedMs: 10_000);
        Assert.True(problem is null ? mismatch is null : mismatch?.Contains(problem, StringComparison.Ordinal), mismatch);
    }

    [Theory]
    [InlineData(true, "on >a >b ~x ~y &c &d +get +set", "+set &d ~y >b +get &c ~x >a on")]
    [InlineData(true, "+@read -get +del", "reset +del +@read -get")]
    [InlineData(true, "(~x +get) (+set ~y %R~z) +select|1 +select|2", "+select|2 +select|1 (%R~z ~y +set) (+get ~x)")]
    [InlineData(false, "+@read -get", "-get +@read")]
    [InlineData(false, "(~x +get) (~y +set)", "(~y +get) (~x +set)")]
    [InlineData(false, "%R~x", "%W~x")]
    [InlineData(false, "on >a", "on >b")]
    [InlineData(false, "on", "on nopass")]
    [InlineData(false, "on", "off")]
    public void TheOrderOfAUsersRulesCountsOnlyWhereItChangesTheRights(bool isSame, string rules, string others)
    {
        Assert.Equal(isSame, CanonicalOf(rules) == CanonicalOf(others));

        static string CanonicalOf(string text)
        {
            Assert.Null(UserRights.JoinSelectors(text.Split(' '), level: 3, out var joined));
            return UserRights.From(joined).Canonical;
        }
    }

    [Fact]
    public void SlotsThatWereSealedForAForgottenTargetKeepTheirKeysUntilAnImportNeedsThePlace()
    {
        var (steps, attempt) = Sealed();
        Assert.Equal(0, steps.Apply(new SourceStep.End(1, attempt, Decision.Unknown, Fails: true, "")));
        Assert.Equal(0, steps.Apply(new SourceStep.Begin(1, attempt)));
        Assert.Equal(attempt, steps.Apply(new SourceStep.End(1, attempt, Decision.Lost, Fails: true, "")));
        Assert.Equal((SlotState.Foreign, 0UL, JobPhase.Failed), (steps.Table[10], steps.Table.OwnerOf(10), steps.State.Jobs[0].Phase));
        Assert.True(steps.State.Leftovers.Slots.IsEmpty);

        var open = new TargetStep.Open(Source: 3, Attempt: 5, Job: 1, SlotSet.Of(10, 11));
        Assert.Equal(ImportStatus.Busy, steps.Apply(open).Status);
        Assert.Equal(("10-11", "12-20"), (steps.State.Leftovers.Slots.ToString(), steps.State.Leftovers.Kept.ToString()));
        steps.EndTrim(steps.State.Leftovers.Version - 1);
        Assert.Equal(ImportStatus.Busy, steps.Apply(open).Status);
        steps.EndTrim(steps.State.Leftovers.Version);
        Assert.Equal(ImportStatus.Open, steps.Apply(open).Status);
    }

    [Fact]
    public void ARecoveredSourceClosesItsOpenAttemptAndLeavesADecisionAsItIs()
    {
        var target = new MoveSteps(MoveState.Empty, SlotTable.NoneServed, revision: 1, clockMs: 1);
        var dropAny = new TargetStep.Drop(Other, TargetStep.Drop.AnyAttempt, "recovered");
        _ = target.Apply(new TargetStep.Open(Other, Attempt: 5, Job: 1, Some));
        _ = target.Apply(dropAny);
        Assert.Equal(ImportStatus.Dropped, target.Apply(new TargetStep.Take(Other, Attempt: 5, Offset: 0, default)).Status);

        _ = target.Apply(new TargetStep.Open(Other, Attempt: 6, Job: 1, Some));
        _ = target.Apply(new TargetStep.Take(Other, Attempt: 6, Offset: 0, new Counters(Revision: 70, ClockMs: 80, Epoch: 9)));
        _ = target.Apply(dropAny);
        Assert.Equal(ImportStatus.Taken, target.Apply(new TargetStep.Drop(Other, Attempt: 6, "")).Status);
        Assert.Equal((70, 80, 10UL, Some), (target.Revision, target.ClockMs, target.Table.Epoch, target.Table.Served));

        // An earlier attempt may have been taken too, so this is no decision.
        Assert.Equal(ImportStatus.Error, target.Apply(new TargetStep.Drop(Other, Attempt: 5, "")).Status);
    }

    [Fact]
    public void ARestoredTargetNeverSaysThatItHasNotTakenAnAttempt()
    {
        var target = new MoveSteps(MoveState.Empty, SlotTable.NoneServed, revision: 1, clockMs: 1);
        _ = target.Apply(new TargetStep.Open(Other, Attempt: 5, Job: 1, Some));
        target.Recover();
        Assert.Equal(ImportStatus.Void, target.Apply(new TargetStep.Take(Other, Attempt: 5, Offset: 0, default)).Status);
        Assert.Equal(ImportStatus.Void, target.Apply(new TargetStep.Drop(Other, Attempt: 6, "")).Status);
        Assert.Equal(ImportStatus.Void, target.Apply(new TargetStep.Open(Other, Attempt: 7, Job: 1, Some, WasAnswered: true)).Status);
    }

    [Fact]
    public void ARecoveredShardEndsItsMovesAndBeginsNoneWhileItIsSuspended()
    {
        var before = Sealed().Steps;
        var steps = new MoveSteps(before.State, before.Table.WithSuspended(isSuspended: true), revision: 1000, clockMs: 1);
        steps.Recover();
        Assert.Equal((JobPhase.Failed, SlotState.Served, false), (steps.State.Jobs[0].Phase, steps.Table[10], steps.Table.Serves(10)));
        Assert.Contains("recovered", steps.AddJobs([(Other, Id, Some)]), StringComparison.Ordinal);
        Assert.Equal(ImportStatus.Busy, steps.Apply(new TargetStep.Open(Other, Attempt: 5, Job: 1, Some)).Status);
    }

    [Fact]
    public void TheOldestJobsThatAreOverMakeRoom()
    {
        var steps = new MoveSteps(MoveState.Empty, SlotTable.AllServed, revision: 1, clockMs: 1);
        Assert.Null(steps.AddJobs([.. Enumerable.Range(0, ShardLimits.MoveJobsMax).Select(static slot => (Other, Id, SlotSet.Of(slot, slot)))]));
        Assert.Equal("At most 256 migrations can wait", steps.AddJobs([(Other, Id, SlotSet.Of(999, 999))]));
        Assert.True(steps.Cancel());
        Assert.Null(steps.AddJobs([(Other, Id, Some)]));
        Assert.Equal((2, ShardLimits.MoveJobsMax + 1), (steps.State.Jobs[0].Id, steps.State.Current!.Id));
    }

    [Fact]
    public void TheRateHoldsOnAverageAndABacklogThatOnlyGrowsEndsTheJob()
    {
        const int PieceBytes = 100_000;
        var (pace, sent) = (new MovePace(startMs: 0), 0);
        for (var nowMs = 0; nowMs <= 100_000; nowMs += 20)
        {
            for (pace.Refill(nowMs, rate: 250_000); pace.HasCredit; sent++)
            {
                pace.Spend(PieceBytes);
            }
        }

        Assert.InRange(sent, 250, 251);
        Assert.Equal((false, false, true), (pace.IsCaughtUp(0, 200_000), pace.IsCaughtUp(1_999, 200_000), pace.IsCaughtUp(2_000, 200_000)));
        Assert.False(pace.IsCaughtUp(60_000, ShardLimits.HandOverBytesMax));
        Assert.Equal((false, true), (pace.IsHopeless(60_000, ShardLimits.HandOverBytesMax), pace.IsHopeless(60_001, ShardLimits.HandOverBytesMax)));
    }

    private static (MoveSteps Steps, long Attempt) Sealed()
    {
        var steps = new MoveSteps(MoveState.Empty, SlotTable.AllServed, revision: 7, clockMs: 1);
        Assert.Null(steps.AddJobs([(Other, Id, Some)]));
        var attempt = steps.Apply(new SourceStep.Begin(Job: 1, Attempt: 0));
        return (steps, steps.Apply(new SourceStep.Seal(Job: 1, attempt)));
    }
}
