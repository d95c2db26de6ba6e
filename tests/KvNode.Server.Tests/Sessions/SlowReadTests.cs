using KvNode.Commands.Table.Costs;
using KvNode.Search.Indexes;
using KvNode.Server.Sessions;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Each kind of read reports its work and its memory, waits when others have the threads or the memory, and then gives its usual reply.</summary>
public sealed class SlowReadTests : IDisposable
{
    private const string Small = "EVAL `for i = 1, 20000 do redis.call('SADD', 's', i) redis.call('ZADD', 'z', i, i) end` 0";
    private const string Large = "EVAL `for i = 1, 40 do local v = string.rep('v', 60000) .. i redis.call('SADD', 's', v) redis.call('HSET', i, 'v', v) end` 0";
    private const string Document = "EVAL `redis.call('JSON.SET', 'j', '$', '[' .. string.rep('[1],', 30000) .. '1]')` 0";

    private readonly LoneNode _node = new();
    private readonly SlowCommandPool _pool;
    private readonly LoneNode.LoneClient _client;

    public SlowReadTests()
    {
        _pool = new SlowCommandPool(_node.Services.Stats, sharedBytesMax: 0);
        _client = Connect();
        _ = Ask("FT.CREATE i SCHEMA t TAG");
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("PING", "EVAL_RO `local n = 0 for i = 1, 1e6 do n = n + i end return {n, tostring(os.clock())}` 0")]
    [InlineData("PING", "EVAL_RO `return pcall(coroutine.wrap(function() for i = 1, 1e6 do end return 1 end))` 0")]
    [InlineData(Small, "EVAL_RO `return redis.pcall('SINTERCARD', 2, 's', 's')` 0")]
    [InlineData(Small, "SUNION s s")]
    [InlineData(Small, "ZUNION 2 s z")]
    [InlineData(Small, "SORT_RO s LIMIT 0 1")]
    [InlineData(Small, "MULTI ; SCARD s ; SORT_RO s LIMIT 0 1 ; EXEC")]
    [InlineData("SETRANGE a 2000 x", "LCS a a LEN")]
    [InlineData(Document, "JSON.GET j $..x")]
    [InlineData("HSET a t a,a,a,a,a,a,a,a", "FT.AGGREGATE i * APPLY split(@t) AS s GROUPBY 4 @s @s @s @s REDUCE COUNT 0")]
    public Task AReadWithMuchWorkWaitsForAThread(string fill, string read) => RequireWaitAsync(fill, read, SlowQueue.Medium, SlowQueue.Long, SlowQueue.Large);

    [Theory]
    [InlineData("CONFIG GET maxmemory ?", 1000)]
    [InlineData("MULTI ; DBSIZE ; CONFIG GET maxmemory ? ; EXEC", 5000)]
    public Task ManyPatternsWaitForAThread(string read, int patterns) =>
        RequireWaitAsync("PING", read.Replace("?", Many(patterns, static i => $"*x{i}*"), StringComparison.Ordinal), SlowQueue.Medium, SlowQueue.Long);

    [Theory]
    [InlineData("PING", "EVAL_RO `return #string.rep('x', 1e6)` 0")]
    [InlineData("SETRANGE a 2000000 x", "GET a")]
    [InlineData("SETRANGE a 4000 x", "LCS a a")]
    [InlineData(Large, "SORT_RO s ALPHA LIMIT 0 1")]
    [InlineData(Large, "ZUNION 1 s")]
    [InlineData(Large, "FT.SEARCH i * LIMIT 0 40")]
    [InlineData(Large, "FT.AGGREGATE i * LOAD * GROUPBY 1 @v LIMIT 0 1")]
    [InlineData(Document, "JSON.GET j INDENT ________________")]
    public Task AReadWithMuchMemoryWaitsForIt(string fill, string read) => RequireWaitAsync(fill, read, SlowQueue.Large);

    /// <summary>The estimate knows the number of elements, and not the length of the values by which they sort.</summary>
    [Fact]
    public Task AReadLeavesItsLoopWhateverItsEstimateWas() =>
        RequireWaitAsync("RPUSH l 1 1 1 ; SETRANGE w1 5000000 x", "SORT_RO l BY w* ALPHA", SlowQueue.Large);

    [Fact]
    public async Task AnInterruptedPageLosesNoRow()
    {
        using var directory = new TempDirectory("cursor");
        var search = _node.Services.Executor.State.Feature<SearchFeature>();
        search.Open(Directory.CreateDirectory(directory.Sub("data")).FullName);
        _ = Ask(Large);
        var id = Ask("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1").Split(':')[^1].TrimEnd();
        Assert.InRange(search.Cursors.Disk.Bytes, 2_000_000, 3_000_000);
        Assert.EndsWith($"v39\r\n:{id}\r\n", await AskBehindAsync($"FT.CURSOR READ i {id} COUNT 38", SlowQueue.Large), StringComparison.Ordinal);
        Assert.EndsWith("v40\r\n:0\r\n", Ask($"FT.CURSOR READ i {id}"), StringComparison.Ordinal);
        Assert.Equal(0, search.Cursors.Disk.Bytes);
    }

    [Fact]
    public void WithoutADiskACursorHasTheMemoryOfItsQuery()
    {
        const string Open = "FT.AGGREGATE i * LOAD * APPLY split('a,b') AS list WITHCURSOR COUNT 40";
        _ = Ask(Large);
        Assert.EndsWith("v40\r\n$4\r\nlist\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n:0\r\n", Ask(Open), StringComparison.Ordinal);
        _node.Services.Executor.State.OwnMemory = new MemoryBound(4);
        Assert.Contains("the disk has no room", Ask(Open), StringComparison.Ordinal);
    }

    private static byte[][] Encode(string lines) => [.. lines.Split(" ; ").Select(static line => CopyNode.Encode(Words(line)))];

    private LoneNode.LoneClient Connect() => _node.Connect(_node.Services with { SlowCommandPool = _pool });

    private string Ask(string lines) => _client.Ask(Encode(lines));

    private async Task RequireWaitAsync(string fill, string read, params SlowQueue[] full)
    {
        Assert.DoesNotMatch("^-", Ask(fill));
        var usual = Ask(read);
        Assert.DoesNotMatch("^-", usual);
        Assert.Equal(usual, await AskBehindAsync(read, full));
    }

    /// <summary>Takes all threads of some queues until the read waits for one of them.</summary>
    private async Task<string> AskBehindAsync(string read, params SlowQueue[] full)
    {
        var taken = full.SelectMany(static queue => Enumerable.Repeat(queue, SlowCommandPool.ThreadsOf(queue))).ToList();
        taken.ForEach(queue => Assert.True(_pool.TryEnter(queue), "an earlier read has kept its turn"));
        var reply = _client.Begin(Encode(read));
        try
        {
            Assert.True(SpinWait.SpinUntil(() => reply.IsCompleted || Volatile.Read(ref _pool.Stats.SlowReadsWaiting) == 1, TimeSpan.FromMinutes(1)));
            Assert.False(reply.IsCompleted, "the read has not waited");
            Assert.Equal(0, _pool.Stats.SlowReadsRunning);
            using var other = Connect();
            Assert.Equal(":1\r\n", other.Ask("EVAL_RO", "return 1", "0"));
        }
        finally
        {
            taken.ForEach(_pool.Leave);
        }

        return await reply;
    }
}
