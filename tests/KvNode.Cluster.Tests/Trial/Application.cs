using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>The clients of the long trial. All are plain clients at the one address, except the workers of queues and the reader of the feed,
/// which the manual sends to the anchor shard.</summary>
internal sealed class Application : IDisposable
{
    /// <summary>The keys of the histories that have a hash tag, and those of the <see cref="FrontLoad"/>.</summary>
    public const string SpreadKeys = "{* spread:*";

    public const string LooseKeys = "spread:loose:*";

    /// <summary>These keys are written under the last release, and stay to the end.</summary>
    private const string Lasting = "spread:lasting:";

    private const string StablePattern = Lasting + "stable:*";

    private static readonly string[] Stable = [.. Enumerable.Range(0, 120).Select(static i => $"{Lasting}stable:{i:D3}")];

    private static readonly string[] KeptPrefixes = [SessionLoad.Prefix, Lasting, FullCache.Prefix, JobQueue.Prefix];

    private readonly Deployment _deployment;
    private readonly Random _random;
    private readonly SessionLoad _sessions;
    private readonly LargeValues _large = new(Lasting + "large:");
    private readonly FullCache _cache;
    private readonly JobQueue _jobs = new();
    private FrontLoad[] _fronts = [];
    private int _chapters;

    public Application(Deployment deployment, Random random)
    {
        _deployment = deployment;
        _random = random;
        _cache = new FullCache(deployment.Sharded);
        _sessions = new SessionLoad(deployment.First, deployment.Connect, random);
        _sessions.AddSeries();
        using var client = new RetryingClient(deployment.Connect);
        Assert.DoesNotContain(client.Pipeline([.. Stable.Select(static RespArgument[] (key) => ["SET", key, 1])]), static reply => reply.IsError);
        _large.WriteAll(client);
    }

    /// <summary>The cache and the queue have keys by now. The cluster's limit is above all that the trial stores.</summary>
    public void DefineNamespaces()
    {
        using var client = new RetryingClient(_deployment.Connect);
        _ = client.Require("CONFIG", "SET", "maxmemory", "2gb", "namespace-cache", FullCache.Namespace, "namespace-jobs", JobQueue.Namespace);
    }

    /// <summary>Runs the clients during some events, and checks all that they have seen.
    /// Each chapter has histories of its own, because a checker wants them whole, in memory.</summary>
    public void RunChapter(Action<HistoryLoad> events)
    {
        var options = new LoadOptions { Clients = 12, Groups = 6, OperationsPerEpoch = 600, Address = _deployment.Connect };
        var load = new HistoryLoad(_deployment.First, _random, options).Start();
        var queues = new QueueLoad(_deployment.First, _random).Start();
        var cache = StartAs(AclFiles.CacheUser, _cache.ClientOf);
        _fronts = [StartFrontLoad(), cache, StartAs(AclFiles.JobsUser, _jobs.ClientOf)];
        _sessions.Start();
        load.WaitForProgress();
        events(load);
        _cache.WaitForEvictions(cache);
        Array.ForEach(_fronts, static front => front.WaitForRounds(1));
        load.StopAndCheck();
        queues.StopAndCheck();
        Array.ForEach(_fronts, static front => front.StopAndCheck());
        _sessions.StopAndCheck();
        foreach (var shard in _deployment.Sharded.Shards)
        {
            shard.RequireEqualStates();
            StoreFaults.RequireNoDifference(shard);
            _deployment.Users.RequireAt(shard);
            DeleteKeysOfHistories(shard);
        }
    }

    /// <summary>Compares the lasting keys of a server with the acknowledged writes.</summary>
    public void RequireAll(Func<RespArgument[], RespValue> ask)
    {
        _sessions.RequireAll(ask);
        _large.RequireAll(ask);
        _jobs.RequireAll(ask);
        Assert.Equal(Stable, ask(["KEYS", StablePattern]).Texts());
    }

    public override string ToString() => $"{_chapters} chapters, {_sessions.Steps} steps of sessions, {_large.Writes} writes of 1 MB, {_cache}, {_jobs}";

    public void Dispose()
    {
        Array.ForEach(_fronts, static front => front.Dispose());
        _sessions.Dispose();
    }

    /// <summary>The data must level off, or the files cannot. A shard deletes keys of several slots only one by one.</summary>
    private static void DeleteKeysOfHistories(Harness.Cluster shard)
    {
        using var client = new RetryingClient(shard);
        var passing = client.Require("KEYS", "*").Texts()
            .Where(static key => !Array.Exists(KeptPrefixes, prefix => key.StartsWith(prefix, StringComparison.Ordinal)));
        foreach (var keys in passing.Chunk(1000))
        {
            Assert.DoesNotContain(client.Pipeline([.. keys.Select(static RespArgument[] (key) => ["DEL", key])]), static reply => reply.IsError);
        }
    }

    private FrontLoad StartAs(string user, Func<FrontLoad, IFrontClient> clientOf)
    {
        var load = new FrontLoad(_deployment.Sharded, timeout => _deployment.ConnectAs(user, timeout));
        load.Start(_random, clientOf(load));
        return load;
    }

    private FrontLoad StartFrontLoad()
    {
        var load = new FrontLoad(_deployment.Sharded, _deployment.Connect);
        var number = ++_chapters;
        var (passing, growing) = (new KeyChain($"spread:passing:{number}:", window: 6), new KeyChain($"spread:growing:{number}:", window: null));
        string[] lists = [.. "abc".SelectMany(tag => (string[])[$"spread:loose:{number}:{{{tag}}}", $"spread:strict:{number}:{{{tag}}}", $"anchored:{number}:{tag}"])];
        load.Start(_random, new ChainWriter(load, passing), new ChainReader(load, passing));
        load.Start(_random, new ChainWriter(load, growing), new ChainFollower(load, growing));
        load.Start(_random, new ListWriter(load, lists), new StableScanner(load, StablePattern, Stable), _large.ClientOf(load), new FormerUser(_deployment.Users, load));
        return load;
    }
}
