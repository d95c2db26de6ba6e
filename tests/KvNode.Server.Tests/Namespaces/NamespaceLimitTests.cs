using System.Globalization;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The limits of namespaces, as the clients of one node meet them.</summary>
public sealed class NamespaceLimitTests : IAsyncLifetime
{
    private const string JobsAreFull = "-OOM command not allowed when namespace 'jobs' is over its maxmemory";

    private static readonly string Value = new('x', 1000);

    private readonly WholeNode _node = new();
    private RespClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        await _node.StartAsync("--namespace-jobs", "jobs:* maxmemory=100kb", "--namespace-third", "db=3 maxmemory=10kb");
        _client = Connect();
        Until(() => LineOf("jobs").GetValueOrDefault("counting") == "0" && LineOf("third")["counting"] == "0");
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _node.DisposeAsync();
    }

    [Theory]
    [InlineData("SET jobs:new 1")]
    [InlineData("MSET free 1 jobs:new 1")]
    [InlineData("COPY free jobs:new")]
    [InlineData("COPY jobs:0 jobs:new")]
    [InlineData("RENAME free jobs:new")]
    [InlineData("RENAMENX free jobs:new")]
    [InlineData("SMOVE set jobs:new a")]
    [InlineData("LMOVE list jobs:new LEFT LEFT")]
    [InlineData("BRPOPLPUSH list jobs:new 1")]
    [InlineData("SUNIONSTORE jobs:new set")]
    [InlineData("SORT list ALPHA STORE jobs:new")]
    public void NothingEntersAFullNamespaceByACommandATransactionOrAScript(string line)
    {
        Assert.Equal(("+OK", ":1", ":1"), (Run("SET free 0"), Run("SADD set a"), Run("RPUSH list a")));
        FillJobs();
        Assert.Equal(JobsAreFull, Run(line));
        Assert.Equal(("+OK", "+QUEUED", "+QUEUED"), (Run("MULTI"), Run("INCR free"), Run(line)));
        Assert.EndsWith(JobsAreFull[1..], Run("EXEC"), StringComparison.Ordinal);
        const string Script = "#!lua flags=allow-oom\nredis.call('INCR', 'free') redis.pcall(unpack(ARGV)) return 1";
        Assert.Equal(JobsAreFull, _client.Text(["EVAL", Script, 0, .. Words(line)]));
        Assert.Equal((":0", "0", "4"), (Run("EXISTS jobs:new"), _client.Call("GET", "free").Text, LineOf("jobs")["refused_writes"]));
    }

    [Fact]
    public void NothingEntersAFullDatabase()
    {
        Assert.Equal(("+OK", "+OK"), (Run("SET free 0"), Run("SELECT 3")));
        Assert.Equal(("+OK", "+OK"), (_client.Text("SET", "large", new string('x', 11_000)), Run("SELECT 0")));
        Assert.All(["MOVE free 3", "COPY free other DB 1 DB 3"], line => Assert.Contains("namespace 'third'", Run(line), StringComparison.Ordinal));
        Assert.Contains("namespace 'third'", _client.Text("EVAL", "redis.call('SELECT', 3) return redis.call('SET', 'a', 1)", 0), StringComparison.Ordinal);
        Assert.Equal(("+OK", "+QUEUED", "+QUEUED"), (Run("MULTI"), Run("SELECT 3"), Run("SET a 1")));
        Assert.Contains("namespace 'third'", Run("EXEC"), StringComparison.Ordinal);
        Assert.Equal((":1", "+OK"), (Run("COPY free other DB 3 DB 1"), Run("SWAPDB 3 4")));
        Until(() => LineOf("third")["keys"] == "0");
        Assert.Equal(":1", Run("MOVE free 3"));
    }

    [Fact]
    public void WritesElsewhereAndWritesThatFreeSpacePass()
    {
        FillJobs();
        Assert.Equal(("+OK", "+OK", ":1"), (Run("SET free 1"), Run("RENAME jobs:0 jobs:renamed"), Run("EXPIRE jobs:1 1000")));
        Assert.Equal(":2", _client.Text("EVAL", "return redis.call('INCR', 'free')", 0));
        Assert.Equal((":1", JobsAreFull), (Run("COPY jobs:1 copy"), Run("SET jobs:new 1")));
        _client.Send("DEL", "jobs:1", "jobs:2");
        _client.Send("SET", "jobs:new", 1);
        _client.Flush();
        Assert.Equal((":2", "+OK"), (_client.Read().ToString(), _client.Read().ToString()));
    }

    [Fact]
    public void AUserWithoutTheRightLearnsNothingAboutAFullNamespace()
    {
        FillJobs();
        Assert.Equal(("+OK", "+OK"), (Run("ACL SETUSER web on >secret ~web:* +@all"), Run("AUTH web secret")));
        Assert.StartsWith("-NOPERM", Run("SET jobs:new 1"), StringComparison.Ordinal);
    }

    [Fact]
    public void WorkersDrainAFullNamespaceWhileProducersAreRefused()
    {
        const string Job = "job 0123456789abcdef01234567";
        Assert.Equal(":4", _client.Text("RPUSH", "jobs:wait", Job, "b", "c", "d"));
        FillJobs(lastBytes: 20_000);
        using RespClient worker = Connect(), scripted = Connect(), helper = Connect();
        Assert.Equal((":1", "+OK"), (worker.Text("SADD", "jobs:workers", "me"), worker.Text("SET", "jobs:lock", "me", "NX", "PX", 100_000)));
        Assert.Equal(JobsAreFull, worker.Text("ZADD", "jobs:retry", 1, Job));
        Assert.Equal(Job, worker.Call("BLPOP", "jobs:wait", 1)[1].Text);
        Assert.Equal((":1", ":1"), (worker.Text("ZADD", "jobs:retry", 1, "again"), helper.Text("HSET", "jobs:unacked", "tag", Job)));

        const string Take = "local id = redis.call('RPOPLPUSH', KEYS[1], 'jobs:active') redis.call('HSET', 'jobs:' .. id, 'began', 1) return id";
        const string Note = "return redis.call('HSET', 'jobs:d', 'progress', 50)";
        Assert.Equal(JobsAreFull, scripted.Text("EVAL", Note, 0));
        Assert.Equal(("d", ":1"), (scripted.Call("EVAL", Take, 1, "jobs:wait").Text, scripted.Text("EVAL", Note, 0)));
        Assert.Equal((JobsAreFull, JobsAreFull), (Run("RPUSH jobs:wait e"), scripted.Text("COPY", "jobs:0", "jobs:copy")));
    }

    [Fact]
    public void RegistrationsAndWorkersCannotFillItWithoutEnd()
    {
        Assert.Equal(":200", _client.Text(["RPUSH", "jobs:wait", .. Enumerable.Range(0, 200).Select(static i => (RespArgument)i)]));
        FillJobs(lastBytes: 20_000);
        Assert.InRange(Enumerable.Range(0, 200).Count(i => !_client.Call("SADD", "jobs:workers", Value + i).IsError), 10, 40);
        const string Grow = "return redis.call('SET', 'jobs:result' .. redis.call('LPOP', KEYS[1]), string.rep('x', 10000))";
        Assert.InRange(Enumerable.Range(0, 200).Count(_ => !_client.Call("EVAL", Grow, 1, "jobs:wait").IsError), 90, 110);
        Assert.False(_client.Call("LPOP", "jobs:wait").IsError);
    }

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("volatile-ttl")]
    public void ACacheEvictsOnlyItsOwnKeysAndStaysNearItsLimit(string policy)
    {
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "volatile-lru", "namespace-cache", $"cache:* page:* maxmemory=1mb policy={policy}"));
        SetAll("session:", 1000);
        Until(() => LineOf("cache")["counting"] == "0");
        for (var round = 0; round < 5; round++)
        {
            SetAll($"{(round % 2 == 0 ? "cache" : "page")}:{round}:", 2000);
            Assert.InRange(NumberOf("cache", "bytes"), 0, (1 << 20) * 1.1);
        }

        Until(() => NumberOf("cache", "bytes") <= 1 << 20);
        Assert.Equal((1000, 1000, 0), (_client.Call("KEYS", "session:*").Count, NumberOf("other", "keys"), NumberOf("other", "evicted_keys")));
        Assert.Equal(10_000, NumberOf("cache", "keys") + NumberOf("cache", "evicted_keys"));
    }

    [Fact]
    public void OtherGetsWhatTheLimitsLeaveAndEvictsNoKeyOfThem()
    {
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory", "1134kb", "namespace-counted", "counted:*"));
        SetAll("jobs:", 50);
        Assert.Equal("+OK", _client.Text("SET", "counted:large", new string('x', 1 << 20)));
        Assert.Equal(("-OOM command not allowed when namespace 'other' is over its maxmemory", "+OK"), (Run("SET counted:a 1"), Run("SET jobs:a 1")));
        Assert.Equal("+OK", Run("CONFIG SET maxmemory-policy allkeys-lru"));
        SetAll("new:", 5000);
        Assert.Equal((51, 0, 1), (NumberOf("jobs", "keys"), NumberOf("jobs", "evicted_keys"), NumberOf("counted", "evicted_keys")));
        Assert.Equal(1 << 20, NumberOf("other", "maxmemory"));
    }

    [Fact]
    public void AChangeThatWouldEvictOtherKeysAtOnceIsRefused()
    {
        SetAll("session:", 500);
        SetAll("cache:", 400);
        Assert.Equal("+OK", Run("CONFIG SET maxmemory 1134kb maxmemory-policy allkeys-lru"));
        Assert.Contains("it would evict", _client.Text("CONFIG", "SET", "namespace-new", "new:* maxmemory=200kb"), StringComparison.Ordinal);
        Assert.Contains("it would evict", _client.Text("CONFIG", "SET", "namespace-cache", "cache:* maxmemory=600kb"), StringComparison.Ordinal);
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "namespace-cache", "cache:* maxmemory=480kb"));
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "namespace-new", "new:* maxmemory=200kb", "maxmemory", "1334kb"));
        FillJobs(lastBytes: 300_000);
        Assert.Contains("it would evict", _client.Text("CONFIG", "SET", "namespace-jobs", ""), StringComparison.Ordinal);
        Assert.Equal((":1", "+OK"), (Run("DEL jobs:last"), _client.Text("CONFIG", "SET", "namespace-jobs", "")));
        Assert.Equal(500, _client.Call("KEYS", "session:*").Count);
    }

    private static RespArgument[] Words(string line) => [.. line.Split(' ').Select(static word => (RespArgument)word)];

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, TimeSpan.FromMinutes(2)));

    private RespClient Connect() => new(_node.EndPoint, TimeSpan.FromMinutes(2));

    private string Run(string line) => _client.Text(Words(line));

    /// <param name="lastBytes">The key that takes it over the limit has so many, so that a few removals make no room.</param>
    private void FillJobs(int lastBytes = 0)
    {
        var count = 0;
        while (_client.Text("SET", $"jobs:{count}", Value) == "+OK")
        {
            Assert.InRange(++count, 1, 100);
        }

        if (lastBytes > 0)
        {
            Assert.Equal((":2", "+OK"), (Run("DEL jobs:1 jobs:2"), _client.Text("SET", "jobs:last", new string('x', lastBytes))));
        }
    }

    /// <summary>In one pipeline.</summary>
    private void SetAll(string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            _client.Send("SET", prefix + i, Value, "EX", 100_000);
        }

        _client.Flush();
        Assert.All(Enumerable.Range(0, count), _ => Assert.Equal("+OK", _client.Read().ToString()));
    }

    private long NumberOf(string name, string field) => long.Parse(LineOf(name)[field], CultureInfo.InvariantCulture);

    private Dictionary<string, string> LineOf(string name) => _client.Call("INFO", "namespaces").Text.Split("\r\n")
        .Where(line => line.StartsWith($"namespace_{name}:", StringComparison.Ordinal)).SelectMany(static line => line.Split(':')[1].Split(','))
        .Select(static field => field.Split('=')).ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);
}
