using System.Text.RegularExpressions;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>SLOWLOG, LATENCY, MEMORY and their figures.</summary>
public sealed class DiagnosticsTests
{
    [Fact]
    public void TheSlowLogKeepsTheNewestSlowCommandsAndShortensTheirWords()
    {
        using var runner = new CommandRunner();
        var log = runner.Node.Stats.SlowLog;
        log.LengthMax = 2;
        Offer(log, 9_999, "GET", "fast");
        Offer(log, 10_000, "GET", "first");
        Offer(log, 20_000, "GET", new string('x', 200));
        Offer(log, 30_000, [.. Enumerable.Repeat("DEL", 40)]);
        Assert.Equal(":2\r\n", runner.Run("SLOWLOG LEN"));
        var entries = Wire.ToJson(runner.Run("SLOWLOG GET")).AsArray();
        Assert.Equal("30000", entries[0]![2]!.ToString());
        Assert.Equal(32, entries[0]![3]!.AsArray().Count);
        Assert.Equal("... (9 more arguments)", entries[0]![3]![31]!.ToString());
        Assert.Equal(new string('x', 128) + "... (72 more bytes)", entries[1]![3]![1]!.ToString());
        Assert.Equal(("1", "127.0.0.1:50001", ""), (entries[1]![0]!.ToString(), entries[1]![4]!.ToString(), entries[1]![5]!.ToString()));
        Assert.Single(Wire.ToJson(runner.Run("SLOWLOG GET 1")).AsArray());
        Assert.Equal("+OK\r\n", runner.Run("SLOWLOG RESET"));
        Assert.Equal("*0\r\n", runner.Run("SLOWLOG GET -1"));
    }

    [Theory]
    [InlineData("HELLO 3 AUTH me secret SETNAME x", "HELLO 3 AUTH (redacted) (redacted) SETNAME x")]
    [InlineData("MIGRATE host 1 k 0 10 COPY AUTH secret", "MIGRATE host 1 k 0 10 COPY AUTH (redacted)")]
    [InlineData("MIGRATE host 1 k 0 10 AUTH2 me secret COPY", "MIGRATE host 1 k 0 10 AUTH2 (redacted) (redacted) COPY")]
    [InlineData("SLOTSRESTORE-ASYNC-AUTH secret", "SLOTSRESTORE-ASYNC-AUTH (redacted)")]
    [InlineData("AS me CONFIG SET timeout 5 masterauth secret", "AS me CONFIG SET timeout 5 masterauth (redacted)")]
    [InlineData("AUTH me secret", "AUTH (redacted) (redacted)")]
    [InlineData("ACL SETUSER me on >secret", "ACL SETUSER me (redacted) (redacted)")]
    [InlineData("ACL.REPLACE me you rules", "ACL.REPLACE me (redacted) (redacted)")]
    [InlineData("RAFT MIRROR ADD url prefix", "RAFT MIRROR ADD (redacted) prefix")]
    [InlineData("MIRROR.BEGIN prefix url", "MIRROR.BEGIN prefix (redacted)")]
    [InlineData("AS me EVAL return 0", "AS me EVAL return 0")]
    public void NobodySeesAPassword(string command, string shown)
    {
        var log = new CommandLog { Threshold = 0 };
        Offer(log, 1, command.Split(' '));
        Assert.Equal(shown, string.Join(' ', log.Newest(1)[0].Words.Select(static word => Wire.Text(word))));
    }

    [Fact]
    public void PercentilesAreThoseOfTheCalls()
    {
        var times = new CallTimes();
        for (var i = 1; i <= 1000; i++)
        {
            times.Add(i * 1000, calls: 1);
        }

        Assert.InRange(times.Percentile(50), 500, 535);
        Assert.InRange(times.Percentile(99), 990, 1060);
        double[] percents = [0, 50, 50, 99.9, 10, 100];
        var found = new double[percents.Length];
        Assert.True(times.TryFindPercentiles(percents, found));
        Assert.Equal(percents.Select(times.Percentile), found);
        var powers = new long[CallTimes.Powers];
        times.AddByPowers(powers);
        Assert.Equal([1, 1, 2, 4], powers[..4]);
        Assert.Equal(1000, powers[..11].Sum());
        times.Clear();
        Assert.Equal(0, times.Percentile(50));
    }

    [Fact]
    public void FastCommandsAreTimedOnceInAWhileAndSlowOnesAlways()
    {
        var stats = new CommandStats();
        Assert.Equal(0, stats.UntimedMask);
        _ = stats.AddTime(System.Diagnostics.Stopwatch.Frequency / 1_000_000);
        Assert.Equal(63, stats.UntimedMask);
        stats.LookCloser();
        Assert.Equal(0, stats.UntimedMask);
        for (var i = 0; i < 100; i++)
        {
            _ = stats.AddTime(1);
        }

        Assert.Equal(63, stats.UntimedMask);
        _ = stats.AddTime(System.Diagnostics.Stopwatch.Frequency / 100);
        Assert.Equal(0, stats.UntimedMask);
    }

    [Fact]
    public void LatencyRemembersTheWorstOfEachEvent()
    {
        using var runner = new CommandRunner();
        var latency = runner.Node.Stats.Latency;
        latency.Offer("command", 50);
        Assert.Equal("*0\r\n", runner.Run("LATENCY LATEST"));
        latency.MillisecondsMin = 10;
        latency.Offer("command", 9);
        latency.Offer("command", 50);
        latency.Offer("command", 20);
        var latest = Wire.ToJson(runner.Run("LATENCY LATEST"))[0]!;
        Assert.Equal(("command", "50"), (latest[0]!.ToString(), latest[3]!.ToString()));
        Assert.NotEmpty(Wire.ToJson(runner.Run("LATENCY HISTORY command")).AsArray());
        Assert.Contains("command - high 50 ms", runner.Run("LATENCY GRAPH command"), StringComparison.Ordinal);
        Assert.Contains("command: ", runner.Run("LATENCY DOCTOR"), StringComparison.Ordinal);
        Assert.Equal("-ERR No samples available for event 'nope'\r\n", runner.Run("LATENCY GRAPH nope"));
        Assert.Equal(":0\r\n", runner.Run("LATENCY RESET nope"));
        Assert.Equal(":1\r\n", runner.Run("LATENCY RESET"));
    }

    [Fact]
    public void TheDoctorShowsTheLatestSlowWriteBesideTheSlowest()
    {
        using var runner = new CommandRunner();
        Offer("shop", milliseconds: 709, minutesAgo: 8);
        Assert.Equal(["shop 709"], Writes());
        Offer("web", milliseconds: 300, minutesAgo: 7);
        Offer("reports", milliseconds: 100, minutesAgo: 3);
        Assert.Equal(["shop 709", "reports 100"], Writes());
        Offer("batch", milliseconds: 800, minutesAgo: 2);
        Assert.Equal(["batch 800"], Writes());
        Assert.DoesNotContain("shard", runner.Run("LATENCY DOCTOR"), StringComparison.Ordinal);
        _ = runner.Run("LATENCY RESET");
        Assert.Empty(Writes());
        Offer("shop", milliseconds: 709, minutesAgo: 180);
        Assert.Contains("Z (3 h ago), a write", runner.Run("LATENCY DOCTOR"), StringComparison.Ordinal);

        void Offer(string user, int milliseconds, int minutesAgo) => runner.Node.Stats.Latency.OfferWrite(new CommandLog.Entry(
            Id: 0, DateTimeOffset.UtcNow.AddMinutes(-minutesAgo).ToUnixTimeMilliseconds(), 1000 * milliseconds, [Wire.Bytes("EVAL")], new CommandSource("a:1", "", user, "n:1")));

        string[] Writes() =>
        [
            .. Regex.Matches(runner.Run("LATENCY DOCTOR"), @"\(\d+ min ago\), a write of user .(?<user>\w+). at node n:1 ran for (?<ms>\d+) ms", default, TimeSpan.FromMinutes(1))
                .Select(static line => $"{line.Groups["user"]} {line.Groups["ms"]}"),
        ];
    }

    [Fact]
    public void MemoryStatisticsAreNamesAndFigures()
    {
        using var runner = new CommandRunner(3);
        runner.Store.PutMany([("a", "1"), ("b", "2")]);
        var stats = Wire.ToJson(runner.Run("MEMORY STATS"));
        Assert.Equal(("2", "12345"), (stats["keys.count"]!.ToString(), stats["dataset.bytes"]!.ToString()));
        Assert.Equal("+OK\r\n", runner.Run("MEMORY PURGE"));
    }

    [Theory]
    [InlineData("A \"b\\\"", " \"GET\" \"A \\\"b\\\\\\\"\"")]
    [InlineData("\a\b\t\n\r\0\u00ff", " \"GET\" \"\\a\\b\\t\\n\\r\\x00\\xff\"")]
    public void AMonitorSeesTheWordsQuotedAsRedisQuotesThem(string word, string shown)
    {
        var (raw, ranges) = Wire.Encode(Wire.Bytes("GET"), Wire.Bytes(word));
        _ = CommandTable.Default.TryFind("GET"u8, out var get);
        Assert.Equal(shown, Wire.Text(Monitors.Describe(new CommandArgs(raw, ranges), get!.IsSecret)));
    }

    private static void Offer(CommandLog log, long microseconds, params string[] words)
    {
        var (raw, ranges) = Wire.Encode([.. words.Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        _ = CommandTable.Default.TryFindRow(args, out var command);
        var client = new FakeClient().Info;
        log.Offer(args, command!.IsSecret, microseconds, client.Source);
    }
}
