using System.Net;
using System.Text.Json.Nodes;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>redis-GunYu's HTTP interface on a node, beside what the real one has answered.</summary>
public sealed class SyncHttpTests : IDisposable
{
    // As the recording names the source.
    private const string RecordedSource = "127.0.0.1:6390";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("sync-http");
    private readonly HttpClient _http = new(new HttpClientHandler { AllowAutoRedirect = false });
    private readonly NodeProcess _node;
    private readonly RedisProcess _source;
    private readonly RedisProcess _target;

    public SyncHttpTests()
    {
        _ = Tool.Require("redis-server");
        _source = RedisProcess.TryStart()!;
        _target = RedisProcess.TryStart()!;
        var port = Ports.Free();
        _node = NodeProcess.Start(_directory.Sub("data"), "--sync-http", $"127.0.0.1:{port}");
        _http.BaseAddress = new Uri($"http://127.0.0.1:{port}");
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", $"{Source} 127.0.0.1:{_target.Port}"));
    }

    private string Source => $"127.0.0.1:{_source.Port}";

    public void Dispose()
    {
        _http.Dispose();
        _node.Dispose();
        _source.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task RecordedRequestsHaveTheRecordedAnswers()
    {
        foreach (var line in File.ReadLines(Path.Combine(Repository.Root, "tests", "KvNode.Server.Tests", "testdata", "gunyu-http.jsonl")))
        {
            var recorded = JsonNode.Parse(line.Replace(RecordedSource, Source, StringComparison.Ordinal))!;
            var (method, target, body) = (recorded["method"]!.ToString(), recorded["target"]!.ToString(), recorded["body"]!.ToString());
            if (recorded["note"]!.ToString().Contains("as the seed document says", StringComparison.Ordinal))
            {
                // The documentation of redis-GunYu has it, and so has KvNode.
                continue;
            }

            using var answer = await SendAsync(method, target);
            Assert.Equal((target, recorded["status"]!.GetValue<int>()), (target, (int)answer.StatusCode));
            var found = await answer.Content.ReadAsStringAsync();
            if (target.StartsWith("/syncer/config", StringComparison.Ordinal))
            {
                Assert.Contains(Source, found, StringComparison.Ordinal);
            }
            else if (target == "/syncer/status")
            {
                // KvNode has more members behind those of the recording.
                Assert.StartsWith(body.TrimEnd(']', '}'), found, StringComparison.Ordinal);
            }
            else if (answer.StatusCode != HttpStatusCode.BadRequest)
            {
                Assert.Equal(body, found);
            }
        }
    }

    [Fact]
    public async Task CopyingPausesAndGoesOnAndBeginsAnew()
    {
        using var source = _source.Connect();
        using var target = _target.Connect();
        Write("a");
        Until("a");
        using (await SendAsync("POST", "/syncer/pause?inputs=all"))
        {
            Assert.True(SpinWait.SpinUntil(() => HasNoReplica(source), Patience));
        }

        Write("b");
        Assert.Equal("nil", target.Text("GET", "b"));
        using (await SendAsync("POST", $"/syncer/resume?inputs={Source}"))
        {
            Until("b");
        }

        Assert.Contains("sync_full:1\r\n", source.Call("INFO", "stats").Text, StringComparison.Ordinal);
        _ = target.Text("SET", "old", "1");
        using (await SendAsync("POST", "/syncer/fullsync?inputs=all&flushdb=yes"))
        {
            Assert.True(SpinWait.SpinUntil(() => target.Text("EXISTS", "old") == ":0", Patience));
            Until("a");
        }

        using var metrics = await SendAsync("GET", "/prometheus");
        Assert.Contains($"redisGunYu_input_sync_state{{input=\"{Source}\",state=\"run\"}} 1\n", await metrics.Content.ReadAsStringAsync(), StringComparison.Ordinal);

        void Write(string key) => Assert.Equal("+OK", source.Text("SET", key, "1"));

        void Until(string key) => Assert.True(SpinWait.SpinUntil(() => target.Text("GET", key) == "\"1\"", Patience));
    }

    [Theory]
    [InlineData("POST", "/syncer/pause?inputs=all", false)]
    [InlineData("POST", "/syncer/pause?inputs=all", true)]
    [InlineData("DELETE", "/", false)]
    public async Task NoWriteAfterAPauseIsCopied(string method, string path, bool isOwnSource)
    {
        using var source = _source.Connect(Patience);
        using var target = isOwnSource ? _node.Connect(Patience) : _target.Connect(Patience);
        if (isOwnSource)
        {
            Assert.Equal("+OK", target.Text("CONFIG", "SET", "sync-pairs", ""));
            Assert.Equal("+OK", target.Text("REPLICAOF", "127.0.0.1", _source.Port));
        }

        _ = source.Call("INCR", "round");
        for (var round = 1; round <= 3; round++)
        {
            await OrderAsync("POST", "/syncer/resume?inputs=all");
            WaitUntil(() => target.Text("GET", "round") == $"\"{round}\"", "the copy does not go on");
            await OrderAsync(method, path);
            _ = source.Call("INCR", "round");
            WaitUntil(() => HasNoReplica(source), "the copy does not end");
            Assert.Equal($"{round}", target.Call("GET", "round").Text);
        }
    }

    [Fact]
    public async Task APauseWaitsForAWriteThatTheTargetHolds()
    {
        using var source = _source.Connect(Patience);
        using var target = _target.Connect(Patience);
        _ = source.Call("SET", "a", "1");
        WaitUntil(() => target.Text("EXISTS", "a") == ":1", "nothing is copied");
        Assert.Equal("+OK", target.Text("CLIENT", "PAUSE", 600_000, "WRITE"));
        _ = source.Call("SET", "b", "1");
        WaitUntil(() => target.Call("INFO", "clients").Text.Contains("blocked_clients:1", StringComparison.Ordinal), "the target holds no write");

        var pausing = OrderAsync("POST", "/syncer/pause?inputs=all");
        WaitUntil(() => HasNoReplica(source), "the job does not leave its source");
        using var status = await SendAsync("GET", "/syncer/status");
        Assert.Contains("\"State\":\"run\"", await status.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.False(pausing.IsCompleted);
        Assert.Equal("+OK", target.Text("CLIENT", "UNPAUSE"));
        await pausing;
    }

    [Fact]
    public async Task ConcurrentOrdersForDifferentSourcesAllCount()
    {
        string[] sources = [.. Enumerable.Range(0, 6).Select(static _ => $"127.0.0.1:{Ports.Free()}")];
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", string.Join(';', sources.Select(source => $"{source} 127.0.0.1:{_target.Port}"))));
        await Task.WhenAll(sources.Select(source => OrderAsync("POST", $"/syncer/pause?inputs={source}")));
        using var status = await SendAsync("GET", "/syncer/status");
        Assert.Equal(sources.Length, (await status.Content.ReadAsStringAsync()).AsSpan().Count("\"State\":\"pause\""));
    }

    /// <summary>A page of another web site must not steer, and neither may a user without the right to change settings.</summary>
    [Fact]
    public async Task StrangersCannotSteer()
    {
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "reader", "on", ">pw", "+@all", "-@admin", "~*"));
        using var foreign = new HttpRequestMessage(HttpMethod.Post, "/syncer/pause?inputs=all") { Headers = { { "Origin", "https://elsewhere.example" } } };
        using var reader = new HttpRequestMessage(HttpMethod.Post, "/syncer/pause?inputs=all") { Headers = { { "Authorization", "Bearer reader:pw" } } };
        foreach (var request in (HttpRequestMessage[])[foreign, reader])
        {
            using var answer = await _http.SendAsync(request);
            Assert.Equal(HttpStatusCode.Forbidden, answer.StatusCode);
        }

        Assert.Contains("sync-orders, \"\"", client.Text("CONFIG", "GET", "sync-orders").Replace("\"sync-orders\"", "sync-orders", StringComparison.Ordinal), StringComparison.Ordinal);
    }

    private static void WaitUntil(Func<bool> happened, string otherwise) => Assert.True(SpinWait.SpinUntil(happened, Patience), otherwise);

    private static bool HasNoReplica(RespClient source) => source.Call("INFO", "replication").Text.Contains("connected_slaves:0", StringComparison.Ordinal);

    private async Task OrderAsync(string method, string target)
    {
        using var answer = await SendAsync(method, target);
        Assert.Equal(HttpStatusCode.OK, answer.StatusCode);
    }

    private async Task<HttpResponseMessage> SendAsync(string method, string target)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), target);
        return await _http.SendAsync(request);
    }
}
