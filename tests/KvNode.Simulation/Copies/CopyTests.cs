using KvNode.Raft;

namespace KvNode.Simulation.Copies;

public sealed class CopyTests
{
    internal static Bug[] Bugs { get; } =
        [Bug.NewerStartWins, Bug.AdmitsOldCopies, Bug.CopyCountsItself, Bug.CopyVotesFreely, Bug.CopiesVouchForCopies, Bug.TrustsCopies, Bug.TrustsAdvertisedAddress];

    [Fact]
    public void CopiesAndMovesLeaveOneHistoryAndEachMemberOnce()
    {
        var (seeds, refused, admitted, moved) = (0, 0, 0, 0);
        foreach (var world in SeededWorlds.RunAll(CopyWorld.Run, seeds: 1000))
        {
            (seeds, refused, admitted, moved) = (seeds + 1, refused + world.Refused, admitted + world.Admitted, moved + world.Moved);
        }

        // The seeds test only the cases that occur in them.
        var counts = $"{seeds} seeds: {refused} copies were refused, {admitted} were admitted, and {moved} members moved";
        Console.WriteLine(counts);
        Assert.True(refused > seeds && admitted > seeds / 20 && moved > seeds / 4, counts);
    }

    [Fact]
    public void EachPlantedBugIsFound() => SeededWorlds.FindEach(Bugs, CopyWorld.Run);
}
