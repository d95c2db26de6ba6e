using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Two real builds of the same sources in one cluster: the next one has a higher cluster level and one command more.</summary>
public sealed class UpgradeTests
{
    private const int JoinRefused = 76;
    private const int Level = 8;
    private const int NextLevel = Level + 1;

    [Fact]
    public void ClustersOfDifferentLevelsDoNotMeet()
    {
        using var sharded = new ShardedCluster();
        var (older, newer) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);
        newer.Program = Repository.NextNodeBinary;
        newer.RestartWith();
        sharded.WaitUntil(() => Text(newer, "raft_cluster_level") == $"{NextLevel}", "the level does not rise");
        Assert.Contains("upgrade the older one", ShardedCluster.Meet(older, newer).Text, StringComparison.Ordinal);
        Assert.Contains("upgrade the older one", ShardedCluster.Meet(newer, older).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void NodesAreUpgradedOneByOneUnderLoadAndTheNewCommandWorksWhenAllAre()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        ClusterNode[] order = [.. cluster.Nodes.Where(node => node != leader), leader];
        for (var i = 0; i < order.Length; i++)
        {
            var node = order[i];
            using (var others = new SteadyClients(cluster.Nodes.Where(other => other != node)))
            {
                others.WaitForProgress();
                node.Program = Repository.NextNodeBinary;
                node.RestartWith();
                cluster.WaitUntilReachable(node);
                others.WaitForProgress();
                others.StopAndCheck();
            }

            if (i < order.Length - 1)
            {
                var oldest = Text(node, "raft_level_held_back_by");
                Assert.StartsWith("node ", oldest, StringComparison.Ordinal);
                Assert.Equal(
                    $"-ERR 'setlevel' needs cluster level {NextLevel}; {oldest} is at {Level}",
                    Harness.Cluster.Ask(node, "SETLEVEL", "k").ToString());
            }
        }

        foreach (var node in cluster.Nodes)
        {
            cluster.WaitUntil(() => Text(node, "raft_cluster_level") == $"{NextLevel}", $"node {node.Index} does not come to the next level");
            Assert.Equal("+OK", Harness.Cluster.Ask(node, "SETLEVEL", $"k{node.Index}").ToString());
            Assert.Equal($"\"{NextLevel}\"", Harness.Cluster.Ask(node, "GET", $"k{node.Index}").ToString());
        }

        cluster.RequireEqualStates();
        AnOlderProgramIsToldWhatItNeeds(cluster);
    }

    [Fact]
    public void TheErrorOfANewCommandNamesTheHold()
    {
        using var directory = new TempDirectory("hold");
        using var node = NodeProcess.Start(
            new NodeOptions { DataDirectory = directory.Path, Program = Repository.NextNodeBinary, Arguments = ["--hold-cluster-level", $"{Level}"] });
        using var client = node.Connect();
        Assert.Matches(
            $"^-ERR 'setlevel' needs cluster level {NextLevel}; node .* is at {Level}; this node runs with --hold-cluster-level {Level}$", client.Text("SETLEVEL", "k"));
    }

    private static void AnOlderProgramIsToldWhatItNeeds(Harness.Cluster cluster)
    {
        var member = cluster.SomeFollower(cluster.WaitForLeader());
        Assert.Equal(ExitCodes.Success, member.Terminate());
        member.Program = Repository.NodeBinary;
        member.Spawn();
        Assert.Equal(JoinRefused, member.WaitForExit());
        Assert.Contains($"the cluster is at level {NextLevel} and this program knows level {Level}", member.AllLog(), StringComparison.Ordinal);
        Assert.Equal(JoinRefused, Tool.Run(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", member.Data]).ExitCode);

        var joiner = cluster.Add();
        joiner.Spawn(cluster.WaitForLeader().Advertised);
        Assert.Equal(JoinRefused, joiner.WaitForExit());
        Assert.Contains("start a newer version of kvnode", joiner.AllLog(), StringComparison.Ordinal);
    }

    private static string Text(ClusterNode node, string field) => node.TryInfo()?.Fields[field] ?? "";

    /// <summary>One client at each of these nodes that writes and reads without a pause, and accepts no error.</summary>
    private sealed class SteadyClients : IDisposable
    {
        private readonly List<Thread> _threads = [];
        private readonly long[] _rounds;
        private volatile string? _failure;
        private volatile bool _stops;

        public SteadyClients(IEnumerable<ClusterNode> nodes)
        {
            ClusterNode[] served = [.. nodes];
            _rounds = new long[served.Length];
            for (var i = 0; i < served.Length; i++)
            {
                var (node, number) = (served[i], i);
                _threads.Add(new Thread(() => Run(node, number)) { IsBackground = true });
                _threads[i].Start();
            }
        }

        public void WaitForProgress()
        {
            var before = Rounds();
            SpinWait.SpinUntil(
                () => _failure is not null || Rounds().Zip(before).All(static pair => pair.First > pair.Second + 20), TimeSpan.FromSeconds(60));
            Assert.Null(_failure);
        }

        public void StopAndCheck()
        {
            _stops = true;
            _threads.ForEach(static thread => thread.Join());
            Assert.Null(_failure);
        }

        public void Dispose() => _stops = true;

        private long[] Rounds() => [.. _rounds.Select((_, i) => Volatile.Read(ref _rounds[i]))];

        private void Run(ClusterNode node, int number)
        {
            try
            {
                using var client = Harness.Cluster.Connect(node, TimeSpan.FromSeconds(30));
                while (!_stops)
                {
                    var value = $"{_rounds[number]}";
                    var (set, get) = (client.Text("SET", $"steady{node.Index}", value), client.Text("GET", $"steady{node.Index}"));
                    if (set != "+OK" || get != $"\"{value}\"")
                    {
                        _failure = $"a client of node {node.Index} was answered {set} and {get} for {value}";
                        return;
                    }

                    _ = Interlocked.Increment(ref _rounds[number]);
                }
            }
            catch (Exception e) when (e is IOException or TimeoutException or System.Net.Sockets.SocketException)
            {
                _failure = $"a client of node {node.Index}: {e.Message}";
            }
        }
    }
}
