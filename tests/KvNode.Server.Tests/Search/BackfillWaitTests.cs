using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Search;
using KvNode.Search.Indexes;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Queries of an index that is being built. This node has no leader's job, so the backfill ends when the test logs its second step.</summary>
public sealed class BackfillWaitTests : IDisposable
{
    private const string Create = "FT.CREATE i PREFIX 1 p: SCHEMA t TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
    private const string Query = "FT.SEARCH i * NOCONTENT TIMEOUT 0";
    private const string Building = "-TRYAGAIN the index is being built";
    private const string Step = "FOLLOW.STEP di";

    private readonly List<LoneNode.LoneClient> _clients = [];
    private LoneNode _node = null!;

    public void Dispose()
    {
        _clients.ForEach(static client => client.Kill());
        _clients.ForEach(static client => client.Dispose());
        _node.Dispose();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task AQueryKeepsItsPlaceInItsPipeline(bool readsLocally)
    {
        Start(readsLocally);
        var first = Wait("FT.SEARCH i @t:{a} NOCONTENT", "PING");
        var behindWrite = Wait("HSET p:y t b", "FT.SEARCH i @t:{b} NOCONTENT", "DEL p:y", "FT.SEARCH i @t:{b}");
        Assert.Equal("1", await AskAsync("EXISTS p:y"));
        Log(Step);
        Assert.Equal(("[1 p:z] PONG", "1 [1 p:y] 1 [0]"), (await first, await behindWrite));
    }

    [Fact]
    public async Task QueriesOfEachKindWaitWithoutAThread()
    {
        Start();
        string[] queries = [Query, "FT.AGGREGATE i * LOAD 1 @__key", "FT.HYBRID i SEARCH * VSIM @v a"];
        var tags = Wait("FT.TAGVALS i t");
        var waiting = Enumerable.Range(0, 2 * Limits.SlowCommandsMax).Select(i => Wait(queries[i % queries.Length])).ToList();
        Assert.Equal(0, Volatile.Read(ref _node.Services.Stats.SlowReadsRunning));
        Log(Step);
        Assert.Equal("[a]", await tags);
        Assert.All(await Task.WhenAll(waiting), static reply => Assert.Contains(" p:z", reply, StringComparison.Ordinal));
    }

    [Fact]
    public async Task ATransactionAndAWrongOptionDoNotWait()
    {
        Start();
        Assert.Equal($"OK QUEUED [{Building}]", await AskAsync("MULTI", Query, "EXEC"));
        Assert.Equal($"OK QUEUED QUEUED [OK {Building}]", await AskAsync("MULTI", "SET k 1", Query, "EXEC"));
        Assert.Equal("-Unknown argument `WRONG`", await AskAsync($"{Query} WRONG"));
    }

    [Theory]
    [InlineData("FT.SEARCH i * RETURN 3 t TIMEOUT 0")]
    [InlineData("FT.AGGREGATE i * LOAD 1 @t")]
    [InlineData("FT.HYBRID i SEARCH * VSIM @v a")]
    public async Task AQueryGivesUpAtItsTimeout(string query)
    {
        Start();
        var beganMs = Environment.TickCount64;
        Assert.Equal($"{Building} PONG", await AskAsync($"{query} TIMEOUT 200", "PING"));
        Assert.InRange(Environment.TickCount64 - beganMs, 200, SearchLimits.TimeoutMilliseconds - 1);
    }

    [Fact]
    public async Task AfterAlterOnlyQueriesOfTheNewFieldWait()
    {
        Start();
        Log(Step, Change("FT.ALTER i SCHEMA ADD n NUMERIC"));
        Task<string>[] waiting = [Wait("FT.SEARCH i @n>0 NOCONTENT"), Wait($"{Query} FILTER n 0 9"), Wait("FT.AGGREGATE i * SORTBY 1 @n")];
        Assert.Equal("[1 p:z]", await AskAsync(Query));
        Log(Step);
        Assert.Equal(["[1 p:z]", "[1 p:z]", "[1 [n 1]]"], await Task.WhenAll(waiting));
    }

    [Fact]
    public async Task QueriesWaitWhileTheirIndexIsCreatedAnew()
    {
        Start();
        _node.Services.Executor.State.Feature<SearchFeature>().RecentDrops.KeptMs = int.MaxValue;
        var earlier = Wait(Query);
        Log(Change("FT.DROPINDEX i"));
        var between = Wait(Query);
        Assert.Equal("-Unknown index name -j: no such index OK QUEUED [-i: no such index]", await AskAsync("FT.INFO i", "FT.SEARCH j *", "MULTI", Query, "EXEC"));
        Log(Change(Create));
        Log(Step);
        Assert.Equal(["[1 p:z]", "[1 p:z]"], await Task.WhenAll(earlier, between));
    }

    [Theory]
    [InlineData("FT.DROPINDEX i", SearchLimits.RecreationMilliseconds)]
    [InlineData("FLUSHALL", 0)]
    public async Task AWaitEndsWithItsIndex(string command, int waitMsMin)
    {
        Start();
        var query = Wait(Query);
        var beganMs = Environment.TickCount64;
        Assert.Equal("OK", await AskAsync(command));
        Assert.Equal("-i: no such index", await query);
        Assert.InRange(Environment.TickCount64 - beganMs, waitMsMin, long.MaxValue);
    }

    [Theory]
    [InlineData("resetkeys")]
    [InlineData("-ft.search")]
    public async Task AQueryNeedsItsRightsAfterItsWait(string rule)
    {
        Start();
        var query = Wait("ACL SETUSER u on nopass ~* +@all", "AUTH u x", Query);
        Assert.Equal("OK", await AskAsync($"ACL SETUSER u {rule}"));
        Log(Step);
        Assert.StartsWith("OK OK -NOPERM", await query, StringComparison.Ordinal);
    }

    [Fact]
    public async Task ANodeWithoutALeaderSendsTheClientAway()
    {
        Start(readsLocally: false);
        var query = Wait(Query);
        _node.Barrier = ProposalStatus.NoLeader;
        _node.Follow(leader: 0, static () => null);
        Assert.StartsWith("-CLUSTERDOWN", await query, StringComparison.Ordinal);
    }

    [Fact]
    public async Task AStoppedSessionRunsNoFurtherCommand()
    {
        Start();
        var replies = Send(Query, "DEL p:z");
        RequireWaiting(1, replies);
        _clients[^1].Kill();
        Assert.Equal(("", "1"), (await replies, await AskAsync("EXISTS p:z")));
        Assert.Equal(0, Waiting());
    }

    private static string Change(string command) => $"{IndexChange.LoggedName} {Wire.Text(CommandArgs.Encode("p:"u8.ToArray()))} {command}";

    private void Start(bool readsLocally = true)
    {
        _node = new LoneNode(readsLocally) { Level = ClusterLevel.Fourth };
        Log($"MSET {Many(CommandLimits.FollowStepKeysMax, static i => $"p:{i} 1")}", "HSET p:z t a n 1", Change(Create));
    }

    private void Log(params string[] writes)
    {
        _node.Miss(writes);
        using var client = _node.Connect();
        _ = client.Ask("DEL", "none");
    }

    private Task<string> Send(params string[] lines)
    {
        _clients.Add(_node.Connect());
        return _clients[^1].Begin(Array.ConvertAll(lines, static line => CopyNode.Encode(Words(line))));
    }

    private async Task<string> AskAsync(params string[] lines) => Show(Wire.ToJson($"*{lines.Length}\r\n{await Send(lines)}"))[1..^1];

    /// <summary>Returns when a query of the pipeline waits.</summary>
    private Task<string> Wait(params string[] lines)
    {
        var before = Waiting();
        var replies = AskAsync(lines);
        RequireWaiting(before + 1, replies);
        return replies;
    }

    private void RequireWaiting(long queries, Task replies)
    {
        SlotNode.WaitUntil(() => Waiting() == queries || replies.IsCompleted);
        Assert.False(replies.IsCompleted, "the query does not wait");
    }

    private long Waiting() => Volatile.Read(ref _node.Services.Stats.SlowReadsWaiting);
}
