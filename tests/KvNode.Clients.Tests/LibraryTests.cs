using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>All libraries at once, on one node and on clusters whose leaders are killed when each library uses them.</summary>
public sealed class LibraryTests(Libraries libraries) : IClassFixture<Libraries>
{
    public static TheoryData<string> Names { get; } = [.. Libraries.Programs.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void WorksUnchangedThroughAFailover(string name) => libraries.RequireSuccess(name);

    [Fact]
    public Task StackExchangeWorksUnchangedThroughAFailover() => libraries.StackExchange;

    [Fact]
    public Task StackExchangeFindsTheLeaderAtSentinelPorts() => libraries.StackExchangeAtSentinels.WaitAsync(Nodes.Patience, TestContext.Current.CancellationToken);

    [Fact]
    public Task TheDistributedCacheWorksUnchangedThroughAFailover() => libraries.DistributedCache;
}

/// <summary>The libraries, each in a program of its own; that of .NET runs here.</summary>
public sealed class Libraries : IAsyncLifetime
{
    private static readonly string Scripts = Path.Combine(Repository.Root, "tests/KvNode.Clients.Tests/scripts");
    internal static readonly string Installed = Path.Combine(Repository.Root, "artifacts/clients");

    private readonly Dictionary<string, ChildProcess> _running = [];
    private readonly CancellationTokenSource _end = new();
    private Nodes? _nodes;

    /// <summary>Names of libraries, and how to run their programs. Those with one more word meet a cluster that looks like a Redis
    /// Cluster. The scripts <c>sentinel_port</c> get the Sentinel ports of a cluster with a password.</summary>
    public static Dictionary<string, string[]> Programs { get; } = new(StringComparer.Ordinal)
    {
        ["ioredis"] = ["node", "ioredis.js"],
        ["redis"] = ["node", "redis.js"],
        ["redis with its cache"] = ["node", "redis_cache.js"],
        ["redlock"] = ["node", "redlock.js"],
        ["rate-limiter-flexible"] = ["node", "rate-limiter-flexible.js"],
        ["connect-redis"] = ["node", "connect-redis.js"],
        ["redis-py"] = ["/usr/bin/python3", "redis_py.py"],
        ["redis-py's locks"] = ["/usr/bin/python3", "redis_py_lock.py"],
        ["redis-cli"] = ["bash", "redis-cli.sh"],
        ["ioredis for clusters"] = ["node", "ioredis_leader.js", "cluster"],
        ["ioredis for Sentinels"] = ["node", "ioredis_leader.js", "sentinel"],
        ["redis-py for clusters"] = ["/usr/bin/python3", "redis_py_leader.py", "cluster"],
        ["redis-py for Sentinels"] = ["/usr/bin/python3", "redis_py_leader.py", "sentinel"],
        ["ioredis at Sentinel ports"] = ["node", "sentinel_port.js", "ioredis"],
        ["redis at Sentinel ports"] = ["node", "sentinel_port.js", "redis"],
        ["redis-py at Sentinel ports"] = ["/usr/bin/python3", "sentinel_port.py"],
        ["redis-rb at Sentinel ports"] = ["ruby", "sentinel_port.rb"],
        ["Valkey GLIDE"] = ["node", "glide.js"],
        ["Valkey GLIDE for clusters"] = ["node", "glide.js", "cluster"],
        ["@upstash/redis"] = ["node", "upstash.js"],
        ["Socket.IO"] = ["node", "socket_io.js"],
        ["Redis's exporter"] = ["/usr/bin/python3", "exporter.py"],
        ["BullMQ"] = ["node", "bullmq.js"],
        ["Celery"] = ["/usr/bin/python3", "celery_jobs.py"],
        ["RQ"] = ["/usr/bin/python3", "rq_jobs.py"],
        ["Sidekiq"] = ["ruby", "sidekiq_jobs.rb"],
    };

    internal Task StackExchange { get; private set; } = Task.CompletedTask;

    internal Task StackExchangeAtSentinels { get; private set; } = Task.CompletedTask;

    internal Task DistributedCache { get; private set; } = Task.CompletedTask;

    internal static bool AreInstalled => File.Exists(Path.Combine(Installed, "installed"));

    public async ValueTask InitializeAsync()
    {
        _nodes = new Nodes();
        var (ready, cacheReady) = (new TaskCompletionSource(), new TaskCompletionSource());
        StackExchange = Task.Run(() => StackExchangeUser.RunAsync(_nodes.Single.Port, _nodes.Cluster.Ports, ready));
        DistributedCache = Task.Run(() => DistributedCacheUser.RunAsync(_nodes.Single.Port, _nodes.Cluster.Ports, cacheReady));
        var sentinelReady = new TaskCompletionSource();
        StackExchangeAtSentinels = Task.Run(() => StackExchangeUser.FollowSentinelsAsync(_nodes.Guarded.SentinelPorts, sentinelReady, _end.Token));
        if (AreInstalled)
        {
            foreach (var (name, command) in Programs)
            {
                _running[name] = Start(command);
            }
        }

        // A program that has failed is not waited for: its test says why.
        await Task.WhenAny(ready.Task, StackExchange);
        await Task.WhenAny(cacheReady.Task, DistributedCache);
        await Task.WhenAny(sentinelReady.Task, StackExchangeAtSentinels, Task.Delay(Nodes.Patience, _end.Token));
        await WaitUntilReadyAsync(_running.Values);
        await Task.WhenAll(Task.Run(_nodes.Cluster.KillLeader), Task.Run(_nodes.RedisCluster.KillLeader), Task.Run(_nodes.Guarded.KillLeader));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var (_, program) in _running)
        {
            program.Dispose();
        }

        await _end.CancelAsync();
        _end.Dispose();
        _nodes?.Dispose();
    }

    internal static Task WaitUntilReadyAsync(IEnumerable<ChildProcess> programs) => Task.WhenAll(programs.Select(static program => Task.Run(
        () => SpinWait.SpinUntil(() => program.HasExited || program.OutputText.Contains("ready", StringComparison.Ordinal), Nodes.Patience))));

    internal static void RequireInstalled()
    {
        if (!AreInstalled)
        {
            TestSkip.ForMissingTool("client libraries missing: tests/clients.sh installs them if Node.js 26 or micromamba is there");
        }
    }

    /// <summary>Runs a script with the libraries that it may need.</summary>
    /// <param name="httpPort">Of a node.</param>
    internal static ChildProcess Run(int httpPort, string program, string script, params string[] arguments) => new(new ChildStart
    {
        Program = program,
        Arguments = [Path.Combine(Scripts, script), .. arguments],
        Environment = new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["NODE_PATH"] = Path.Combine(Installed, "node_modules"),
            ["CLIENTS"] = Installed,
            ["HTTP_URL"] = $"http://127.0.0.1:{httpPort}",
            ["PYTHONDONTWRITEBYTECODE"] = "1",
            ["KVNODE_JOBS"] = Soak.IsOn ? "10000" : "0",
        },
    });

    internal void RequireSuccess(string name)
    {
        RequireInstalled();
        var program = _running[name];
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
    }

    private ChildProcess Start(string[] command)
    {
        var cluster = command.Length > 2 ? _nodes!.RedisCluster : _nodes!.Cluster;
        var ports = command[1].StartsWith("sentinel_port", StringComparison.Ordinal) ? _nodes.Guarded.SentinelPorts : [_nodes.Single.Port, .. cluster.Ports[1..]];
        return Run(_nodes.HttpPort, command[0], command[1], [.. command[2..], .. ports.Select(static port => $"{port}")]);
    }
}
