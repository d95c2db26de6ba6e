using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>How the nodes of a cluster are started: the one place that knows the program's flags.</summary>
internal sealed record ClusterOptions
{
    public const string JoinFlag = "--join";
    public const string FollowerFlag = "--follower";
    public const string ConsistencyFlag = "--consistency";
    public const string LeaderWaitFlag = "--leader-wait";
    public const string SecretFlag = "--cluster-secret";
    public const string AdvertiseFlag = "--advertise";
    public const string ElectionTimeoutFlag = "--election-timeout";

    /// <summary>An election timeout for a test that allows no election. Load does not silence a node for so long.</summary>
    public const int LongElectionMs = 10_000;

    /// <summary>The same for a test that must also wait until the timeout has passed.</summary>
    public const int MediumElectionMs = 3_000;

    /// <summary>What peers outside loopback must know of each other.</summary>
    public const string SecretVariable = "KVNODE_CLUSTER_SECRET";

    /// <summary>Small segments, buffers and logs, so that rolling, flushing and compaction are under way at each fault.</summary>
    public static string[] Small { get; } = ["--wal-segment-size", "1mb", "--write-buffer", "1mb", "--log-keep", "4mb"];

    public string[] Arguments { get; init; } = Small;

    /// <summary>Further flags of the node with this index.</summary>
    public Func<int, string[]> ArgumentsOf { get; init; } = static _ => [];

    /// <summary>The way from one node to another, by their indices; null: plain loopback.</summary>
    public Func<int, int, Route>? Route { get; init; }

    /// <summary>Null: no TLS.</summary>
    public ClusterCertificates? Certificates { get; init; }

    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>(StringComparer.Ordinal);

    /// <summary>The nodes advertise host names of this DNS; null: their IP address.</summary>
    public Names? Names { get; init; }

    /// <summary>Each node in a network namespace of its own; null: on loopback, behind proxies.</summary>
    public NetworkNamespaces? Network { get; init; }

    /// <inheritdoc cref="NodeOptions.Launcher"/>
    public string[] Launcher { get; init; } = [];

    /// <summary>Size of each node's disk, a tmpfs of its own, as mount takes it; null: the disk of the tests. Needs root.</summary>
    public string? DiskSize { get; init; }

    /// <summary>Under the disk fault injector, which needs a C compiler.</summary>
    public bool WithFaults { get; init; }

    /// <summary>Every second node runs the next version of the program.</summary>
    public bool WithNextProgram { get; init; }

    /// <summary>Adds this election timeout. Commands wait five timeouts for a leader, as with the defaults.</summary>
    public ClusterOptions WithElectionTimeout(int milliseconds) =>
        this with { Arguments = [.. Arguments, ElectionTimeoutFlag, $"{milliseconds}", LeaderWaitFlag, $"{5 * milliseconds}"] };
}

/// <summary>Several nodes on loopback, each behind a proxy through which the others reach it. Killed on dispose.</summary>
internal sealed class Cluster : IDisposable
{
    private const int NodesOfNeighborMax = 100;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    /// <summary>Between the cluster's time as two nodes know it.</summary>
    private static readonly TimeSpan ClocksApartMax = TimeSpan.FromSeconds(1);

    // Replaced as a whole: clients' threads read it while nodes come and go.
    private volatile ClusterNode[] _nodes = [];
    private readonly ClusterOptions _options;

    // The clusters whose nodes have one numbering and one set of links; this one is among them.
    private readonly List<Cluster> _neighbors;
    private readonly List<ClusterNode> _outsiders = [];
    private int _slots;
    private volatile bool _isDisposed;

    // Each child's output keeps threads of the pool waiting, two a node; the proxies must find others at once.
    static Cluster() => ThreadPool.SetMinThreads(64, 64);

    private Cluster(ClusterOptions options, Cluster? beside)
    {
        (_options, _neighbors, Links) = (options, beside?._neighbors ?? [], beside?.Links ?? new LinkRules(options.Route));
        lock (_neighbors)
        {
            _slots = _neighbors.Count * NodesOfNeighborMax;
            _neighbors.Add(this);
        }
    }

    public LinkRules Links { get; }

    public ClusterCertificates? Certificates => _options.Certificates;

    public Names? Names => _options.Names;

    /// <summary>The clients of a failed test must stop then: other tests' nodes get these ports.</summary>
    public bool IsDisposed => _isDisposed;

    public IReadOnlyList<ClusterNode> Nodes => _nodes;

    public int[] Indices => [.. _nodes.Select(static node => node.Index)];

    /// <summary>All nodes, for <c>--join</c>.</summary>
    public string List => string.Join(',', _nodes.Select(static node => node.Advertised));

    /// <summary>Starts a cluster of so many voters.</summary>
    /// <param name="beside">Another cluster. <see cref="Links"/> then also has the ways between the nodes of both.</param>
    public static Cluster Start(int nodes, ClusterOptions? options = null, Cluster? beside = null)
    {
        var clock = Stopwatch.StartNew();
        var cluster = new Cluster(options ?? new ClusterOptions(), beside);
        try
        {
            cluster.Add().Start();
            while (cluster._nodes.Length < nodes)
            {
                _ = cluster.Join();
            }

            Console.WriteLine($"{nodes} nodes: {clock.ElapsedMilliseconds} ms to start");
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Places for so many nodes, none of which is started.</summary>
    /// <inheritdoc cref="Start" path="/param"/>
    public static Cluster Plan(int nodes, ClusterOptions? options = null, Cluster? beside = null)
    {
        var cluster = new Cluster(options ?? new ClusterOptions(), beside);
        while (cluster._nodes.Length < nodes)
        {
            _ = cluster.Add();
        }

        return cluster;
    }

    public int[] Others(params int[] indices) => [.. Indices.Except(indices)];

    /// <summary>A place for a new node: a directory and an address. Nothing is started.</summary>
    public ClusterNode Add()
    {
        var node = new ClusterNode(_slots++, _options, Links, CallerOf);
        _nodes = [.. _nodes, node];
        return node;
    }

    /// <summary>Moves a data directory to a new node, and starts that.</summary>
    public ClusterNode StartOn(string data)
    {
        var node = Add();
        Directory.Delete(node.Data);
        Directory.Move(data, node.Data);
        node.Start();
        return node;
    }

    /// <summary>A place for a process that is no member, with the flags and the program of this one. The links do not harm its connections.</summary>
    public ClusterNode AddOutsider(ClusterNode like)
    {
        _outsiders.Add(new ClusterNode(like.Index, _options, Links, static (_, _) => null) { Program = like.Program });
        return _outsiders[^1];
    }

    public void DropOutsider(ClusterNode node)
    {
        _ = _outsiders.Remove(node);
        node.Dispose();
    }

    /// <summary>A new, empty node joins through any member; waits until it votes and serves.</summary>
    /// <param name="program">What it runs; null: as the options say.</param>
    public ClusterNode Join(string? program = null)
    {
        var through = _nodes.First(static node => node.IsServing);
        var voters = WaitForLeader().TryInfo()?.Voters ?? _nodes.Length;
        var node = Add();
        node.Program = program ?? node.Program;
        node.Start(through.Advertised);
        WaitForVoters(voters + 1);
        WaitUntil(() => !Ask(node, "EXISTS", "key").ToString().StartsWith("-LOADING ", StringComparison.Ordinal), $"{node} does not catch up");
        return node;
    }

    /// <summary>Starts an empty node at the address of a dead one, as the manual says. Waits until it votes in its place, and serves.</summary>
    public void ReplaceInPlace(ClusterNode node)
    {
        node.Wipe();
        node.Start(WaitForLeader().Advertised);
        WaitUntil(() => node.TryInfo() is { } own && IsVoter(own.NodeId, own) && IsVoter(own.NodeId, WaitForLeader().TryInfo()), $"{node} does not replace the dead member");
        WaitUntil(() => !Ask(node, "EXISTS", "key").IsError, $"{node} does not catch up");

        bool IsVoter(string id, RaftInfo? info) => info is not null && info.Members == _nodes.Length && info.Voters == _nodes.Length
            && info.Fields.Any(field => field.Key.StartsWith("raft_member", StringComparison.Ordinal) && field.Value.Contains(id, StringComparison.Ordinal));
    }

    /// <summary>Takes a node out of the cluster by the leader's command. The process goes on.</summary>
    public void Remove(ClusterNode node)
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            using var client = Connect(WaitForLeader(), TimeSpan.FromSeconds(60));
            RespValue reply;
            try
            {
                reply = client.Call("RAFTREMOVEPEER", node.Advertised);
            }
            catch (EndOfStreamException)
            {
                continue; // The leader that took it may be the one removed.
            }

            if (!reply.IsError || reply.Text.Contains("unknown", StringComparison.OrdinalIgnoreCase))
            {
                return;
            }

            Require(clock.Elapsed < Patience, $"RAFTREMOVEPEER {node.Advertised} answers {reply}");
            Thread.Sleep(50);
        }
    }

    /// <summary>Ends a removed node's process and forgets it.</summary>
    public void Drop(ClusterNode node)
    {
        _nodes = [.. _nodes.Where(other => other != node)];
        node.Dispose();
    }

    /// <summary>A serving node that leads, in no lower term than any other serving node is in; none of the excepted.</summary>
    public ClusterNode WaitForLeader(params ClusterNode[] except) => WaitForLeader(Patience, except);

    public ClusterNode WaitForLeader(TimeSpan patience, params ClusterNode[] except)
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var infos = _nodes.Select(static node => (Node: node, Info: node.TryInfo())).Where(static pair => pair.Info is not null).ToArray();
            foreach (var (node, info) in infos)
            {
                if (info!.IsLeader && !except.Contains(node) &&
                    infos.All(pair => except.Contains(pair.Node) || pair.Info!.Term <= info.Term))
                {
                    return node;
                }
            }

            Require(clock.Elapsed < patience, $"no leader after {patience.TotalSeconds} s");
            Thread.Sleep(20);
        }
    }

    public ClusterNode SomeFollower(ClusterNode leader) => _nodes.First(node => node != leader && node.IsServing);

    public void WaitForVoters(int voters)
    {
        var clock = Stopwatch.StartNew();
        while (WaitForLeader().TryInfo() is not { } info || info.Voters != voters)
        {
            Require(clock.Elapsed < Patience, $"the leader does not come to {voters} voters");
            Thread.Sleep(20);
        }
    }

    /// <summary>Ends every fault and starts every node that is down.</summary>
    public void Heal()
    {
        Links.HealAll();
        foreach (var node in _nodes)
        {
            node.Faults.Set("");
            node.Proxy.Heal();
            if (node.IsPaused)
            {
                node.Resume();
            }

            if (!node.IsRunning)
            {
                node.Start();
            }
        }
    }

    /// <summary>
    /// Waits until all nodes have applied the same entries, and compares what each holds by itself: keys and values, by
    /// a read that asks nobody else.
    /// </summary>
    public void RequireEqualStates()
    {
        // A key can expire between the reads of two nodes, and such a read writes no entry. So a difference counts when it lasts.
        (int Index, string Digest)[] before = [];
        while (true)
        {
            _ = WaitUntilLevel();
            (int Index, string Digest)[] digests = [.. _nodes.Select(static node => (node.Index, DigestOf(node)))];
            if (digests.DistinctBy(static pair => pair.Digest, StringComparer.Ordinal).Count() == 1)
            {
                return;
            }

            Require(
                !digests.SequenceEqual(before),
                $"the states differ: {string.Join(", ", digests.Select(static pair => $"{pair.Index}: {pair.Digest}"))}");
            before = digests;
            Thread.Sleep(ClocksApartMax);
        }
    }

    /// <summary>A backup has all that a node holds.</summary>
    public void RequireEqualBackups() =>
        WaitUntil(() => WaitUntilLevel() > 0 && Nodes.Select(BackupOf).Distinct(StringComparer.Ordinal).Count() == 1, "the backups differ");

    /// <summary>Compares the backups. Then it stops each node, and checks its files.</summary>
    public void RequireEqualAndSound()
    {
        RequireEqualBackups();
        foreach (var node in Nodes)
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
            var check = Tool.Run(Repository.NodeBinary, ["check", node.Data]);
            Assert.True(check.ExitCode == ExitCodes.Success, check.Text + check.Errors);
            Assert.Empty(Inventory.FindUnlisted(node.Data));
        }
    }

    private static string BackupOf(ClusterNode node)
    {
        using var client = Connect(node, TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var newest = Directory.GetDirectories(Path.Combine(node.Data, "snapshots")).MaxBy(static path => long.Parse(path.Split('-')[^1]))!;
        return Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(Path.Combine(newest, "state.bin"))));
    }

    /// <summary>Waits until each node by itself has the same entries in a stream.</summary>
    public void RequireEqualStreams(string key)
    {
        WaitUntil(() => WaitUntilLevel() > 0 && _nodes.Select(Digest).Distinct(StringComparer.Ordinal).Count() == 1, $"the nodes have different entries in {key}");

        string Digest(ClusterNode node)
        {
            using var client = new RetryingClient(() => [node]);
            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            var from = "-";
            while (client.Pipeline([["READONLY"], ["XRANGE", key, from, "+", "COUNT", 1_000]])[1] is { Items: [.., var last] } page)
            {
                hash.AppendData(Encoding.UTF8.GetBytes(page.ToString()));
                from = $"({last[0].Text}";
            }

            Assert.True(from != "-", $"{node} has no entries in {key}");
            return Convert.ToHexString(hash.GetCurrentHash());
        }
    }

    /// <summary>Of the keys and values a node has by itself, whoever leads.</summary>
    public static string DigestOf(ClusterNode node) => DigestOf(node.Process);

    /// <inheritdoc cref="DigestOf(ClusterNode)"/>
    public static string DigestOf(NodeProcess node)
    {
        try
        {
            return ReadDigest(node);
        }
        catch (EndOfStreamException)
        {
            // With the small write buffer of these tests, one flush beside a slow reader ends its long answer. No other cause may.
            _ = node.LogWith("too slow, for writes have replaced");
            return ReadDigest(node);
        }
    }

    private static string ReadDigest(NodeProcess node)
    {
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        var only = client.Call("READONLY");
        if (only.IsError)
        {
            throw new ClusterFailureException($"READONLY answers {only}");
        }

        client.Send("KEYS", "*", "WITHVALUES");
        client.Flush();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        client.ReadRawInParts(hash.AppendData);
        return Convert.ToHexStringLower(hash.GetCurrentHash())[..16];
    }

    /// <summary>Waits until the node follows the leader, or is it.</summary>
    public void WaitUntilReachable(ClusterNode node)
    {
        var clock = Stopwatch.StartNew();
        while (node.TryInfo() is not { } info || info.Leader != WaitForLeader().Advertised)
        {
            Require(clock.Elapsed < Patience, $"node {node.Index} finds no leader");
            Thread.Sleep(20);
        }
    }

    /// <summary>Waits until all nodes have applied the same entries.</summary>
    /// <returns>The last one's index.</returns>
    public ulong WaitUntilLevel()
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var infos = _nodes.Select(static node => node.TryInfo()).ToArray();
            if (infos.All(info => info is not null && info.Applied == infos[0]!.Applied && info.Commit == info.Applied))
            {
                return infos[0]!.Applied;
            }

            Require(clock.Elapsed < Patience, "the nodes do not come level");
            Thread.Sleep(50);
        }
    }

    /// <summary>Waits until something is so; where it is not, fails with these words.</summary>
    public void WaitUntil(Func<bool> isSo, string otherwise)
    {
        var clock = Stopwatch.StartNew();
        while (!isSo())
        {
            Require(clock.Elapsed < Patience, otherwise);
            Thread.Sleep(20);
        }
    }

    /// <summary>One command to that node, on a connection of its own, past the proxy.</summary>
    public static RespValue Ask(ClusterNode node, params ReadOnlySpan<RespArgument> words)
    {
        using var client = Connect(node);
        return client.Call(words);
    }

    /// <summary>A client of that node, past the proxy.</summary>
    public static RespClient Connect(ClusterNode node, TimeSpan? timeout = null) => node.Process.Connect(timeout);

    /// <summary>Fails with what every node says and wrote.</summary>
    public void Require(bool condition, string otherwise)
    {
        if (!condition)
        {
            throw new ClusterFailureException($"{otherwise}\n{Describe()}");
        }
    }

    /// <summary>For a failed test: states and the ends of the logs.</summary>
    public string Describe()
    {
        var text = new StringBuilder();
        foreach (var node in _nodes)
        {
            text.Append(node).Append($", {node.Proxy.Strangers} strangers called: ");
            text.AppendJoin(' ', node.TryInfo()?.Fields.Select(static pair => $"{pair.Key}={pair.Value}") ?? ["no answer"]);
            text.Append('\n');
        }

        foreach (var node in _nodes)
        {
            text.Append($"--- {node}, the end of its log:\n").AppendJoin('\n', node.AllLog().Split('\n').TakeLast(25)).Append('\n');
        }

        foreach (var node in _outsiders)
        {
            text.Append($"--- the outsider like {node}, the end of its log:\n").AppendJoin('\n', node.AllLog().Split('\n').TakeLast(25)).Append('\n');
        }

        return text.ToString();
    }

    public void Dispose()
    {
        _isDisposed = true;
        Array.ForEach([.. _nodes, .. _outsiders], static node => node.Dispose());
    }

    private int? CallerOf(int port, int listener)
    {
        ClusterNode[] nodes;
        lock (_neighbors)
        {
            nodes = [.. _neighbors.SelectMany(static cluster => cluster._nodes)];
        }

        var pid = SocketOwners.Find(port, listener, nodes.Where(static node => node.Pid is not null).Select(static node => node.Pid!.Value));
        return pid is null ? null : Array.Find(nodes, node => node.Pid == pid)?.Index;
    }
}

/// <summary>The cluster did not do what it should.</summary>
internal sealed class ClusterFailureException(string message) : Exception(message);
