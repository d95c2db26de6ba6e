using System.Globalization;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>An application that keeps sessions in hashes, with an index and a feed of them. From cluster level 5 on it also writes a time series and a Bloom filter.
/// It compares each answer with a model of its own.</summary>
internal sealed class SessionLoad : IDisposable
{
    /// <summary>All its keys begin so.</summary>
    public const string Prefix = "app:";

    private const int Sessions = 500;
    private const int Users = 20;
    private const int RetainedSteps = 2000;
    private const int BucketSteps = 100;

    /// <summary>A step whose outcome was unknown may arrive again, even after later ones. So each has a number, and runs only as the next one.</summary>
    private const string Step = """
        local last = tonumber(redis.call('GET', KEYS[1]) or 0)
        if last + 1 ~= tonumber(ARGV[1]) then return last end
        redis.call('SET', KEYS[1], ARGV[1])
        if ARGV[2] == '' then
            redis.call('DEL', KEYS[2])
        else
            redis.call('HSET', KEYS[2], 'user', ARGV[2], 'step', ARGV[1])
            redis.call('EXPIRE', KEYS[2], 86400)
        end
        if ARGV[3] ~= '' then
            redis.call('TS.ADD', 'app:raw', ARGV[1], ARGV[3])
            redis.call('BF.ADD', 'app:seen', ARGV[1])
        end
        return last + 1
        """;

    private readonly Cluster _cluster;
    private readonly Random _random;
    private readonly RetryingClient _writer;
    private readonly RetryingClient _reader;
    private readonly FeedCopy _feed;
    private readonly Dictionary<string, (string User, int Step)> _sessions = new(StringComparer.Ordinal);
    private Task _task = Task.CompletedTask;
    private volatile bool _stops;
    private int _steps;

    // Null: the series does not exist yet.
    private int? _firstSample;

    /// <param name="cluster">The feed's reader uses its data ports.</param>
    /// <param name="address">Connects the other clients to a balancer.</param>
    public SessionLoad(Cluster cluster, Func<TimeSpan, RespClient> address, Random random)
    {
        _cluster = cluster;
        _random = new Random(random.Next());
        _writer = new RetryingClient(address);
        _reader = new RetryingClient(address);
        _feed = new FeedCopy(() => cluster.Nodes, "app:feed", "app:session:") { AllowsClockSteps = true };
        _ = _writer.Require("FT.CREATE", "sessions", "PREFIX", 1, "app:session:", "SCHEMA", "user", "TAG");
        _feed.CatchUp();
    }

    public int Steps => _steps;

    /// <summary>Call it while the load is stopped and the cluster is healthy.</summary>
    public void AddSeries()
    {
        _ = _writer.Require("TS.CREATE", "app:raw", "RETENTION", RetainedSteps);
        _ = _writer.Require("TS.CREATE", "app:sums");
        _ = _writer.Require("TS.CREATERULE", "app:raw", "app:sums", "AGGREGATION", "sum", BucketSteps);
        _firstSample = _steps + 1;
    }

    public void Start()
    {
        _stops = false;
        _task = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public void StopAndCheck()
    {
        _stops = true;
        _task.GetAwaiter().GetResult();
        FeedCopy.RequireExact($"step {_steps}", _feed);
        RequireAll(_reader.Require);
    }

    /// <summary>Compares all keys of a server with the model.</summary>
    public void RequireAll(Func<RespArgument[], RespValue> ask)
    {
        Assert.Equal($"{_steps}", ask(["GET", "app:step"]).Text);
        var stored = ask(["EVAL_RO", "local all = redis.call('KEYS', 'app:session:*') for i, key in ipairs(all) do all[i] = key .. redis.call('HGET', key, 'step') end return all", 0]);
        Assert.Equal(_sessions.OrderBy(static pair => pair.Key, StringComparer.Ordinal).Select(static pair => $"{pair.Key}{pair.Value.Step}"), stored.Texts());
        Assert.Equal(_sessions.Count, ask(["FT.SEARCH", "sessions", "*", "LIMIT", 0, 0])[0].Integer);
        if (_firstSample is not { } first)
        {
            return;
        }

        int[] steps = [.. Enumerable.Range(first, _steps - first + 1)];
        var sums = steps.GroupBy(static step => step / BucketSteps).Select(static bucket => (bucket.Key * BucketSteps, bucket.Sum(ValueOf)));
        Assert.Equal(sums, SamplesOf(ask(["TS.RANGE", "app:sums", "-", "+", "LATEST"])));
        Assert.Equal(steps.TakeLast(RetainedSteps + 1).Select(static step => (step, ValueOf(step))), SamplesOf(ask(["TS.RANGE", "app:raw", "-", "+"])));
        foreach (var some in steps.Chunk(1000))
        {
            Assert.All(ask(["BF.MEXISTS", "app:seen", .. some.Select(static step => (RespArgument)step)]).Items!, static found => Assert.Equal(1, found.Integer));
        }
    }

    public void Dispose()
    {
        _stops = true;
        _writer.Dispose();
        _reader.Dispose();
        _feed.Dispose();
    }

    private static int ValueOf(int step) => step % 97;

    private static IEnumerable<(int, int)> SamplesOf(RespValue reply) =>
        reply.Items!.Select(static sample => ((int)sample[0].Integer, int.Parse(sample[1].Text, CultureInfo.InvariantCulture)));

    private void Run()
    {
        while (!_stops && !_cluster.IsDisposed)
        {
            var key = $"app:session:{_random.Next(Sessions)}";
            var user = $"user{_random.Next(Users)}";
            Write(key, _random.Next(5) == 0 ? "" : user);

            // Mostly another node answers, and must know the step.
            var ofUser = _reader.Require("FT.SEARCH", "sessions", $"@user:{{{user}}}", "LIMIT", 0, 0)[0].Integer;
            Assert.Equal(_sessions.Values.Count(session => session.User == user), ofUser);
            var step = _reader.Require("HGET", key, "step");
            Assert.Equal(_sessions.TryGetValue(key, out var own) ? $"{own.Step}" : null, step.IsNull ? null : step.Text);
            if (_steps % 10 == 0)
            {
                _feed.CatchUp();
            }
        }
    }

    /// <param name="user">Empty: the session ends.</param>
    private void Write(string key, string user)
    {
        var step = _steps + 1;
        var last = _writer.Require("EVAL", Step, 2, "app:step", key, step, user, _firstSample is null ? "" : $"{ValueOf(step)}").Integer;
        Assert.True(last == step, $"step {step} finds that {last} was the last one");
        _steps = step;
        if (user.Length == 0)
        {
            _ = _sessions.Remove(key);
        }
        else
        {
            _sessions[key] = (user, step);
        }
    }
}
