namespace KvNode.Shards.Leaders;

/// <summary>The host of a shard's leader, and the hosts of the members that may take over.</summary>
internal sealed record Placement(ulong Shard, string Leader, string[] Successors);

/// <summary>A shard's leader goes to another host.</summary>
internal readonly record struct LeaderMove(ulong Shard, string From, string To);

/// <summary>Decides which leaders go to other hosts. It has no state.</summary>
/// <remarks>Any part of a plan lowers the sum of the squares of the hosts' leader counts, or keeps it and shortens a chain that lowers it.
/// So the leaders come to rest, also if transfers fail.</remarks>
internal static class LeaderSpread
{
    /// <returns>Empty: no placement is more even.</returns>
    public static List<LeaderMove> Plan(IReadOnlyList<Placement> shards)
    {
        var leaders = shards.CountBy(static shard => shard.Leader, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        var moves = shards.OrderBy(static shard => shard.Shard)
            .SelectMany(static shard => shard.Successors.Where(host => host != shard.Leader).Select(host => new LeaderMove(shard.Shard, shard.Leader, host))).ToList();
        return Direct([.. moves], new(leaders, StringComparer.Ordinal)) is { Count: > 0 } plan ? plan : EndOfShortestChain(moves, leaders) is { } move ? [move] : [];
    }

    /// <summary>The host of <c>host:port</c>.</summary>
    public static string HostOf(string address) => address[..Math.Max(0, address.LastIndexOf(':'))].ToLowerInvariant();

    /// <summary>Moves to hosts with at least two leaders fewer. No host both gives and takes, so each move helps without the others.</summary>
    private static List<LeaderMove> Direct(List<LeaderMove> moves, Dictionary<string, int> leaders)
    {
        List<LeaderMove> plan = [];
        while (moves.Count > 0 && moves.MaxBy(Gap) is var best && Gap(best) >= 2)
        {
            // Moves end in any order, so each must still help as the last one.
            if (plan.Exists(move => Gap(move) < (move.From == best.From ? 1 : 0) + (move.To == best.To ? 1 : 0)))
            {
                _ = moves.RemoveAll(move => move.From == best.From && move.To == best.To);
                continue;
            }

            plan.Add(best);
            leaders[best.From]--;
            leaders[best.To] = leaders.GetValueOrDefault(best.To) + 1;
            _ = moves.RemoveAll(move => move.Shard == best.Shard || move.To == best.From || move.From == best.To);
        }

        return plan;

        int Gap(LeaderMove move) => leaders[move.From] - leaders.GetValueOrDefault(move.To);
    }

    /// <summary>A busy host may reach an idle one only through hosts that have one leader fewer. The last of them makes room first.</summary>
    private static LeaderMove? EndOfShortestChain(List<LeaderMove> moves, Dictionary<string, int> leaders)
    {
        var movesFrom = moves.ToLookup(static move => move.From, StringComparer.Ordinal);
        var reached = new HashSet<string>(StringComparer.Ordinal);
        var hosts = new Queue<(string Host, int First)>(moves.Select(static move => move.From).Distinct(StringComparer.Ordinal).Select(host => (host, leaders[host])));
        while (hosts.TryDequeue(out var at))
        {
            foreach (var move in movesFrom[at.Host])
            {
                var gap = at.First - leaders.GetValueOrDefault(move.To);
                if (gap >= 2)
                {
                    return move;
                }

                if (gap == 1 && reached.Add(move.To))
                {
                    hosts.Enqueue((move.To, at.First));
                }
            }
        }

        return null;
    }
}
