using System.Globalization;
using KvNode.Server;
using KvNode.Server.Front;

namespace KvNode.Simulation.Front;

/// <summary>Seeded stories in a <see cref="TimedWorld"/>, with the default <c>--leader-wait</c>.</summary>
public sealed class TimedFrontTests
{
    private const int CrashElectionMs = 300;

    /// <summary>The link to a frozen leader ends within one beat after its silence.</summary>
    private const int FreezeElectionMs = (FrontLimits.SilentBeatsMin + 1) * FrontLimits.BeatMilliseconds;

    private static readonly ModelLibrary[] Libraries = [ModelLibrary.GoRedis, ModelLibrary.Redisson, ModelLibrary.RedisPy, ModelLibrary.IoRedis];

    private static ulong Seeds => Environment.GetEnvironmentVariable("KVNODE_FRONT_SEEDS") is { } given ? ulong.Parse(given, CultureInfo.InvariantCulture) : 500;

    [Fact]
    public void NoWriteRunsTwiceForAClientThatRepeatsAtItsDeadline() => Assert.Null(FirstFailure(FailShards));

    [Fact]
    public void AnElectionGivesNoError() => Assert.Null(FirstFailure(Elect));

    [Fact]
    public void AnImportOutlastsElectionsAndSlowCommands() => Assert.Null(FirstFailure(Import));

    [Theory]
    [InlineData(nameof(FrontBug.BoundBeginsWithEachReply), "at most once")]
    [InlineData(nameof(FrontBug.UnknownClientHasNoBound), "at most once")]
    [InlineData(nameof(FrontBug.ImportKeepsItsFirstBound), "no error")]
    public void APlantedBugIsFound(string bug, string check)
    {
        PlantedInFront.Bug = Enum.Parse<FrontBug>(bug);
        try
        {
            var failure = FirstFailure(check == "no error" ? Import : FailShards);
            Console.WriteLine($"{bug}: {failure}");
            Assert.Contains($": {check}: ", failure, StringComparison.Ordinal);
        }
        finally
        {
            PlantedInFront.Bug = FrontBug.None;
        }
    }

    [Fact]
    public void AWriteAfterAFailedReadDoesNotBeginLate()
    {
        var waits = new WaitRules(arrivedMs: 0);
        _ = waits.Judge(nowMs: 5000, shard: 1, new Outage(BeganMs: 500), boundMs: 2500, receivedMs: 0);
        Assert.True(waits.TryContinue(nowMs: 5000));
        waits.Advance(nowMs: 5000);
        waits.HasWrite = true;
        var stream = waits;
        Assert.False(waits.TryContinue(nowMs: 5001));
        Assert.True(stream.TryContinue(nowMs: 60_000));
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 313)]
    public void RepeatsEndAfterTheLeaderWaitButABlockedCommandCountsOnlyItsPauses(bool isBlocked, int lastFailure)
    {
        var (waits, failures) = (new WaitRules(arrivedMs: 0), 1);
        while (waits.Repeat(nowMs: failures * 3_600_000L, leaderWaitMs: 5000, isBlocked) is not null)
        {
            failures++;
        }

        Assert.Equal(lastFailure, failures);
    }

    /// <summary>Each shard may pause or freeze, and the front's own node may be frozen when the pipeline arrives.</summary>
    private static void FailShards(Dice dice)
    {
        var silences = Enumerable.Range(0, dice.Between(1, 5))
            .Select(_ => new Silence(DrawShard(dice), dice.Pick([0, 0, dice.Next(2000)]), dice.Pick([dice.Next(3000), dice.Next(3000), 20_000])));
        new TimedWorld(dice.Pick(Libraries), DrawPipeline(dice, dice.Between(1, 8)), [.. silences]) { ThawMs = dice.Pick([0, dice.Next(2000)]) }.Run();
    }

    private static void Elect(Dice dice)
    {
        var election = new Silence(DrawShard(dice), dice.Next(40), dice.Pick([CrashElectionMs, FreezeElectionMs]));
        RunWithoutError(new TimedWorld(dice.Pick(Libraries), DrawPipeline(dice, dice.Between(1, 20)), [election]));
    }

    /// <summary>It takes about five seconds. A leader freezes only after the first three, in which nothing tells the import from a library that repeats.</summary>
    private static void Import(Dice dice)
    {
        var silence = dice.Pick<Silence>(
        [
            new(DrawShard(dice), dice.Next(5000), CrashElectionMs),
            new(DrawShard(dice), dice.Between(3100, 5000), FreezeElectionMs),
            new(DrawShard(dice), dice.Next(5000), dice.Next(10_000), AnswersProbe: true),
        ]);
        RunWithoutError(new TimedWorld(ModelLibrary.Import, DrawPipeline(dice, commands: 1500), [silence]));
    }

    private static void RunWithoutError(TimedWorld world)
    {
        world.Run();
        Expect.That(world.Errors == 0, "no error", $"{world.Errors} errors");
    }

    private static ulong DrawShard(Dice dice) => (ulong)dice.Next(TimedWorld.Shards);

    private static Request[] DrawPipeline(Dice dice, int commands) =>
        [.. Enumerable.Range(0, commands).Select(_ => dice.Chance(0.5)).Select(isWrite => new Request { Slot = (int)DrawShard(dice), IsWrite = isWrite, IsLogged = isWrite })];

    private static string? FirstFailure(Action<Dice> story)
    {
        for (var seed = 1UL; seed <= Seeds; seed++)
        {
            try
            {
                story(new Dice(seed));
            }
            catch (ViolationException violation)
            {
                return $"seed {seed}: {violation.Check}: {violation.Message}";
            }
        }

        return null;
    }
}
