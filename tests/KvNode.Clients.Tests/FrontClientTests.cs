using KvNode.Testing;
using Medallion.Threading.Redis;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Libraries with their settings for one Redis, at the balancer ports of three shards with <c>spread-keys</c>.</summary>
public sealed class FrontClientTests(ThreeShards shards) : IClassFixture<ThreeShards>, IDisposable
{
    /// <summary>These need another interpreter, which a variable names. Their own tests say so if it is missing.</summary>
    private static readonly (string Variable, string Script)[] PythonSearchers = [("REDISVL_PYTHON", "redis_vl.py"), ("REDIS_OM_PYTHON", "redis_om_models.py")];

    private static readonly string[] NodeSearchers = ["langgraph.js", "langchain.js", "redis-om.js"];

    /// <summary>These would miss a reply or a message. A plain pop would lose its job, and BullMQ counts a job as failed at <c>-UNKNOWN</c>.</summary>
    private static readonly string[] NeedEachReply = ["Sidekiq", "Celery", "RQ", "BullMQ", "ioredis", "redis", "redis-py"];

    private readonly Dictionary<string, ChildProcess> _programs = new(StringComparer.Ordinal);

    public void Dispose() => _programs.Values.ToList().ForEach(static program => program.Dispose());

    /// <summary>Sessions, caches, limits and counters are spread. Queues, locks and indexes are anchored.</summary>
    [Fact]
    public async Task AllApplicationsKeepTheirPromisesWhileSlotsMoveAndTheAnchorShardsLeaderDies()
    {
        Libraries.RequireInstalled();
        Flush();
        var (anchor, second, third) = (shards.BalancerPorts[0], shards.BalancerPorts[1], shards.BalancerPorts[2]);

        // Its --bigkeys reads all keys, and would not catch up with those of the others. Then it loads without a pause, so it waits for them.
        var cli = Start("redis-cli", third, second, anchor);
        await Libraries.WaitUntilReadyAsync([cli]);
        cli.SetStalled(true);
        foreach (var name in Libraries.Programs.Keys.Where(IsPlainClient).Except(["redis-cli"], StringComparer.Ordinal))
        {
            _ = NeedEachReply.Contains(name, StringComparer.Ordinal) ? Start(name, anchor, second, third) : Start(name, third, second, anchor);
        }

        StartSearchersAndArq();
        Task[] users =
        [
            await BeginAsync(ready => StackExchangeUser.RunAsync(third, [second], ready)),
            await BeginAsync(ready => DistributedCacheUser.RunAsync(anchor, [third, second], ready)),
            await BeginWithoutErrorAsync(second, NRedisStackTests.Use),
            await BeginWithoutErrorAsync(third, RedisOmTests.Use),
            await BeginWithoutErrorAsync(second, PassLock),
        ];
        await Libraries.WaitUntilReadyAsync(_programs.Values);
        cli.SetStalled(false);
        await RequireSuccessAsync(users, dyingShards: [0, 2]);
    }

    [Fact]
    public async Task WorkersAndSubscribersAtOtherShardsMissNothingWhileSlotsMoveAndTheirOwnLeaderDies()
    {
        Libraries.RequireInstalled();
        Flush();
        Array.ForEach(NeedEachReply, name => Start(name, shards.BalancerPorts[0], shards.BalancerPorts[2], shards.BalancerPorts[1]));
        await Libraries.WaitUntilReadyAsync(_programs.Values);
        await RequireSuccessAsync(users: [], dyingShards: [1]);
    }

    /// <summary><c>cache.clear()</c> is a FLUSHDB, so all spread keys must be loose.</summary>
    [Fact]
    public void DjangosCacheWithLooseKeysGivesTheResultsOfOneNode()
    {
        var python = Tool.OfVariable("DJANGO_PYTHON", "Python with Django and redis-py");
        WithAllKeysLoose(() => RequireResultsOfOneNode(python, "django_cache.py"));
    }

    /// <summary>The program sends FLUSHALL too.</summary>
    [Fact]
    public void FiltersAndTimeSeriesWorkAtAnotherShardsNode()
    {
        Libraries.RequireInstalled();
        Flush();
        WithAllKeysLoose(() =>
        {
            using var program = Run("node", "redis-types.js", shards.BalancerPorts[1]);
            _ = OutputOf(program);
        });
    }

    [Fact]
    public void ServersOfSocketIoAtAllShardsGiveTheResultsOfOneNode()
    {
        Libraries.RequireInstalled();
        RequireResultsOfOneNode("node", "socket_io_servers.js");
    }

    /// <summary>The adapter of Socket.IO handles no error of PUBLISH, so its server would end.</summary>
    [Fact]
    public void APublishAnswersZeroWhileTheShardOfTheChannelsIsDown()
    {
        using var directory = new TempDirectory("publish");
        var port = Ports.Free();
        using var first = Nodes.Start(directory.Sub("first"), "--cluster-mode");
        using var second = Nodes.Start(directory.Sub("second"), "--meet", "wait", "--balancer-addr", $"127.0.0.1:{port}", "--leader-wait", "500");
        using var admin = second.Connect();
        using var client = new RespClient(port, Nodes.Patience);
        ClusterOfThree.Until(() => !admin.Call("CLUSTER", "MEET", "127.0.0.1", first.Port).IsError, "the shards do not meet");
        ClusterOfThree.Until(() => !client.Call("SET", "key", "value").IsError, "the balancer port does not reach the first shard");

        // A client that may send its message again would get the same reply at its bound, and then lose its connection.
        Assert.Equal("+OK", client.Text("CLIENT", "SETINFO", "LIB-NAME", "ioredis"));

        // The first message is in flight when the link ends, and the second one finds no link.
        first.Freeze();
        Assert.Equal(":0", client.Text("PUBLISH", "news", "first"));
        first.Kill9();
        Assert.Equal(":0", client.Text("PUBLISH", "news", "second"));
    }

    /// <summary>No other member could tell the write's outcome.</summary>
    [Fact]
    public void AWriteOutlastsAStallOfItsShardThatIsShorterThanTheElectionTimeout()
    {
        using var directory = new TempDirectory("stall");
        var port = Ports.Free();
        string[] patient = ["--election-timeout", "60000", "--leader-wait", "60000"];
        using var first = Nodes.Start(directory.Sub("first"), ["--cluster-mode", .. patient]);
        using var second = Nodes.Start(directory.Sub("second"), ["--meet", "wait", "--balancer-addr", $"127.0.0.1:{port}", .. patient]);
        using var admin = second.Connect();
        using var client = new RespClient(port, Nodes.Patience);
        ClusterOfThree.Until(() => !admin.Call("CLUSTER", "MEET", "127.0.0.1", first.Port).IsError, "the shards do not meet");
        ClusterOfThree.Until(() => !client.Call("SET", "count", "1").IsError, "the balancer port does not reach the first shard");

        // With the default timeout, a link ends after 2.5 seconds at most. A slow machine only makes the stall longer.
        first.Freeze();
        client.Send("INCR", "count");
        client.Flush();
        Thread.Sleep(TimeSpan.FromSeconds(3));
        first.Process.Signal(Posix.SignalContinue);
        Assert.Equal(":2", client.Read().ToString());
    }

    private static ChildProcess Run(string interpreter, string script, params int[] ports) =>
        Libraries.Run(0, interpreter, script, Array.ConvertAll(ports, static port => $"{port}"));

    private static string OutputOf(ChildProcess program)
    {
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        return program.OutputText;
    }

    /// <summary>The exporter is none, because it reads single nodes at their data ports.</summary>
    private static bool IsPlainClient(string name) =>
        Libraries.Programs[name] is [_, not "exporter.py" and var script] && !script.StartsWith("sentinel_port", StringComparison.Ordinal);

    /// <returns>The user's task, when it is ready for the failover or has failed.</returns>
    private static async Task<Task> BeginAsync(Func<TaskCompletionSource, Task> use)
    {
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var user = Task.Run(() => use(ready));
        await Task.WhenAny(ready.Task, user);
        return user;
    }

    /// <summary>Begins a user of StackExchange.Redis that handles no error. It repeats its middle part until the moves and the failover are over.</summary>
    /// <inheritdoc cref="BeginAsync" path="/returns"/>
    private static Task<Task> BeginWithoutErrorAsync(int port, Action<ConnectionMultiplexer, Action<Action>> use) => BeginAsync(ready => Task.Factory.StartNew(
        () =>
        {
            using var redis = ConnectionMultiplexer.Connect(StackExchangeUser.Configuration([port], "resp2"));
            use(redis, step =>
            {
                do
                {
                    step();
                    _ = ready.TrySetResult();
                    Thread.Sleep(20);
                }
                while (!redis.GetDatabase().KeyExists("new leader"));
            });
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));

    /// <summary>A write that ran twice or not at all would leave the lock taken, or free.</summary>
    private static void PassLock(ConnectionMultiplexer redis, Action<Action> meanwhile)
    {
        var shared = new RedisDistributedLock("distributed lock", redis.GetDatabase(), static options => options.Expiry(TimeSpan.FromHours(1)));
        meanwhile(() =>
        {
            using var held = shared.TryAcquire();
            Assert.NotNull(held);
            Assert.Null(shared.TryAcquire());
        });
    }

    /// <param name="ports">One for the program's everyday use, and two for the time of the failover.</param>
    private ChildProcess Start(string name, params int[] ports) => _programs[name] = Libraries.Run(
        shards.HttpPort, Libraries.Programs[name][0], Libraries.Programs[name][1], Array.ConvertAll(ports, static port => $"{port}"));

    private void StartSearchersAndArq()
    {
        var searchers = NodeSearchers.Select(static script => (Interpreter: (string?)"node", Script: script))
            .Concat(PythonSearchers.Select(static each => (Interpreter: Environment.GetEnvironmentVariable(each.Variable), each.Script)));
        foreach (var (interpreter, script) in searchers.Where(static each => !string.IsNullOrEmpty(each.Interpreter)))
        {
            _programs[script] = Libraries.Run(0, interpreter!, script, $"{shards.BalancerPorts[_programs.Count % shards.BalancerPorts.Length]}", "100");
        }

        // The program of arq handles no error. It never says that it is ready, so it ends before a leader dies.
        if (Environment.GetEnvironmentVariable("ARQ_PYTHON") is { Length: > 0 } python)
        {
            _programs["arq"] = Run(python, "arq_jobs.py", [20, .. shards.BalancerPorts]);
        }
    }

    private async Task RequireSuccessAsync(Task[] users, int[] dyingShards)
    {
        var counter = await BeginAsync(ready => Task.Factory.StartNew(
            () => CountInAllShards(ready), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        shards.MoveSlotsAndKillLeaders(dyingShards);
        await Task.WhenAll([counter, .. users]).WaitAsync(Nodes.Patience, TestContext.Current.CancellationToken);
        _ = SpinWait.SpinUntil(() => _programs.Values.All(static program => program.HasExited), Nodes.Patience);
        Assert.All(_programs.Keys, name =>
        {
            Assert.True(_programs[name].HasExited, $"it does not end: {_programs[name].ErrorText}");
            Console.WriteLine($"{name}: {OutputOf(_programs[name])}");
        });
    }

    /// <summary>Each increment answers the next number, through any node.</summary>
    private void CountInAllShards(TaskCompletionSource ready)
    {
        const int Keys = 32;
        var clients = Array.ConvertAll(shards.BalancerPorts, static port => new RespClient(port, Nodes.Patience));
        try
        {
            var last = new long[Keys];
            for (var (i, left) = (0, Keys); left > 0; i++)
            {
                var (client, key) = (clients[i % clients.Length], i % Keys);
                Assert.Equal($":{++last[key]}", client.Text("INCR", $"count:{key}"));
                left -= (int)client.Call("EXISTS", "new leader").Integer;
                if (i == Keys)
                {
                    ready.SetResult();
                }
            }
        }
        finally
        {
            Array.ForEach(clients, static client => client.Dispose());
        }
    }

    private void Flush() => WithAllKeysLoose(() => shards.Require("FLUSHALL"));

    private void WithAllKeysLoose(Action use)
    {
        shards.Require("CONFIG", "SET", "loose-keys", "*");
        try
        {
            use();
        }
        finally
        {
            shards.Require("CONFIG", "SET", "loose-keys", ThreeShards.LooseKeys);
        }
    }

    private void RequireResultsOfOneNode(string interpreter, string script)
    {
        using var directory = new TempDirectory("one-node");
        using var node = Nodes.Start(directory.Path);
        using var onOneNode = Run(interpreter, script, node.Port, node.Port, node.Port);
        using var onShards = Run(interpreter, script, shards.BalancerPorts);
        var expected = OutputOf(onOneNode);
        Assert.NotEmpty(expected);
        Assert.Equal(expected, OutputOf(onShards));
    }
}
