using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>An entry stays short whatever its writes were expected to cost, and each write runs once and in its order.</summary>
public sealed class PacingTests : IDisposable
{
    // It counts its calls. With the argument 1 it has nearly a third of a batch's load, which no estimate shows.
    private const string Script = "EVAL redis.call('BITCOUNT','zeros',0,ARGV[1]*12000000)return(redis.call('INCR',KEYS[1])) 1";

    private readonly LoneNode _node = new(readsLocally: false);
    private readonly List<LoneNode.LoneClient> _clients = [];
    private readonly LoneNode.LoneClient _client;
    private readonly TempDirectory _directory = new("pacing");

    // It gets the log, and has no clients.
    private readonly MachineNode _other;
    private readonly List<EntryHeader> _headers = [];
    private Action? _afterEntry;

    public PacingTests()
    {
        _other = new MachineNode(_directory.Sub("other"));
        _node.AfterEntry = entry =>
        {
            _other.Machine.Apply([entry with { Proposal = null }], []);
            _headers.Add(EntryHeader.Read(entry.Payload.Span));
            _afterEntry?.Invoke();
        };
        _client = Connect();
        _ = _client.Ask(Encode("SETRANGE zeros 12000000 x"));
    }

    private EntryStats Entries => _node.Services.Stats.Entries;

    private long Commands
    {
        get
        {
            // A pass counts its commands at its end, for which this waits.
            _ = _node.Turns.Worked;
            return _node.Services.Stats.CommandsProcessed.Value;
        }
    }

    public void Dispose()
    {
        _clients.ForEach(static client => client.Dispose());
        _node.Dispose();
        _other.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void APipelineOfAppendsToADocumentGetsSmallEntries()
    {
        var appends = Soak.IsOn ? 10_000 : 1000;
        var replies = _client.Ask([.. Encode("JSON.SET chat $ []"), .. Repeat($"JSON.ARRAPPEND chat $ \"{new string('m', 198)}\"", appends)]);
        Assert.EndsWith($":{appends - 1}\r\n*1\r\n:{appends}\r\n", replies, StringComparison.Ordinal);
        RequireShortEntries();
        Assert.InRange(Entries.BytesPeak, 1, 10 * 200 * appends);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3000)]
    public void ANewClientAndOneThatTurnsCostlyAreMeasured(int cheapCalls)
    {
        _ = _client.Ask(Repeat($"{Script} cheap 0", cheapCalls));
        Assert.Equal(Counting(100), _client.Ask(Repeat($"{Script} n 1", 100)));
        RequireShortEntries();

        // The first batch shows the price, so no write enters the log a third time.
        Assert.InRange(Entries.PostponedWrites, 0, 100);
    }

    /// <summary>Each script's budget pays for a count of the set, and a walk over the offset would cost nearly as much.</summary>
    [Theory]
    [InlineData("'ZREVRANK','board','m100'", ":19899\r\n")]
    [InlineData("'ZRANGE','board',15000,15000", "*1\r\n$6\r\nm15000\r\n")]
    [InlineData("'ZREVRANGEBYSCORE','board','(19000',0,'LIMIT',15000,1", "*1\r\n$5\r\nm3999\r\n")]
    [InlineData("'ZRANGESTORE','page','board',4990,'+inf','BYSCORE','LIMIT',15000,20", ":10\r\n")]
    public void RanksInALargeSetAreALightLoad(string call, string reply)
    {
        const int Members = 20_000;
        _ = _client.Ask(Encode($"ZADD board {string.Join(' ', Enumerable.Range(0, Members).Select(static i => $"{i} m{i}"))}"));
        Entries.Clear();
        Assert.Equal(string.Concat(Enumerable.Repeat(reply, 50)), Connect().Ask(Repeat($"EVAL return(redis.call({call})) 0", 50)));
        Assert.InRange(Entries.StepWorkPeak, 1, 4 * Members);
        Assert.Equal(0, Entries.PostponedWrites);
        RequireShortEntries();
    }

    /// <summary>Three costly writes leave less than the counts of all sets take. Only the client's node has counted them before.</summary>
    [Theory]
    [InlineData(1, false)]
    [InlineData(30, true)]
    public async Task TheCountsOfManySetsStopABatchAtOneWriteOnAllNodes(int sets, bool stops)
    {
        const int Calls = 30;
        _ = _client.Ask(Encode($"ZADD board {string.Join(' ', Enumerable.Range(0, 20_000).Select(static i => $"{i} m{i}"))}"));
        for (var set = 0; set < sets; set++)
        {
            Assert.Equal(":1\r\n:9000\r\n", _client.Ask(Encode($"COPY board b{set};ZRANK b{set} m9000")));
        }

        Entries.Clear();
        var ranks = Enumerable.Range(0, Calls).SelectMany(i => Encode($"EVAL redis.call('ZRANK','b{i % sets}','m9000')return(redis.call('INCR','n')) 0"));
        var commands = Commands;
        _node.HoldBatches();

        // A slow machine reads the pipeline in several passes, and the first pass would make a batch of its part. Behind a held call all parts wait together.
        var client = Connect();
        await client.SendAsync(Encode($"{Script} n 0"));
        WaitFor(() => Commands > commands);
        var replies = client.Begin([.. Repeat($"{Script} n 1", 3), .. ranks]);
        WaitFor(() => Commands > commands + 4 + Calls);
        _node.ResumeBatches();
        Assert.Equal(Counting(4 + Calls), await replies);
        Assert.Equal(stops, Entries.PostponedWrites > 0);
        RequireShortEntries();
    }

    /// <param name="watcher">It makes the short writes costly.</param>
    [Theory]
    [InlineData("FT.CREATE i PREFIX 1 a SCHEMA text TEXT", "RENAME a b;RENAME b a")]
    [InlineData("FEED CREATE feed a VALUES", "SETBIT a:text 1 0;SETBIT a:text 1 1")]
    public void IndexesAndFeedsCount(string watcher, string writes)
    {
        var text = string.Join(',', Enumerable.Range(0, 3000).Select(static i => $"aratherlongword{i}"));
        Assert.DoesNotContain("-", _client.Ask(Encode($"{watcher};HSET a text {text};SET a:text {text}")), StringComparison.Ordinal);
        Entries.Clear();
        Assert.DoesNotContain("-", Connect().Ask(Repeat(writes, 40)), StringComparison.Ordinal);
        Assert.InRange(Entries.StepWorkPeak, 3 * text.Length, long.MaxValue);
        RequireShortEntries();
    }

    [Theory]
    [InlineData("COPY k c REPLACE")]
    [InlineData("MULTI;BITOP NOT c k;EXEC")]
    public void CopiesOfAnotherNodesValueGetSmallEntries(string copy)
    {
        _node.AfterEntry = null;
        _ = _client.Ask(Repeat(copy, 30));
        _node.Miss("SETRANGE a 4000000 x", "BITOP NOT k a");
        Assert.DoesNotContain("-", _client.Ask(Repeat(copy, 30)), StringComparison.Ordinal);
        Assert.InRange(Entries.WorkPeak, 4_000_000, 2 * Entries.StepWorkPeak);
    }

    [Fact]
    public void AnIndexOrAFeedPacesOnlyTheWritesThatItMayHearOf()
    {
        Assert.DoesNotContain("-", _client.Ask(Encode("FT.CREATE i PREFIX 2 doc: dog: SCHEMA text TEXT;FEED CREATE feed job:")), StringComparison.Ordinal);
        Assert.All(["SET k v", "SET do v", "SETEX jo 9 v", "MSET a v b v", "SELECT 1;SET doc:1 v"], write => Assert.False(IsPaced(write)));
        Assert.All(["SET doc:1 v", "SET dog: v", "MSET k v job:1 v", "SELECT 1;MOVE doc:1 0", "SWAPDB 0 1"], write => Assert.True(IsPaced(write)));

        bool IsPaced(string write)
        {
            _ = Connect().Ask(Encode(write));
            return _headers[^1].IsPaced;
        }
    }

    [Fact]
    public void EachBatchWithPostponedWritesSaysSo()
    {
        Assert.Equal(Counting(20), Connect().Ask(Repeat($"{Script} n 1", 20)));
        Assert.InRange(_headers.Where(static header => header.RepeatsWrites).Sum(static header => header.Count), Entries.PostponedWrites, 20);
        Assert.InRange(Entries.PostponedWrites, 1, 20);
    }

    [Fact]
    public async Task ACheapClientPassesManyCostlyOnes()
    {
        var costly = Enumerable.Range(0, 40).Select(_ => Connect()).ToList();
        costly.ForEach(static client => client.Ask(Encode($"{Script} cheap 0")));
        _node.HoldBatches();
        var commands = Commands;
        var asked = costly.ConvertAll(static client => client.Begin(Repeat($"{Script} n 1", 3)));
        WaitFor(() => Commands == commands + (4 * costly.Count));
        var cheap = Connect().Begin(Encode("LTRIM list 0 1;INCRBY n 0"));
        WaitFor(() => Commands == commands + (4 * costly.Count) + 3);
        _node.ReleaseBatches();
        Assert.Matches(@"^\+OK\r\n:1?\d\r\n$", await cheap);
        _ = await Task.WhenAll(asked);
        Assert.Equal("$3\r\n120\r\n", _client.Ask("GET", "n"));
        RequireShortEntries();
    }

    [Fact]
    public void PostponedWritesKeepTheirPlaceAmongAllKindsOfCommands() => Seeds.Run(nameof(PostponedWritesKeepTheirPlaceAmongAllKindsOfCommands), random =>
    {
        var clients = Enumerable.Range(0, 6).Select(_ => Connect()).ToList();
        for (var round = 0; round < 8; round++)
        {
            var pipelines = clients.ConvertAll(_ => Mixed($"k{random.NextInt64()}", random));
            var asked = clients.Zip(pipelines, static (client, pipeline) => client.Begin(Encode(pipeline.Commands))).ToList();
            Assert.Equal(pipelines.Select(static pipeline => pipeline.Replies), asked.Select(static task => task.GetAwaiter().GetResult()));
        }

        Assert.InRange(Entries.PostponedWrites, 1, long.MaxValue);
        Assert.Equal(0, _node.Services.Proposer.BacklogBytes);
        RequireShortEntries();
    });

    [Fact]
    public void PlainWritesThatProveCostlyArePaced()
    {
        _ = _client.Ask("HSET", "h", "f", new string('v', 900_000));
        _ = _client.Ask(Encode("HSETNX h f v"));
        _ = _client.Ask(Repeat("HSETNX h f v", 500));
        RequireShortEntries();
    }

    [Fact]
    public void CheapWritesShareTheirEntry()
    {
        _ = Connect().Ask(Repeat("SADD s m;SUNIONSTORE c s c;SET k v;COPY k l REPLACE;RENAME l m", 100));
        Assert.InRange(_node.MostWrites, 10, 500);
        Assert.Equal(0, Entries.PostponedWrites);
    }

    [Fact]
    public void TheApplyThreadRunsEvenASmallCopy()
    {
        _ = _client.Ask(Encode("SUNIONSTORE c s"));
        Assert.True(_node.IsLastEntryLong);
    }

    /// <summary>A pipeline can move the same element of nearly a megabyte any number of times.</summary>
    [Fact]
    public void AMoveOfOneElementIsPacedAndNeedsNoApplyThread()
    {
        _ = _client.Ask(Encode("RPOPLPUSH a b"));
        Assert.Equal((true, false), (_headers[^1].IsPaced, _node.IsLastEntryLong));
    }

    [Fact]
    public async Task WritesThatWaitBehindAnOpenOutcomeAreNotExecuted()
    {
        var replies = await BeginCostlyAsync(afterEntry: () => _node.WriteFailure = ProposalStatus.Unknown);
        Assert.Matches(@"^(:\d\r\n)+(-UNKNOWN .*\n){1,2}(-CLUSTERDOWN .*\n)+$", replies);
        Assert.Equal(20, replies.Count('\n'));
    }

    [Fact]
    public async Task TheCostlyWritesOfAKilledClientEnd()
    {
        var replies = await BeginCostlyAsync(afterEntry: _client.Kill);
        Assert.Matches(@"^(:\d\r\n)+(-TRYAGAIN .*\n)+$", replies);
        Assert.Equal(replies.Split('\n').Last(static line => line.StartsWith(':')) + "\n", Connect().Ask("INCRBY", "n", "0"));
    }

    [Fact]
    public async Task APauseHoldsPostponedWrites()
    {
        var pause = _node.Services.Node.Pause;
        var asked = BeginCostlyAsync(afterEntry: () => pause.Begin(int.MaxValue, holdsAll: false));
        WaitFor(() => pause.IsOn);
        var reader = Connect();
        _ = Assert.Single(Enumerable.Range(0, 5).Select(_ => reader.Ask("GET", "n")).Distinct());
        Assert.False(asked.IsCompleted);
        _afterEntry = null;
        pause.End();
        Assert.Equal(Counting(20), await asked);
    }

    private static (string Commands, string Replies) Mixed(string key, Random random)
    {
        var count = 0;
        var steps = Enumerable.Range(0, 60).Select(i => random.Next(12) switch
        {
            0 or 1 => ($"{Script} {key} 1", $":{++count}\r\n"),
            2 => ($"{Script} {key} 0", $":{++count}\r\n"),
            3 => ($"MULTI;{Script} {key} 1;EXEC", $"+OK\r\n+QUEUED\r\n*1\r\n:{++count}\r\n"),
            4 => ($"SELECT 1;INCR {key}:{i};EXISTS {key};SELECT 0", "+OK\r\n:1\r\n:0\r\n+OK\r\n"),
            5 => ("PING", "+PONG\r\n"),
            < 9 => ($"GET {key}", count == 0 ? "$-1\r\n" : $"${$"{count}".Length}\r\n{count}\r\n"),
            _ => ($"INCR {key}", $":{++count}\r\n"),
        }).ToList();
        return (string.Join(';', steps.Select(static step => step.Item1)), string.Concat(steps.Select(static step => step.Item2)));
    }

    private static string Counting(int last) => string.Concat(Enumerable.Range(1, last).Select(static i => $":{i}\r\n"));

    private static void WaitFor(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromMinutes(1)));

    private static byte[][] Repeat(string commands, int times) => [.. Enumerable.Repeat(Encode(commands), times).SelectMany(static raw => raw)];

    private static byte[][] Encode(string commands) =>
        [.. commands.Split(';').Select(static command => CommandArgs.Encode([.. command.Split(' ').Select(Wire.Bytes)]))];

    /// <summary>Twenty writes, of which all are admitted before the first one runs.</summary>
    private Task<string> BeginCostlyAsync(Action afterEntry)
    {
        var commands = Commands;
        _node.AfterNextSeal = () => WaitFor(() => Commands > commands + 20);
        _afterEntry = afterEntry;
        return _client.Begin(Repeat($"{Script} n 1", 20));
    }

    private LoneNode.LoneClient Connect()
    {
        _clients.Add(_node.Connect());
        return _clients[^1];
    }

    private void RequireShortEntries()
    {
        Assert.InRange(Entries.WorkPeak, 1, CommandLimits.BatchLoadMax + Entries.StepWorkPeak);
        Assert.Equal(_node.Services.Executor.Load, _other.Executor.Load);
        var ended = TestContext.Current.CancellationToken;
        Assert.Equal(_node.Store.ComputeDigest(ended), _other.Store.ComputeDigest(ended));
    }
}
