using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Bootstrap;

/// <summary>An address that accepts the connection of an empty node, and sends no answer.</summary>
public sealed class StalledSeedTests
{
    private static readonly SeedStatus Empty = new(Node: 9, "own:1", Level: 1, "own:1");
    private static readonly SeedReport Stalled = new("stalled:1", Status: null) { IsStalled = true };

    [Theory]
    [InlineData("other:1", true, false)]
    [InlineData("other:1", false, true)]
    [InlineData("stalled:1", true, true)]
    [InlineData("own:1", true, true)]
    public void ItHoldsUpAJoinUnlessOneOfTheTwoIsAMember(string member, bool isStalled, bool joins)
    {
        var members = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, 2, member)]), out _)!;
        var found = new SeedStatus(Node: 1, "found:1", Level: 1, "") { Cluster = 7, HasBegun = true, HasLeader = true, Members = members };
        var step = BootstrapRules.Decide(Empty, [new(found.Address, found), Stalled with { IsStalled = isStalled }], callers: [], isFirstVoter: false, newCluster: 1);
        Assert.Equal(joins, step is BootstrapStep.Join);
    }

    [Fact]
    public void ItHoldsUpABootstrapIfItHasCalledAsAMember()
    {
        SeedReport[] list = [new(Empty.Address, Empty)];
        _ = Assert.IsType<BootstrapStep.Store>(BootstrapRules.Decide(Empty, list, callers: [], isFirstVoter: false, newCluster: 1));
        _ = Assert.IsType<BootstrapStep.Wait>(BootstrapRules.Decide(Empty, list, [Stalled], isFirstVoter: false, newCluster: 1));
    }
}
