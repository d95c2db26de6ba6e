using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The time from a command's arrival to its reply. Commands are divided by bars.</summary>
public sealed class RequestLatencyTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Wait = TimeSpan.FromMilliseconds(60);

    [Theory]
    [InlineData("GET a|GET b|PING|INFO", 2, 0)]
    [InlineData("SET a 1|GET a|INCR a|PING|GET a", 2, 2)]
    [InlineData("KEYS *|SCAN 0|EVAL_RO return(1) 0", 3, 0)]
    [InlineData("MULTI|SET a 1|SET b 1|EXEC|MULTI|GET a|GET b|EXEC", 1, 1)]
    [InlineData("MULTI|SET a 1|CLIENT ID|EXEC|MULTI|GET a|CLIENT ID|EXEC", 1, 1)]
    [InlineData("RPUSH l x|BLPOP l 0|BLPOP l 0.01", 0, 2)]
    [InlineData("XADD s 1 f v|XREAD BLOCK 0 STREAMS s 0", 1, 1)]
    public void EachReadAndEachWriteCountsOnce(string commands, int reads, int writes)
    {
        foreach (var readsLocally in (bool[])[true, false])
        {
            using var node = new LoneNode(readsLocally);
            using var client = node.Connect();
            var stats = node.Services.Stats;
            _ = client.Ask(Encode(commands));
            WaitForCounts(stats, reads, writes);
            Assert.Equal(stats.Reads.Total.Sum, stats.Reads.Sums.Total);
            Assert.Equal(stats.Writes.Total.Sum, stats.Writes.Sums.Total);
        }
    }

    [Fact]
    public void AReadThatRunsAgainCountsOnce()
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        node.Miss("SET a 1 PXAT 50");
        node.PresentMs = node.TimeMs = 100;
        Assert.Equal("$-1\r\n", client.Ask("GET", "a"));
        WaitForCounts(node.Services.Stats, reads: 1, writes: 0);
    }

    [Theory]
    [InlineData("GET a", 1, 0)]
    [InlineData("KEYS *", 1, 0)]
    [InlineData("SET a 1", 0, 1)]
    public async Task AHeldCommandWaitsInTheQueue(string command, int reads, int writes)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var stats = node.Services.Stats;
        stats.Latency.MillisecondsMin = 1;
        node.Services.Node.Pause.Begin(milliseconds: 600_000, holdsAll: true);
        var reply = await BeginAndWaitAsync(stats, client, command);
        node.Services.Node.Pause.End();
        _ = await reply;
        WaitForCounts(stats, reads, writes);
        Assert.True((reads > 0 ? stats.Reads : stats.Writes).Sums.Queue >= Wait);
        Assert.Contains(stats.Latency.Latest(), each => each.Name.StartsWith(reads > 0 ? "read-" : "commit-", StringComparison.Ordinal));
    }

    [Fact]
    public async Task TheWaitOfABlockingCommandIsNoLatency()
    {
        using var node = new LoneNode();
        using LoneNode.LoneClient pusher = node.Connect(), client = node.Connect();
        var stats = node.Services.Stats;
        var clock = Stopwatch.StartNew();
        var reply = client.Begin(Encode("BLPOP l 0|GET a"));
        Assert.True(SpinWait.SpinUntil(() => !node.Services.Waiting.IsIdle, Patience));
        clock.Stop();
        await Task.Delay(5 * Wait, TestContext.Current.CancellationToken);
        clock.Start();
        _ = pusher.Ask("RPUSH", "l", "x");
        _ = await reply;
        WaitForCounts(stats, reads: 1, writes: 2);
        Assert.True(stats.Reads.Total.Sum <= clock.Elapsed && stats.Writes.Total.Sum <= 2 * clock.Elapsed);
    }

    [Theory]
    [InlineData("SET a 1", "SET a 1")]
    [InlineData("GET b|SET a 1|SET c 2", "SET a 1")]
    [InlineData("GET b", "GET b")]
    [InlineData("SELECT 3|MULTI|SET a 1|EXEC", "EXEC")]
    [InlineData("ACL SETUSER u >secret", "ACL SETUSER u (redacted)")]
    public async Task TheSlowLogNamesACommandOfASlowBatchAndTheTimeOfEachStage(string commands, string shown)
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        var stats = node.Services.Stats;
        node.HoldBatches();
        var reply = await BeginAndWaitAsync(stats, client, commands);
        node.ReleaseBatches();
        _ = await reply;
        var entry = Assert.Single(stats.SlowLog.Newest(10), static each => Wire.Text(each.Words[^1]).StartsWith("(slow ", StringComparison.Ordinal));
        Assert.Equal(shown, string.Join(' ', entry.Words[..^1].Select(static word => Wire.Text(word))));
        Assert.Matches(@"^\(slow (commit|read), cause [a-z-]+: queue [\d.]+ ms, log-sync 0.0 ms, majority [\d.]+ ms, apply [\d.]+ ms\)$", Wire.Text(entry.Words[^1]));
        Assert.Equal("c", entry.Source.Address);
        Assert.True(entry.Amount >= Wait.TotalMicroseconds);
        Assert.True(stats.Latency.SlowestBatch!.Split.Queue >= Wait);
    }

    [Fact]
    public void ManySlowBatchesDoNotFillTheSlowLog()
    {
        var stats = new ServerStats();
        var latency = new BatchLatency(CommandTable.Default, stats);
        var batch = new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
        batch.AddWrite(new OwnReply { ArrivedAt = Stopwatch.GetTimestamp() - (600 * Stopwatch.Frequency) }, Encode("SET a 1")[0]);
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < 1000; i++)
        {
            latency.NoteIfSlow(batch);
        }

        Assert.InRange(stats.SlowLog.Length, 1, 1 + clock.Elapsed.TotalSeconds);
    }

    [Fact]
    public void TheMajorityGetsTheTimeThatTheSyncDoesNotCover()
    {
        var (times, arrived) = (default(BatchTimes), Stopwatch.GetTimestamp());
        times.Seal();
        foreach (var step in (ProposalStep[])[ProposalStep.Logged, ProposalStep.Durable, ProposalStep.Committed])
        {
            times.Note(step);
            Thread.Sleep(2);
        }

        var ended = Stopwatch.GetTimestamp();
        var split = times.Split(arrived, ended);
        Assert.All([split.LogSync, split.Majority, split.Apply], static time => Assert.True(time.TotalMilliseconds >= 1.9));
        Assert.InRange((Stopwatch.GetElapsedTime(arrived, ended) - split.Total).Ticks, 0, 4);
    }

    [Fact]
    public void TheTimelineHasThePercentilesOfEachSecondAndForgetsOldOnes()
    {
        using var runner = new CommandRunner();
        var stats = runner.Node.Stats;
        var millisecond = TimeSpan.FromMilliseconds(1);
        stats.Writes.Add(new RequestSplit(default, millisecond, default, default), 98);
        stats.Writes.Add(new RequestSplit(default, millisecond, 599 * millisecond, default), 2);
        stats.Timeline.Add(1000, 100);
        stats.Reads.Add(new RequestSplit(default, default, default, millisecond), 5);
        stats.Timeline.Add(2000, 5);
        Assert.Equal(
            "[[1000,100,[0,0,0,0,0,0,0],[100,1016,603980,0,1000,11980,0]],[2000,5,[5,1016,1016,0,0,0,1000],[0,0,0,0,0,0,0]]]",
            Wire.ToJson(runner.Run("LATENCY TIMELINE")).ToJsonString());
        stats.Clear(expiredKeys: 0);
        for (var second = 3; second < 700; second++)
        {
            stats.Timeline.Add(second * 1000, 0);
        }

        Assert.Equal(600, Wire.ToJson(runner.Run("LATENCY TIMELINE 99999999999")).AsArray().Count);
        Assert.Equal("[[699000,0,[0,0,0,0,0,0,0],[0,0,0,0,0,0,0]]]", Wire.ToJson(runner.Run("LATENCY TIMELINE 1")).ToJsonString());
        Assert.StartsWith("-ERR seconds", runner.Run("LATENCY TIMELINE -1"), StringComparison.Ordinal);
    }

    private static byte[][] Encode(string commands) => [.. commands.Split('|').Select(static each => Wire.Encode([.. each.Split(' ').Select(Wire.Bytes)]).Raw)];

    /// <summary>The commands have arrived at least <see cref="Wait"/> ago.</summary>
    private static async Task<Task<string>> BeginAndWaitAsync(ServerStats stats, LoneNode.LoneClient client, string commands)
    {
        var before = stats.NetInputBytes.Value;
        var reply = client.Begin(Encode(commands));
        Assert.True(SpinWait.SpinUntil(() => stats.NetInputBytes.Value > before, Patience));
        await Task.Delay(2 * Wait, TestContext.Current.CancellationToken);
        return reply;
    }

    // A batch counts its commands after their replies have left.
    private static void WaitForCounts(ServerStats stats, int reads, int writes)
    {
        _ = SpinWait.SpinUntil(() => stats.Reads.Total.CopyTimes().Total() >= reads && stats.Writes.Total.CopyTimes().Total() >= writes, Patience);
        Thread.Sleep(5);
        Assert.Equal((reads, writes), (stats.Reads.Total.CopyTimes().Total(), stats.Writes.Total.CopyTimes().Total()));
    }
}
