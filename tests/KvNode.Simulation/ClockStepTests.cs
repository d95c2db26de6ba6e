using KvNode.Raft.Core;

namespace KvNode.Simulation;

/// <summary>Clocks step, one after the other, while clients work and leaders die.</summary>
public sealed class ClockStepTests
{
    private const long Second = 1000 * Swarm.Millisecond;
    private const long MonthMs = 30L * 86_400_000;
    private const long ErrorMsMax = 1500;

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    public void WallTimeFollowsOnlyAMajorityAndTheClustersTimeNobody(int nodes)
    {
        var drill = new Drill("clocks step", nodes, WaitMaxMs: 0, ElectionsMax: 0, static (_, _) => []);
        var outcomes = Enumerable.Range(1, 3).Select(seed => Simulation.Run((ulong)seed, drill, StepClocks));
        Assert.Empty(outcomes.Where(static outcome => !outcome.IsOk).Select(static outcome => $"seed {outcome.Seed}: {outcome.Check}: {outcome.Message}"));
    }

    private static void StepClocks(Simulation world)
    {
        var (dice, majorityMs) = (world.Dice, 0L);
        world.RunFor(5 * Second);
        for (var round = 0; round < 3; round++)
        {
            // A minority has any time. The majority stays, boots in 1970, gets the right time, or steps at random.
            majorityMs = dice.Next(4) switch { 0 => majorityMs, 1 => -Simulation.StartMs, 2 => 0, _ => dice.Between(-MonthMs, MonthMs) };
            var wrong = dice.Next(1 + ((world.Nodes.Count - 1) / 2));
            foreach (var node in world.Nodes)
            {
                node.ClockOffsetMs = node.Number < wrong ? dice.Between(-MonthMs, MonthMs) : majorityMs;
                world.RunFor(dice.Between(0, Second / 4));
            }

            // The leader dies before, around or after the entry of the step.
            world.RunFor(dice.Between(0, Second / 4));
            if (world.Nodes.Find(static node => node.IsRunning && node.Core!.Role == CoreRole.Leader) is { } leader)
            {
                world.Crash(leader, CrashKind.Process, downFor: 3 * Second);
            }

            world.RunFor(15 * Second);
            world.Nodes.ForEach(node => Check(world, node, majorityMs));
        }
    }

    private static void Check(Simulation world, SimulationNode node, long majorityMs)
    {
        var aheadMs = node.Driver!.View.ClockOffsetMs + (node.LocalTime(world.Now) / Swarm.Millisecond) - world.ClockMs;
        Expect.That(Math.Abs(aheadMs) <= ErrorMsMax, "the cluster's time", $"at node {node.Number} it is {aheadMs} ms ahead of the time that has passed");
        var errorMs = aheadMs - node.Apply!.Steps.OffsetMs - majorityMs;
        Expect.That(Math.Abs(errorMs) <= ErrorMsMax, "wall time", $"at node {node.Number} it is {errorMs} ms ahead of the majority's clocks");
    }
}
