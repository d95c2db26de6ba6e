using KvNode.Testing;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Libraries that know one address: that of a TCP balancer before the nodes' <c>--balancer-addr</c>.</summary>
public sealed class BalancerTests : IDisposable
{
    private readonly TempDirectory _directory = new("balancer");
    private readonly List<IDisposable> _owned = [];
    private readonly List<(string Name, ChildProcess Process)> _programs = [];

    public void Dispose()
    {
        _programs.ForEach(static program => program.Process.Dispose());
        _owned.ForEach(static one => one.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public async Task EveryClientWritesAtAnyNodeAndOutlivesItsOwn()
    {
        Libraries.RequireInstalled();
        var (cluster, ports) = StartCluster("nodes");

        // With a balancer of its own, each program has connections to the node that dies.
        Balancer[] balancers = [.. Enumerable.Range(0, 4).Select(_ => Own(new Balancer(ports)))];
        Run("node", "balancer.js", balancers[0].Port);
        Run("/usr/bin/python3", "balancer.py", balancers[1].Port);
        Run("ruby", "balancer.rb", balancers[2].Port);
        var databases = new List<IDatabase>();
        for (var i = 0; i < 45; i++)
        {
            var configuration = StackExchangeUser.Configuration([balancers[3].Port], i < 15 ? "resp2" : "resp3");
            databases.Add(Own(await ConnectionMultiplexer.ConnectAsync(configuration)).GetDatabase());
            Assert.True(await databases[i].SetAddAsync("se", $"before {i}"));
        }

        await Libraries.WaitUntilReadyAsync(_programs.Select(static program => program.Process));
        cluster.KillLeader();
        Array.ForEach(balancers, balancer => balancer.Remove(ports[0]));
        using var patience = new CancellationTokenSource(Nodes.Patience);
        await Task.WhenAll(databases.Select((database, i) => AddAsync(database, $"after {i}", patience.Token)));
        Assert.Equal(90, cluster.Ask("SCARD", "se").Integer);
        RequireSuccess();
    }

    /// <summary>The balancer has no health check, so it keeps choosing the nodes that have left.</summary>
    [Fact]
    public async Task IoredisCountsExactlyWhileShardsAreAddedAndDrained()
    {
        Libraries.RequireInstalled();
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        var nodes = Array.ConvertAll(
            ports, port => Own(Nodes.Start(_directory.Sub($"{port}"), "--cluster-mode", "--balancer-addr", $"127.0.0.1:{port}", "--leader-wait", "60000")));
        var addresses = Array.ConvertAll(nodes, static node => $"127.0.0.1:{node.Port}");
        var targets = ports[..1];
        Run("node", "resend.js", Own(new Balancer(() => Volatile.Read(ref targets))).Port);
        await Libraries.WaitUntilReadyAsync([_programs[0].Process]);

        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "add", addresses[0], addresses[1], "--accept", "meet"], timeout: Nodes.Patience);
        Volatile.Write(ref targets, ports[..2]);
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "add", addresses[0], addresses[2], "--accept", "meet"], timeout: Nodes.Patience);
        Volatile.Write(ref targets, ports);
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "drain", .. addresses[1..]], timeout: Nodes.Patience);
        using var admin = nodes[0].Connect();
        Assert.Equal("+OK", admin.Text("SET", "over", "1"));
        RequireSuccess();
        Console.WriteLine(_programs[0].Process.OutputText);
    }

    /// <summary>These programs demand each message and each job, which no library promises when its connection breaks. So the balancers of their
    /// failover leave out the node that dies. Their part for a single node runs on all three of another cluster.</summary>
    [Fact(Explicit = true)]
    public async Task EveryLibraryKeepsItsPromisesThroughAFailover()
    {
        Libraries.RequireInstalled();
        var calm = Own(new Balancer(StartCluster("calm").Ports)).Port;
        var (cluster, ports) = StartCluster("failing");
        var first = Own(new Balancer(ports[1..])).Port;
        var second = Own(new Balancer(ports[1..])).Port;
        foreach (var command in Libraries.Programs.Values.Where(TakesOneAddress))
        {
            Run(command[0], command[1], calm, first, second);
        }

        Array.ForEach(["langgraph.js", "langchain.js", "redis-om.js"], script => Run("node", script, first));
        Run(Tool.OfVariable("REDISVL_PYTHON", "Python with RedisVL"), "redis_vl.py", first);
        Run(Tool.OfVariable("REDIS_OM_PYTHON", "Python with Redis OM"), "redis_om_models.py", first);
        var ready = new TaskCompletionSource();
        var cacheReady = new TaskCompletionSource();
        var stackExchange = Task.Run(() => StackExchangeUser.RunAsync(calm, [first], ready));
        var cache = Task.Run(() => DistributedCacheUser.RunAsync(calm, [first, first], cacheReady));
        await Task.WhenAll(Task.WhenAny(ready.Task, stackExchange), Task.WhenAny(cacheReady.Task, cache));
        await Libraries.WaitUntilReadyAsync(_programs.Select(static program => program.Process));
        cluster.KillLeader();
        Run(Tool.OfVariable("ARQ_PYTHON", "Python with arq"), "arq_jobs.py", Soak.IsOn ? 10_000 : 100, first, second);
        await Task.WhenAll(stackExchange, cache);
        RequireSuccess();
    }

    /// <summary>The others discover nodes, use HTTP, or measure each node.</summary>
    private static bool TakesOneAddress(string[] command) =>
        command is [_, not ("upstash.js" or "exporter.py")] && !command[1].StartsWith("sentinel_port", StringComparison.Ordinal);

    private static async Task AddAsync(IDatabase database, string member, CancellationToken patience)
    {
        while (true)
        {
            try
            {
                _ = await database.SetAddAsync("se", member);
                return;
            }
            catch (Exception e) when (e is RedisConnectionException or RedisTimeoutException)
            {
                await Task.Delay(20, patience);
            }
        }
    }

    private (ClusterOfThree Cluster, int[] Ports) StartCluster(string name)
    {
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        return (Own(new ClusterOfThree(_directory.Sub(name), hasSentinels: false, ArgumentsOf)), ports);

        string[] ArgumentsOf(int node) => ["--balancer-addr", $"127.0.0.1:{ports[node]}", "--leader-wait", "60000", "--election-timeout", "3000"];
    }

    private T Own<T>(T one)
        where T : IDisposable
    {
        _owned.Insert(0, one);
        return one;
    }

    private void Run(string interpreter, string script, params int[] arguments) =>
        _programs.Add((script, Libraries.Run(0, interpreter, script, Array.ConvertAll(arguments, static number => $"{number}"))));

    private void RequireSuccess() => Assert.All(_programs, static program =>
        Assert.True(program.Process.WaitForExit(Nodes.Patience) == 0, $"{program.Name}: {program.Process.ErrorText}{program.Process.OutputText}"));
}
