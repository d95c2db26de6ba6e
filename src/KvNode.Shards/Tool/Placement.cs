namespace KvNode.Shards.Tool;

/// <summary>Groups nodes into shards, so that the members of each are in different zones and on different hosts. All of it is pure.</summary>
internal static class Placement
{
    /// <param name="nodes">All nodes of the new shards, in the order of the command line.</param>
    /// <param name="begun">The Raft clusters among them that cannot be split or become replicas. An interrupted run has left them, or the operator.</param>
    /// <returns>The members of each shard. The others join the first one.</returns>
    /// <exception cref="UnfinishedException">The nodes do not fill whole shards.</exception>
    public static Member[][] Group(Member[] nodes, Member[][] begun, int members)
    {
        Member[] free = [.. nodes.Where(node => !Array.Exists(begun, group => Has(group, node)))];
        var spare = free.Length - begun.Sum(group => Math.Max(0, members - group.Length));
        if (spare < 0 || spare % members != 0)
        {
            throw new UnfinishedException($"shards of {members} members cannot be formed of {nodes.Length} nodes. Name more nodes, or set --members");
        }

        // A second run gets the groups of the first one, because the deal ignores how far that has come.
        var count = begun.Length + (spare / members);
        var dealt = Deal(nodes, count);
        var isCompatible = Array.TrueForAll(dealt, group => group.Length == members && begun.Count(one => Has(group, one[0])) <= 1)
            && Array.TrueForAll(begun, one => Array.Exists(dealt, group => Array.TrueForAll(one, node => Has(group, node))));
        return isCompatible ? Array.ConvertAll(dealt, group => WithBegunFirst(group, begun)) : Fill(begun, free, count, members);
    }

    /// <summary>Says which single failures would cost this shard more than one member.</summary>
    public static IEnumerable<string> RisksOf(Shard shard)
    {
        var count = shard.Members.Length;
        if (count < 3)
        {
            yield return $"shard {shard.Name} has {(count == 1 ? "one member" : "two members")}, so it survives no failure of a node";
        }

        var hosts = shard.Members.CountBy(static member => member.Host, StringComparer.Ordinal).Select(static host => (Place: $"on host {host.Key}", Count: host.Value));
        var zones = shard.Members.Where(static member => member.Zone.Length > 0).CountBy(static member => member.Zone, StringComparer.Ordinal)
            .Select(static zone => (Place: $"in zone {zone.Key}", Count: zone.Value));
        foreach (var (place, sharing) in hosts.Concat(zones).Where(static one => one.Count > 1))
        {
            var effect = count - sharing > count / 2 ? "leaves it a quorum" : "stops the shard";
            yield return $"shard {shard.Name} has {sharing} of its {count} members {place}, whose failure {effect}";
        }
    }

    /// <summary>Deals the nodes like cards. The nodes of a zone follow each other, and so do those of a host. So no shard gets two of them before each has one.</summary>
    private static Member[][] Deal(Member[] nodes, int count)
    {
        var sorted = nodes.GroupBy(static node => node.Zone, StringComparer.Ordinal)
            .SelectMany(static zone => zone.GroupBy(static node => node.Host, StringComparer.Ordinal).SelectMany(static host => host));
        return [.. sorted.Index().GroupBy(one => one.Index % count, static one => one.Item).Select(static hand => Rotate([.. hand], hand.Key))];

        // The first member leads at first, and the leaders should not share a host.
        static Member[] Rotate(Member[] group, int shard) => [.. group[(shard % group.Length)..], .. group[..(shard % group.Length)]];
    }

    /// <summary>Places the nodes of the largest zones and hosts first, each where it has the fewest neighbours.</summary>
    private static Member[][] Fill(Member[][] begun, Member[] free, int count, int members)
    {
        List<Member>[] groups = [.. Enumerable.Range(0, count).Select(at => new List<Member>(at < begun.Length ? begun[at] : []))];
        Member[] all = [.. begun.SelectMany(static group => group), .. free];
        foreach (var node in free.OrderByDescending(node => Neighbours(all, node)))
        {
            groups.Where(group => group.Count < members).MinBy(group => (Neighbours(group, node), group.Count))!.Add(node);
        }

        // An early choice may leave a later node only a bad place. Each swap lowers the number of neighbours, so this ends.
        while (TrySwap(groups, free))
        {
        }

        return Array.ConvertAll(groups, static group => group.ToArray());
    }

    private static bool TrySwap(List<Member>[] groups, Member[] free)
    {
        var places = groups.SelectMany(group => group.Index().Where(one => Has(free, one.Item)).Select(one => (Group: group, At: one.Index))).ToArray();
        foreach (var (left, right) in places.SelectMany(left => places.Where(right => right.Group != left.Group).Select(right => (left, right))))
        {
            var before = Crowding(left.Group) + Crowding(right.Group);
            (left.Group[left.At], right.Group[right.At]) = (right.Group[right.At], left.Group[left.At]);
            if (Crowding(left.Group) + Crowding(right.Group) < before)
            {
                return true;
            }

            (left.Group[left.At], right.Group[right.At]) = (right.Group[right.At], left.Group[left.At]);
        }

        return false;
    }

    private static int Crowding(List<Member> group) => group.Sum(node => Neighbours(group, node));

    /// <summary>Counts the other nodes in the same zone, and those on the same host.</summary>
    private static int Neighbours(IEnumerable<Member> group, Member node)
    {
        var others = group.Where(other => other.Address != node.Address).ToList();
        return others.Count(other => other.Host == node.Host) + others.Count(other => other.Zone.Length > 0 && other.Zone == node.Zone);
    }

    private static Member[] WithBegunFirst(Member[] group, Member[][] begun) => [.. group.OrderBy(node => !Array.Exists(begun, one => Has(one, node)))];

    private static bool Has(Member[] group, Member node) => Array.Exists(group, member => member.Address == node.Address);
}
