using KvNode.Raft.Core;

namespace KvNode.Simulation;

/// <summary>
/// One fault in a calm cluster with the server's default timeouts. Each node has a client. The clients that must be served get no error,
/// and no command of theirs waits longer than a bound, in simulated time.
/// </summary>
/// <param name="Harm">Gets the numbers of the nodes: the leader's, then the others' in any order. Returns those that need not serve.</param>
internal sealed record Drill(string Name, int Nodes, long WaitMaxMs, int ElectionsMax, Func<Simulation, int[], int[]> Harm)
{
    public static IReadOnlyList<Drill> All { get; } =
    [
        new("the leader is killed", 3, 300, 1, static (world, nodes) => Kill(world, nodes[0])),
        new("the leader of five is killed", 5, 300, 1, static (world, nodes) => Kill(world, nodes[0])),
        new("the leader and a follower of five are killed", 5, 300, 1, static (world, nodes) => Kill(world, nodes[..2])),
        new("the leader is killed, and one member has leases", 5, 1500, 1, static (world, nodes) => Kill(world, nodes[0]))
        {
            LeaseHolders = 1,
            WaitMinMs = 800,
        },
        new("a firewall refuses for a leader with a lease", 3, 1500, 1, Refuse) { LeaseHolders = 3, WaitMinMs = 800 },
        new("a firewall refuses for the leader", 3, 300, 1, Refuse),
        new("the leader hands over", 3, 100, 1, HandOver),
        new("the leader hands over with a lease", 5, 100, 1, HandOver) { LeaseHolders = 5 },
        new("the leader is frozen", 3, 1500, 1, Freeze),
        new("the leader of five is frozen", 5, 1500, 1, Freeze),
        new("the leader hears nobody", 3, 3000, 2, static (world, nodes) => Cut(world, nodes[1..], nodes[..1], nodes[0])),
        new("the leader of five hears nobody", 5, 3000, 2, static (world, nodes) => Cut(world, nodes[1..], nodes[..1], nodes[0])),
        new("nobody hears the leader", 3, 3000, 2, static (world, nodes) => Cut(world, nodes[..1], nodes[1..], nodes[0])),
        new("a follower hears nobody", 3, 100, 0, static (world, nodes) => Cut(world, nodes, nodes[1..2], nodes[1])),
        new("nobody hears a follower", 3, 100, 0, static (world, nodes) => Cut(world, nodes[1..2], nodes, nodes[1])),
        new("a follower hears nobody, and the leader is killed", 5, 1000, 1,
            static (world, nodes) => [.. Cut(world, nodes, nodes[1..2], nodes[1]), .. Kill(world, nodes[0])]),
        new("a follower does not hear the leader", 3, 3000, 1, static (world, nodes) => Cut(world, nodes[..1], nodes[1..2])),
        new("the leader does not hear a follower", 3, 3000, 1, static (world, nodes) => Cut(world, nodes[1..2], nodes[..1])),
        new("a follower loses its link to the leader", 3, 3000, 1, static (world, nodes) => Unlink(world, nodes, (0, 1))),
        new("a follower loses its link to a leader with a lease", 3, 3000, 1, static (world, nodes) => Unlink(world, nodes, (0, 1))) { LeaseHolders = 3 },
        new("one of five reaches all", 5, 3000, 1, static (world, nodes) => Unlink(world, nodes, (0, 1), (2, 3))),
        new("no member reaches all", 5, 100, 0,
            static (world, nodes) => [.. Unlink(world, nodes, (0, 1), (2, 3), (3, 4)), nodes[1]]),
        new("the leader's port is closed", 3, 300, 1, ClosePort) { MustMoveWithinMs = 3000 },
        new("a follower is killed", 3, 100, 0, static (world, nodes) => Kill(world, nodes[1])),
    ];

    /// <summary>So many nodes run with <c>--consistency medium</c>.</summary>
    public int LeaseHolders { get; init; }

    /// <summary>Some command waits at least so long.</summary>
    public long WaitMinMs { get; init; }

    /// <summary>Not 0: another node leads after so long.</summary>
    public long MustMoveWithinMs { get; init; }

    /// <summary>Before the cluster is healed.</summary>
    public void Run(Simulation world)
    {
        var timeout = world.Swarm.ElectionTimeout;
        world.RunFor((5 * timeout / 2) + world.Dice.Between(0, timeout / 4));
        var leader = world.Nodes.Find(static node => node.Core!.Role == CoreRole.Leader);
        Expect.That(leader is not null, "no progress", "a calm cluster has no leader");
        int[] nodes = [leader.Number, .. world.Nodes.Where(node => node != leader).Select(static node => node.Number).OrderBy(_ => world.Dice.Number())];
        var term = leader.Core!.Term;
        var served = nodes.Except(Harm(world, nodes)).ToArray();
        world.WatchClients(served);
        world.RunFor(MustMoveWithinMs * Swarm.Millisecond);
        Expect.That(MustMoveWithinMs == 0 || leader.Core!.Role != CoreRole.Leader, "slow failover", "the leader has stayed");
        world.RunFor((WaitMaxMs * Swarm.Millisecond) + (ElectionsMax == 0 ? 3 * timeout : timeout));

        var waitedMs = world.LongestWait() / Swarm.Millisecond;
        world.Counts.LongestWaitMs = waitedMs;
        Expect.That(waitedMs <= WaitMaxMs, "slow failover", $"a command waited {waitedMs} ms");
        Expect.That(waitedMs >= WaitMinMs, "lease", $"no command waited longer than {waitedMs} ms");
        var elections = served.Max(node => world.Nodes[node].Core!.Term) - term;
        Expect.That(elections <= (ulong)ElectionsMax, "elections", $"there were {elections}");
    }

    private static int[] Kill(Simulation world, params int[] nodes)
    {
        foreach (var node in nodes)
        {
            world.Crash(world.Nodes[node], CrashKind.Process, downFor: 10 * world.Swarm.ElectionTimeout);
        }

        return nodes;
    }

    private static int[] Refuse(Simulation world, int[] nodes)
    {
        world.Network.Refuse(nodes[0]);
        return nodes[..1];
    }

    private static int[] ClosePort(Simulation world, int[] nodes)
    {
        world.Nodes[nodes[0]].IsPortClosed = true;
        return [];
    }

    private static int[] Freeze(Simulation world, int[] nodes)
    {
        world.Nodes[nodes[0]].PausedUntil = world.Now + (3 * world.Swarm.ElectionTimeout);
        return nodes[..1];
    }

    private static int[] HandOver(Simulation world, int[] nodes)
    {
        var leader = world.Nodes[nodes[0]];
        leader.Post(() => _ = leader.Driver!.TransferTo(null));
        world.Wake(leader.Number);
        return [];
    }

    private static int[] Cut(Simulation world, int[] senders, int[] receivers, params int[] unserved)
    {
        foreach (var sender in senders)
        {
            Array.ForEach(receivers, receiver => world.Network.Block(sender, receiver));
        }

        return unserved;
    }

    private static int[] Unlink(Simulation world, int[] nodes, params (int One, int Other)[] links)
    {
        foreach (var (one, other) in links)
        {
            world.Network.Block(nodes[one], nodes[other]);
            world.Network.Block(nodes[other], nodes[one]);
        }

        return [];
    }
}
