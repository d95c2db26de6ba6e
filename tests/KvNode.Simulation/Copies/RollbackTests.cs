using KvNode.Raft;

namespace KvNode.Simulation.Copies;

public sealed class RollbackTests
{
    internal static Bug[] Bugs { get; } = [Bug.TrustsOwnDirectory, Bug.DamageCostsNoPromise, Bug.LostMembersGiveFloors, Bug.IgnoresTermNames, Bug.VotesForForks];

    [Fact]
    public void RestoredAndDamagedMembersLeaveOneHistory()
    {
        var worlds = SeededWorlds.RunAll(RollbackWorld.Run, seeds: 500).Select(static world => (world.Restored, world.Damaged, world.Ended, world.NeedsRecovery)).ToList();
        var (restored, damaged, ended) = (worlds.Sum(static world => world.Restored), worlds.Sum(static world => world.Damaged), worlds.Sum(static world => world.Ended));

        // The seeds test only the cases that occur in them.
        var counts = $"{worlds.Count} seeds: {restored} members were restored, {damaged} logs were damaged, and {ended} members of another history ended";
        Console.WriteLine(counts);
        Assert.True(restored > worlds.Count && damaged > worlds.Count / 2 && ended > worlds.Count / 100, counts);

        // Floors that are too high would make this common.
        var recoveries = worlds.Count(static world => world.NeedsRecovery);
        Assert.True(recoveries <= worlds.Count / 1000, $"{recoveries} of {worlds.Count} seeds need kvnode recover");
    }

    [Fact]
    public void EachPlantedBugIsFound() => SeededWorlds.FindEach(Bugs, RollbackWorld.Run);
}
