using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Each node answers as <see cref="SearchCorpus"/> does while leaders die, and all end with the same records.</summary>
public sealed class SearchModelTests : IDisposable
{
    // An HNSW field uses its sign codes among more than 10,000 candidates.
    private const int EnglishKeys = 11_000;
    private const int OtherKeys = 1_500;

    private readonly Harness.Cluster _cluster = Plan(1, new ClusterOptions { Arguments = [] });
    private readonly List<SearchCorpus> _corpora = [];
    private readonly RetryingClient _client;

    public SearchModelTests() => _client = new RetryingClient(_cluster);

    private static string LastRelease => Tool.OfVariable("KVNODE_RELEASE_1_6_0", "release 1.6.0");

    public void Dispose()
    {
        _client.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void QueriesAnswerAsTheModelWhileLeadersDie() => Seeds.Run(nameof(QueriesAnswerAsTheModelWhileLeadersDie), random =>
    {
        StartNodes(Repository.NodeBinary, random);
        AddLanguages(random);
        var clock = Stopwatch.StartNew();
        do
        {
            var leader = _cluster.WaitForLeader();
            var killAt = leader.TryInfo()?.Applied + 2;
            Parallel.Invoke(() => _corpora.ForEach(corpus => corpus.Change(_client, writes: 1500)), () => KillAt(leader, killAt));
            ChangeAndCompare();
            _cluster.Heal();
        }
        while (clock.Elapsed < Soak.Time(TimeSpan.Zero));
        RequireEqualNodes();
    });

    [Fact(Explicit = true)]
    public void IndexesOfTheLastReleaseAnswerThroughAnUpgrade() => Seeds.Run(nameof(IndexesOfTheLastReleaseAnswerThroughAnUpgrade), random =>
    {
        StartNodes(LastRelease, random);
        AddLanguages(random);
        UpgradeAllButTheFirst();
        UpgradeTheFirst();
        _cluster.Heal();
        RequireEqualNodes();
    });

    /// <summary>An index of level 3 has no vector codes and no counts for scores. The leader adds them when the level rises.</summary>
    [Fact(Explicit = true)]
    public void AnIndexOfLevel3GainsItsRecordsWhileALeaderDies() => Seeds.Run(nameof(AnIndexOfLevel3GainsItsRecordsWhileALeaderDies), random =>
    {
        var first = _cluster.Nodes[0];
        var withoutHold = first.Arguments;
        first.Arguments = [.. withoutHold, "--hold-cluster-level", "3"];
        StartNodes(Tool.OfVariable("KVNODE_RELEASE_1_5_0", "release 1.5.0"), random);
        foreach (var node in _cluster.Nodes)
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
            node.Program = Repository.NodeBinary;
        }

        first.Arguments = withoutHold;
        _cluster.Heal();
        var leader = _cluster.WaitForLeader();

        // No client writes, so these entries are among more than ten steps.
        KillAt(leader, leader.TryInfo()?.Applied + 2);
        ChangeAndCompare();
        _cluster.Heal();
        AddLanguages(random);
        RequireEqualNodes();
    });

    /// <summary>Kills the node when it has applied this entry, or when no more entries come.</summary>
    private static void KillAt(ClusterNode node, ulong? index)
    {
        var isThere = SpinWait.SpinUntil(() => node.TryInfo()?.Applied >= index, TimeSpan.FromSeconds(10));
        node.Kill9();
        Console.WriteLine($"node {node.Index} dies {(isThere ? "at" : "before")} entry {index}");
    }

    private void StartNodes(string program, Random random)
    {
        _cluster.Nodes[0].Program = program;
        _cluster.Nodes[0].Start();
        _ = _cluster.Join(program);
        _ = _cluster.Join(program);
        Add(new SearchCorpus(random, "english", [["runs", "running"], ["shoes"], ["university", "universities", "universe"], ["happy", "happiness"], ["cats"]], EnglishKeys));
    }

    private void UpgradeAllButTheFirst()
    {
        foreach (var node in _cluster.Nodes.Skip(1))
        {
            node.Program = Repository.NodeBinary;
            node.RestartWith();
            ChangeAndCompare();
        }
    }

    private void UpgradeTheFirst()
    {
        var first = _cluster.Nodes[0];
        Assert.Equal(ExitCodes.Success, first.Terminate());
        var leader = _cluster.WaitForLeader();
        first.Program = Repository.NodeBinary;
        first.Spawn();
        _cluster.WaitUntil(() => leader.TryInfo()?.Fields is { } info && info["raft_cluster_level"] == info["raft_program_level"], "the level does not rise");
    }

    private void AddLanguages(Random random)
    {
        Add(new SearchCorpus(random, "german", [["häuser", "hauses"], ["kinder", "kindes"], ["bücher"], ["katze", "katzen"], ["wälder"]], OtherKeys, priceMax: 70));
        Add(new SearchCorpus(random, "chinese", [["法律"], ["北京"], ["学习"], ["计算机"], ["猫"], ["人工智能"]], OtherKeys, priceMax: 90));
    }

    private void Add(SearchCorpus corpus)
    {
        corpus.Fill(_client);
        Assert.Matches("^(OK|Index already exists)$", _client.Call(corpus.Create).Text);
        _corpora.Add(corpus);
    }

    private void ChangeAndCompare()
    {
        foreach (var node in _cluster.Nodes.Where(static node => node.IsServing))
        {
            using var reader = new RetryingClient(() => [node]);
            foreach (var corpus in _corpora)
            {
                corpus.Change(_client, writes: 50);
                corpus.Compare(reader);
            }
        }
    }

    private void RequireEqualNodes()
    {
        ChangeAndCompare();
        Assert.All(_corpora, static corpus => Assert.InRange(corpus.Recall, 0.9, 1));
        _cluster.RequireEqualAndSound();
    }
}
