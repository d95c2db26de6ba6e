using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;

namespace KvNode.Simulation.Copies;

/// <summary>
/// Shows why a rescheduled pod must wait until a member reaches it by its name. Member 1 commits with member 2. Behind a partition, a clone of 1
/// advertises the same address, and calls member 3. To 3 it looks exactly like a pod that DNS does not name yet: it lacks no entry, and its address
/// is silent. If that were enough, the clone and 3 would be a second majority.
/// </summary>
public sealed class CloneTests
{
    private const int Ticks = 300;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void OnlyTheCallToItsAddressKeepsACloneFromASecondMajority(bool trustsSilence)
    {
        Planted.Bug = trustsSilence ? Bug.TrustsAdvertisedAddress : Bug.None;
        try
        {
            var (original, clone) = RunPartitioned();
            Assert.True(original.Core!.Commit > 2, "production commits nothing");
            Assert.Equal((trustsSilence, trustsSilence), (clone.IsSeated, clone.Core!.Commit > 2));
        }
        finally
        {
            Planted.Bug = Bug.None;
        }
    }

    private static (SeatedNode Original, SeatedNode Clone) RunPartitioned()
    {
        var founders = Membership.OfVoters((1UL, "kv1"), (2UL, "kv2"), (3UL, "kv3"));
        List<SeatedNode> nodes = [];
        foreach (var id in founders.Voters)
        {
            var seats = new SeatState { Own = new Seat(0, $"kv{id}"), Directory = new DirectoryPrint(id) };
            nodes.Add(new SeatedNode(new CopiedDirectory(id, founders, seats.Directory) { Seats = seats }, seats.Own.Address) { Side = id == 3 ? 1 : 0 });
        }

        var clone = new SeatedNode(nodes[0].Files with { Print = new DirectoryPrint(4) }, nodes[0].Address) { IsAtAddress = false, Side = 1 };
        nodes.Add(clone);
        var dice = new Dice(1);
        var network = new CopyNetwork(dice, nodes);
        nodes.ForEach(node => node.Start(dice.Number() | 1, network));
        while (network.Now < Ticks)
        {
            network.Tick();
            foreach (var node in nodes)
            {
                node.Core!.Tick();
                if (node.Core.Role == CoreRole.Leader)
                {
                    node.Propose(BitConverter.GetBytes(node.Process));
                }

                network.Drain(node);
            }

            if (!clone.IsSeated && !clone.IsAsking)
            {
                new SimulatedClaim(network, clone, static _ => { }).Begin([]);
            }
        }

        return (nodes[0], clone);
    }
}
