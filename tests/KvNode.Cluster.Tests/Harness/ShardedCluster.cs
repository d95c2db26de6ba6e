using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Several clusters with <c>--cluster-mode</c> and one set of <see cref="Links"/>. Killed on dispose.</summary>
internal sealed class ShardedCluster(ClusterOptions? options = null) : IDisposable
{
    private readonly List<Cluster> _shards = [];

    public static ClusterOptions Options { get; } = new() { Arguments = [.. ClusterOptions.Small, "--cluster-mode"] };

    public IReadOnlyList<Cluster> Shards => _shards;

    public IEnumerable<ClusterNode> Nodes => _shards.SelectMany(static shard => shard.Nodes);

    /// <summary>By the nodes' indices, which are unique among all shards.</summary>
    public LinkRules Links => _shards[0].Links;

    public Cluster this[int shard] => _shards[shard];

    /// <summary>Starts a cluster for each number, with so many voters. All meet the first one, which has all slots.</summary>
    public static ShardedCluster Start(int[] nodes, ClusterOptions? options = null)
    {
        var sharded = new ShardedCluster(options);
        try
        {
            var first = sharded.Add(nodes[0]);
            var others = nodes.Skip(1).Select(count => Task.Run(() => sharded.Add(count))).ToArray();
            Task.WhenAll(others).GetAwaiter().GetResult();
            sharded._shards.Clear();
            sharded._shards.AddRange([first, .. others.Select(static other => other.Result)]);
            foreach (var shard in sharded._shards.Skip(1))
            {
                // A busy machine can change a leader in between.
                shard.WaitUntil(() => !Meet(shard.WaitForLeader(), first.WaitForLeader()).IsError, "CLUSTER MEET fails");
            }

            sharded.WaitUntilAgreed();
            return sharded;
        }
        catch
        {
            sharded.Dispose();
            throw;
        }
    }

    public static RespValue Meet(ClusterNode node, ClusterNode other) => Cluster.Ask(node, "CLUSTER", "MEET", "127.0.0.1", $"{other.Proxy.Port}");

    /// <summary>The id that CLUSTER's subcommands take.</summary>
    public static string IdOf(ClusterNode node) => Cluster.Ask(node, "CLUSTER", "MYID").Text;

    /// <summary>The lines of CLUSTER NODES as their words, in the order of the ids and without <c>myself</c>.</summary>
    public static string[][] LayoutAt(ClusterNode node) =>
    [
        .. Cluster.Ask(node, "CLUSTER", "NODES").Text.Replace("myself,", "", StringComparison.Ordinal)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Order(StringComparer.Ordinal).Select(static line => line.Split(' ')),
    ];

    /// <summary>The slots that a node shows for the leader of a shard, such as <c>0-99 200</c>.</summary>
    public static string SlotsAt(ClusterNode node, Cluster shard) => string.Join(' ', LayoutAt(node)
        .Where(words => shard.Nodes.Any(member => words[1] == $"{member.Advertised}@0")).SelectMany(static words => words.Skip(8)));

    /// <summary>A hash tag whose keys this shard or standalone cluster serves.</summary>
    public static string PrefixAt(Cluster shard)
    {
        var (number, prefix) = (0, "");
        shard.WaitUntil(() => !Cluster.Ask(shard.WaitForLeader(), "EXISTS", prefix = $"{{{number++}}}").IsError, "the shard serves no key");
        return prefix;
    }

    /// <summary>Places for the nodes of a further cluster, none of which is started.</summary>
    public Cluster Plan(int nodes, ClusterOptions own)
    {
        _shards.Add(Cluster.Plan(nodes, own, _shards.FirstOrDefault()));
        return _shards[^1];
    }

    /// <summary>Ends the processes of a removed shard, and forgets it.</summary>
    public void Drop(Cluster shard)
    {
        _ = _shards.Remove(shard);
        shard.Dispose();
    }

    /// <summary>Starts a cluster that has met nobody.</summary>
    public Cluster Add(int nodes, ClusterOptions? own = null)
    {
        Cluster? first;
        lock (_shards)
        {
            first = _shards.FirstOrDefault();
        }

        var cluster = Cluster.Start(nodes, own ?? options ?? Options, first);
        lock (_shards)
        {
            _shards.Add(cluster);
        }

        return cluster;
    }

    /// <summary>Waits until all serving nodes of these shards, or of all, show the same CLUSTER NODES.</summary>
    public void WaitUntilAgreed(params Cluster[] shards) => WaitUntil(
        () => (shards.Length > 0 ? shards.SelectMany(static shard => shard.Nodes) : Nodes).Where(static node => node.IsServing)
            .Select(static node => string.Join('\n', LayoutAt(node).Select(static words => string.Join(' ', words)))).Distinct(StringComparer.Ordinal).Count() == 1,
        "the nodes show different layouts");

    /// <summary>Sends a command to a node, and follows MOVED past the proxies.</summary>
    public RespValue AskFollowing(ClusterNode node, params ReadOnlySpan<RespArgument> words)
    {
        var reply = Cluster.Ask(node, words);
        for (var hops = 0; hops < _shards.Count && MovedTo(reply) is { IsServing: true } next; hops++)
        {
            reply = Cluster.Ask(next, words);
        }

        return reply;
    }

    /// <returns>Null: the reply is no MOVED.</returns>
    public ClusterNode? MovedTo(RespValue reply) =>
        reply.IsError && reply.Text.Split(' ') is ["MOVED", _, var address] ? Nodes.Single(node => node.Advertised == address) : null;

    public ClusterNode AnyNode(Random random) => Nodes.ElementAt(random.Next(Nodes.Count()));

    /// <summary>Fails with what the nodes of all shards say.</summary>
    public void Require(bool condition, string otherwise)
    {
        if (!condition)
        {
            throw new ClusterFailureException(string.Join('\n', [otherwise, .. _shards.Select(static shard => shard.Describe())]));
        }
    }

    /// <summary>Waits until something is so; where it is not, fails with what the nodes of all shards say.</summary>
    public void WaitUntil(Func<bool> isSo, string otherwise)
    {
        try
        {
            _shards[0].WaitUntil(isSo, otherwise);
        }
        catch (ClusterFailureException failure)
        {
            var layouts = Nodes.Where(static node => node.IsServing).Select(static node => $"{node}:\n{Cluster.Ask(node, "CLUSTER", "NODES").Text}");
            throw new ClusterFailureException(string.Join('\n', [failure.Message, .. _shards.Skip(1).Select(static shard => shard.Describe()), .. layouts]));
        }
    }

    public void Dispose() => _shards.ForEach(static shard => shard.Dispose());
}
