using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using Xunit;
using static KvNode.Server.Tests.Shorthand;

namespace KvNode.Server.Tests;

/// <summary>The barriers and entries that a pipeline costs. Each is a round trip between the members.</summary>
public sealed class RoundTripTests : IDisposable
{
    private const int Commands = 10;

    // Each may take very long, or decides whether the next command is admitted.
    private static readonly string[] RunAlone =
    [
        "PDEL", "SCRIPT|FLUSH", "FUNCTION|LOAD", "FUNCTION|DELETE", "FUNCTION|FLUSH", "FUNCTION|RESTORE", "ACL|SETUSER", "ACL|DELUSER", "CONFIG|SET", "RAFT|UNFOLLOW",
    ];

    private readonly LoneNode _node = new(readsLocally: false);
    private readonly LoneNode.LoneClient _client;

    public RoundTripTests() => _client = _node.Connect();

    private int Trips => _node.Barriers + _node.Entries;

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    /// <summary>A pass that runs out of time begins another batch, which travels beside the first. So the least of some tries counts.</summary>
    [Fact]
    public void TenCommandsOfEachRowCostOneRoundTrip()
    {
        var fuzz = new CommandFuzz(new Random(1), static row => row is not AsyncCommand && row.Wait is null) { IsSmall = true };
        var costly = new List<string>();
        foreach (var row in fuzz.Rows)
        {
            var command = Enumerable.Range(0, 1000).Select(_ => CommandArgs.Encode(fuzz.Next(row))).FirstOrDefault(IsAdmitted);
            if (command is null)
            {
                costly.Add($"{row.Name} (never admitted)");
            }
            else if (Enumerable.Range(0, Commands).All(_ => TripsOf([.. Enumerable.Repeat(command, Commands)]) > 1))
            {
                costly.Add(row.Name);
            }
        }

        Assert.True(costly.ToHashSet().SetEquals(RunAlone), string.Join(' ', costly));
    }

    [Theory]
    [InlineData("EVALSHA_RO 930269f31393d0be681588b6ab08dccee7d6bb67 0", 1, 0)]
    [InlineData("SLOTSINFO|SLOTSSCAN 1 0", 1, 0)]
    [InlineData("HELLO 3|SUBSCRIBE a|PSUBSCRIBE b|SSUBSCRIBE c", 1, 0)]
    [InlineData("AUTH ann secret|GET k", 1, 0)]
    [InlineData("HELLO 3 AUTH ann secret|CLIENT SETNAME a|SELECT 1|CONFIG GET maxmemory|GET k", 1, 0)]
    [InlineData("WATCH k|GET k", 1, 0)]
    [InlineData("GET k|WATCH k|MULTI|GET k|EXEC", 1, 0)]
    [InlineData("GET k|KEYS *|DBSIZE|SORT list", 1, 0)]
    [InlineData("HELLO 3|CLIENT TRACKING ON|GET k", 1, 0)]
    [InlineData("XREAD STREAMS s 0", 1, 0)]
    [InlineData("XREAD BLOCK 0 STREAMS s 0", 1, 0)]
    [InlineData("CLUSTER COUNTKEYSINSLOT 1|CLUSTER GETKEYSINSLOT 1 1", 1, 0)]
    [InlineData("XREADGROUP GROUP g c COUNT 1 STREAMS s >", 0, 1)]
    public void TenOfTheseShareTheirRoundTrip(string commands, int barriers, int entries)
    {
        _ = Ask("ACL SETUSER ann on >secret ~* +@all|SCRIPT LOAD return(1)|XADD s 1 f v|XGROUP CREATE s g 0");
        var pipeline = Pipeline(string.Join('|', Enumerable.Repeat(commands, Commands)));
        Assert.Contains((barriers, entries), Enumerable.Range(0, Commands).Select(_ => CostOf(pipeline)));
    }

    [Theory]
    [InlineData("SET a 1", "+OK")]
    [InlineData("EVAL return(1) 0", ":1")]
    public void AWriteIsTheBarrierOfTheCommandsBehindIt(string write, string reply)
    {
        _node.Miss("SET k new");
        Assert.Equal($"{reply} +OK new", Ask($"{write}|WATCH k|GET k"));
        Assert.Equal(0, _node.Barriers);
    }

    [Theory]
    [InlineData(Limits.PromptChannelsMax, 4, 0)]
    [InlineData(Limits.PromptChannelsMax + 1, 4, 1)]
    [InlineData(16, Limits.PromptChannelBytesMax / 16, 0)]
    [InlineData(16, (Limits.PromptChannelBytesMax / 16) + 1, 1)]
    public void FewChannelsAreListedWithinThePass(int channels, int nameBytes, int deferred)
    {
        using var subscriber = _node.Connect();
        var names = Enumerable.Range(0, channels).Select(i => $"{i}".PadLeft(nameBytes, 'c')).ToArray();
        _ = subscriber.Run($"HELLO 3|SUBSCRIBE {string.Join(' ', names)}");
        Assert.EndsWith("c1", Ask("PUBSUB CHANNELS *c1"), StringComparison.Ordinal);
        Assert.Equal(deferred, _client.Session.Deferred);
    }

    [Theory]
    [InlineData("MULTI|INCR k|INCR k|EXEC", "+OK +QUEUED +QUEUED *2 :1 :2", true)]
    [InlineData("PING|MULTI|INCR k|EXEC", "+PONG +OK +QUEUED *1 :1", false)]
    public async Task OnlyConfirmationsWaitForTheReplyToExec(string commands, string replies, bool waits)
    {
        _node.HoldBatches();
        await _client.SendAsync(Pipeline(commands));
        var isProposed = SpinWait.SpinUntil(() => _client.Session.Connection.Replies.Outstanding > 0, TimeSpan.FromMinutes(1));
        var hasReplies = _client.HasReplies;
        _node.ResumeBatches();
        Assert.Equal((true, !waits), (isProposed, hasReplies));
        Assert.Equal(replies, Words(await _client.Begin()));
    }

    [Fact]
    public void AFailedWriteIsNoBarrier()
    {
        _node.WriteFailure = ProposalStatus.Superseded;
        _node.AfterNextSeal = () => _node.Miss("SET k new");
        Assert.EndsWith("+OK new", Ask("SET a 1|WATCH k|GET k"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("DBSIZE")]
    [InlineData("CONFIG GET maxmemory")]
    [InlineData("SET a 1|DBSIZE")]
    [InlineData("RPUSH a 1|BLPOP a 0")]
    public void ABarrierDoesNotCoverLaterInput(string commands)
    {
        _ = Ask(commands);
        _node.Miss("SET k new");
        Assert.Equal("+OK new", Ask("WATCH k|GET k"));
    }

    [Fact]
    public async Task AnEntryDoesNotCoverInputThatArrivesWhileItIsInFlight()
    {
        var replies = new TaskCompletionSource<Task<string>>();
        _node.AfterEntry = entry =>
        {
            _node.Miss("SET k new");
            replies.SetResult(_client.Begin(Pipeline("WATCH k|GET k")));
            _ = SpinWait.SpinUntil(() => _client.LastCommand == "watch", TimeSpan.FromMinutes(1));
        };
        await _client.SendAsync(Pipeline("SET a 1"));
        Assert.Equal("+OK +OK new", Words(await await replies.Task));
    }

    [Theory]
    [InlineData("DBSIZE|READWRITE", ":0 +OK")]
    [InlineData("GET k|READWRITE", "$-1 +OK")]
    [InlineData("GET k|RESET", "$-1 +RESET")]
    public void AStaleReadIsNoBarrier(string commands, string replies)
    {
        _node.Miss("SET k new");
        Assert.Equal($"+OK {replies} new", Ask($"READONLY|{commands}|GET k"));
    }

    [Fact]
    public void ALeaseAndABarrierOfAnEarlierEpochCoverNoLinearizableRead()
    {
        var shared = new SharedBarrier(new ReplyQueue(output: null!), ReadLevel.Linearizable);
        var earlier = shared.Epoch;
        shared.Expire();
        shared.NotePassed(earlier);
        shared.NotePassed(shared.Epoch, ReadLevel.LeaderLease);
        Assert.True(shared.Covers(ReadLevel.LeaderLease));
        Assert.False(shared.Covers(ReadLevel.Linearizable));
    }

    [Theory]
    [InlineData(ReadLevel.Linearizable, true)]
    [InlineData(ReadLevel.LeaderLease, false)]
    public void ARoundThatALeaseMayHaveAnsweredIsNoLinearizableBarrier(ReadLevel nodeLevel, bool covers)
    {
        var shared = new SharedBarrier(new ReplyQueue(output: null!), nodeLevel);
        shared.NotePassed(shared.Epoch);
        Assert.True(shared.Covers(ReadLevel.LeaderLease));
        Assert.Equal(covers, shared.Covers(ReadLevel.Linearizable));
    }

    [Fact]
    public void AFollowerThatRedirectsAsksItsEngineAfterItHasCaughtUp()
    {
        _node.Redirects = true;
        Assert.Equal(2, TripsOf(Pipeline("CONFIG GET maxmemory|GET k")));
    }

    [Theory]
    [InlineData("WAIT 0 1")]
    [InlineData("BLPOP none 0.001")]
    public void AReadBehindAWaitTakesANewBarrier(string wait) => Assert.Equal(TripsOf(Pipeline($"DBSIZE|{wait}")) + 1, TripsOf(Pipeline($"DBSIZE|{wait}|GET k")));

    [Fact]
    public void PipelinedDeliveriesStayWithinTheOutputBuffer()
    {
        using var client = _node.Connect(_node.Services.Options with { OutputBufferBytesMax = 4 << 20 });
        _ = Ask($"XADD s 1 f {new string('v', 200_000)}|{string.Join('|', Enumerable.Range(0, 50).Select(static i => $"XGROUP CREATE s g{i} 0"))}");
        var deliveries = string.Join('|', Enumerable.Range(0, 50).Select(static i => $"XREADGROUP GROUP g{i} c STREAMS s >"));
        Assert.EndsWith("v +PONG", client.Run($"{deliveries}|PING"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1.9, 100, Limits.PacedBatchesMax)]
    [InlineData(2.1, 100, Limits.PacedBatchesMax + 1)]
    [InlineData(1000, 2, Limits.PacedBatchesMax)]
    [InlineData(50, 100, Limits.FarLightBatchesMax)]
    public void MoreScriptsAreInFlightAtADistance(double waitMs, int commits, int batches)
    {
        var window = new LightWindow();
        for (var i = 0; i < commits; i++)
        {
            window.Learn(TimeSpan.FromMilliseconds(waitMs));
        }

        Assert.Equal(batches, window.Batches);
        window.Learn(TimeSpan.Zero);
        Assert.Equal(Limits.PacedBatchesMax, window.Batches);
    }

    private static bool IsAdmitted(byte[] command)
    {
        using var refusal = new RespWriter();
        return CommandTable.Default.Admit(CommandReader.Parse(command), refusal, valueBytesMax: 1 << 20) is not null;
    }

    private string Ask(string commands) => Words(_client.Ask(Pipeline(commands)));

    private int TripsOf(byte[][] pipeline)
    {
        var before = Trips;
        _ = CostOf(pipeline);
        return Trips - before;
    }

    private (int Barriers, int Entries) CostOf(byte[][] pipeline)
    {
        using var client = _node.Connect();
        var (barriers, entries) = (_node.Barriers, _node.Entries);
        _ = client.Say([.. pipeline, .. Pipeline("RESET")]);
        return (_node.Barriers - barriers, _node.Entries - entries);
    }
}
