using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The events of a year of operation, for as long as tests/soak.sh asks. Three distant nodes with TLS, a backup and the scrub serve queues, locks, sessions,
/// an index, a feed and a time series. They begin as the last release, and are upgraded under load.</summary>
public sealed class LongTrialTests : IDisposable
{
    private const int Sites = 3;
    private const int FarSite = 1;
    private const int CalmChaptersMin = 4;

    /// <summary>These end no process, so they do not hide a leak.</summary>
    private static readonly string[] CalmFaults = ["isolate leader", "bridge", "cut some ways", "slow sync", "full disk", "step one clock", "step all clocks", "renew certificates"];

    private static readonly string[] AllFaults = [.. CalmFaults, "kill leader", "kill follower", "kill majority", "kill all", "flip a bit", "copy", "replace oldest"];

    /// <summary>A history is checked and begun anew so often: the checker wants it whole, in memory.</summary>
    private static readonly TimeSpan Chapter = TimeSpan.FromSeconds(40);

    private readonly TempDirectory _directory = new("trial");
    private readonly ClusterCertificates _certificates = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Harness.Cluster _cluster;
    private Random _random = null!;
    private Nemesis _nemesis = null!;
    private SessionLoad _sessions = null!;

    public LongTrialTests() => _cluster = Harness.Cluster.Plan(1, new ClusterOptions
    {
        WithFaults = true,
        Certificates = _certificates,
        Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "known to these three sites only" },
        Arguments = [.. ClusterOptions.Small, "--backup-to", Archive, "--backup-every", "120", "--scrub-interval", "30"],
        ArgumentsOf = static index => ["--availability-zone", $"site-{index % Sites}"],
        Route = static (from, to) => new Route(IsFar(from) == IsFar(to) ? 1 : 25, LossShare: 0.01),
    });

    private string Archive => _directory.Sub("archive");

    public void Dispose()
    {
        _sessions?.Dispose();
        _cluster.Dispose();
        _certificates.Dispose();
        _directory.Dispose();
    }

    [Fact(Explicit = true)]
    public void NoWriteIsLostNoReplyIsWrongAndNothingGrows() => Seeds.Run(nameof(NoWriteIsLostNoReplyIsWrongAndNothingGrows), random =>
    {
        var time = Soak.Time(TimeSpan.Zero);
        StartLastRelease(random);
        _sessions.AddSeries();
        RunChapter(Upgrade);
        do
        {
            RunEach(AllFaults);
        }
        while (_clock.Elapsed < time * 2 / 3);
        RequireLevelUsageUntil(time);
        RequireRestore();
    });

    /// <summary>A node that replaces the oldest one gets its site.</summary>
    private static bool IsFar(int index) => index % Sites == FarSite;

    private void StartLastRelease(Random random)
    {
        var program = Tool.OfVariable("KVNODE_RELEASE_1_4_0", "release 1.4.0");
        _cluster.Nodes[0].Program = program;
        _cluster.Nodes[0].Start();
        _ = _cluster.Join(program);
        _ = _cluster.Join(program);
        _random = random;
        _sessions = new SessionLoad(_cluster, random);
        _nemesis = new Nemesis(_cluster, random);
    }

    private void Upgrade(HistoryLoad load)
    {
        foreach (var node in _cluster.Nodes)
        {
            _nemesis.Do("kill leader", load);
            node.Program = Repository.NodeBinary;
            node.RestartWith();
            load.WaitForProgress();
        }

        _cluster.WaitUntil(() => _cluster.WaitForLeader().TryInfo()?.Fields is { } info && info["raft_cluster_level"] == info["raft_program_level"], "the level does not rise");
    }

    /// <summary>Causes each fault once, in random order.</summary>
    private void RunEach(string[] faults)
    {
        string[] shuffled = [.. faults];
        _random.Shuffle(shuffled);
        var left = new Queue<string>(shuffled);
        while (left.Count > 0)
        {
            RunChapter(load => CauseFaults(load, () => left.TryDequeue(out var fault) ? fault : null));
        }
    }

    /// <param name="next">Gives null when no fault is left.</param>
    private void CauseFaults(HistoryLoad load, Func<string?> next)
    {
        for (var chapter = Stopwatch.StartNew(); chapter.Elapsed < Chapter && next() is { } fault;)
        {
            _nemesis.Do(fault, load);
        }
    }

    private void RequireLevelUsageUntil(TimeSpan end)
    {
        var usage = _cluster.Nodes.ToDictionary(static node => node, static _ => new List<NodeUsage>());
        var processes = _cluster.Nodes.Select(static node => node.Pid).ToList();
        for (var chapters = 0; chapters < CalmChaptersMin || _clock.Elapsed < end; chapters++)
        {
            RunChapter(load => CauseFaults(load, () => CalmFaults[_random.Next(CalmFaults.Length)]));
            foreach (var (node, samples) in usage)
            {
                samples.Add(NodeUsage.Of(node));
                Console.WriteLine($"node {node.Index}: {samples[^1]}");
            }
        }

        _cluster.Require(processes.SequenceEqual(_cluster.Nodes.Select(static node => node.Pid)), "a node has ended without a fault that ends nodes");
        foreach (var (node, samples) in usage)
        {
            NodeUsage.RequireLevel(node, samples);
        }
    }

    private void RunChapter(Action<HistoryLoad> events)
    {
        var load = new HistoryLoad(_cluster, _random, new LoadOptions { Clients = 12, Groups = 6, OperationsPerEpoch = 600 }).Start();
        var queues = new QueueLoad(_cluster, _random).Start();
        _sessions.Start();
        load.WaitForProgress();
        events(load);
        load.StopAndCheck();
        queues.StopAndCheck();
        _sessions.StopAndCheck();
        _cluster.RequireEqualStates();
        StoreFaults.RequireNoDifference(_cluster);
        DeleteKeysOfHistories();
        Console.WriteLine($"{_clock.Elapsed.TotalSeconds:f0} s, {_sessions.Steps} steps: {_nemesis.Summary()}");
    }

    /// <summary>Each history has keys of its own. The data must level off, or the files cannot.</summary>
    private void DeleteKeysOfHistories()
    {
        using var client = new RetryingClient(_cluster);
        foreach (var keys in client.Require("KEYS", "*").Texts().Where(static key => !key.StartsWith(SessionLoad.Prefix, StringComparison.Ordinal)).Chunk(1000))
        {
            _ = client.Require(["DEL", .. keys.Select(static key => (RespArgument)key)]);
        }
    }

    /// <summary>After a clean shutdown the archive must have every acknowledged write.</summary>
    private void RequireRestore()
    {
        _cluster.RequireEqualAndSound();
        var check = Tool.Run(Repository.NodeBinary, ["check", Archive], timeout: TimeSpan.FromMinutes(10));
        Assert.True(check.ExitCode == ExitCodes.Success, check.Text + check.Errors);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", Archive, "--data", _directory.Sub("restored")], timeout: TimeSpan.FromMinutes(10));
        using var restored = NodeProcess.Start(_directory.Sub("restored"));
        using var client = restored.Connect(TimeSpan.FromMinutes(1));
        _sessions.RequireAll(words => client.Call(words));
    }
}
