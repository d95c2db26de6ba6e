using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>One client needs pages that the disk holds back for as long as the test likes. Commands are divided by bars.</summary>
public sealed class ColdClientTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private static readonly string[] Reads =
    [
        "GET k700", "MGET k100 k900 k1500 absent", "EXISTS k300", "TTL k301", "GETRANGE long 30000 30010", "DUMP k400", $"GET {new string('n', 700)}",
        "HGET hash f900", "HMGET hash f100 f1900", "HGETALL small", "HSCAN hash 0 COUNT 300", "HKEYS hash", "HRANDFIELD small 9",
        "SISMEMBER set f1200", "SINTER set other", "SINTERCARD 2 set other", "LRANGE list 900 930", "LINDEX list 1500", "LPOS list f1700",
        "ZSCORE sorted f800", "ZRANK sorted f1300", "ZRANGE sorted 700 740", "ZRANGEBYSCORE sorted 1100 1150", "ZCOUNT sorted 100 900",
        "XRANGE stream 900 920", "XREAD COUNT 5 STREAMS stream 1400", "SORT_RO list ALPHA LIMIT 5 3", "KEYS k15*", "SCAN 0 MATCH nothing COUNT 100000",
        "EVAL_RO return(redis.call('GET','k1234')) 0", "EVAL_RO return(redis.call('HGET',KEYS[1],'f77')) 1 hash",
        "MULTI|GET k55|LRANGE list 500 510|EXEC", "WATCH k66|MULTI|GET k1666|EXEC", "GET k10|GET k610|GET k1210|HGET hash f5",
        "MGET " + string.Join(' ', Enumerable.Range(0, 1100).Select(static i => $"k{i}")),
    ];

    private static readonly string[] Writes =
    [
        "APPEND k700 x", "SET k800 v NX", "DEL k900", "HSET hash f900 v", "HDEL hash f1500", "SADD set f1000", "LPOP list", "RPOP list", "ZPOPMIN sorted",
        "ZADD sorted GT CH 1700 f300 5 new", "ZINCRBY sorted 500 f1000",
        "XADD stream 5000 f v", "EVAL return(redis.call('STRLEN',KEYS[1])+redis.call('DEL',KEYS[1])) 1 k1000", "MULTI|APPEND k1100 x|HSET small f1 v|EXEC",
        "LSET list 900 v", "BF.ADD filter new", "PDEL k12*", "XTRIM stream MAXLEN 1500",
    ];

    [Fact]
    public async Task TheWaitForAPageCountsAsTimeInTheQueue()
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        var disk = new ColdDisk(node.Store);
        node.Store.Checkpoint();
        disk.Evict();
        _ = client.Ask(Encode("GET zhot"));
        node.Services.Stats.Reads.Clear();
        disk.Hold();
        var reply = client.Begin(Encode("GET k700"));
        while (WaitsForDisk(disk, reply))
        {
            await Task.Delay(30, TestContext.Current.CancellationToken);
            disk.Answer();
        }

        Assert.True(SpinWait.SpinUntil(() => node.Services.Stats.Reads.Sums.Queue.TotalMilliseconds >= 25, Patience));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task ASlowPageOfOneClientDoesNotDelayAnother(bool readsLocally, bool isFirstMiss)
    {
        using var twin = NewNode(readsLocally);
        using var warm = twin.Connect();
        using var node = NewNode(readsLocally);
        using var lasting = node.Connect();
        using var other = node.Connect();
        var disk = new ColdDisk(node.Store);
        foreach (var commands in Reads.Concat(Writes))
        {
            using var fresh = node.ConnectOnLoop();
            var slow = isFirstMiss ? fresh : lasting;
            node.Store.Checkpoint();
            disk.Evict();
            _ = other.Ask(Encode("GET zhot|INCR zcount"));
            disk.Hold();
            try
            {
                var reply = slow.Begin(Encode(commands));
                var waits = 0;
                for (; WaitsForDisk(disk, reply); waits++)
                {
                    var answer = other.Begin(Encode("GET zhot|INCR zcount"));
                    Assert.True(await Task.WhenAny(answer, Task.Delay(Patience)) == answer, $"the other client waits for {commands}");
                    Assert.StartsWith("$3\r\nhot\r\n:", await answer, StringComparison.Ordinal);
                    disk.Answer();
                }

                Assert.True(waits > 0, $"{commands} met no cold page");
                Assert.Equal(WithoutCursor(warm.Ask(Encode(commands))), WithoutCursor(await reply));
            }
            finally
            {
                disk.Answer(staysHeld: false);
            }
        }

        // A client keeps only the last 4 KB of a reply.
        static string WithoutCursor(string reply) => reply.Length > 200 ? reply[Math.Max(100, reply.Length - 3900)..] : string.Concat(reply.Order());
    }

    [Fact]
    public async Task APlainSetUnderAFeedFetchesItsPageBeforeItEntersTheLog()
    {
        using var node = NewNode(readsLocally: true);
        using var slow = node.Connect();
        using var other = node.Connect();
        var disk = new ColdDisk(node.Store);
        _ = other.Ask(Encode("FEED CREATE zfeed k70"));
        disk.Evict();
        _ = other.Ask(Encode("GET zhot|INCR zcount"));
        disk.Hold();
        var reply = slow.Begin(Encode("SET k700 v"));
        var waits = WaitsForDisk(disk, reply);
        var answer = other.Begin(Encode("INCR zcount"));
        var first = await Task.WhenAny(answer, Task.Delay(Patience, TestContext.Current.CancellationToken));
        disk.Answer(staysHeld: false);
        Assert.Equal((true, true, "+OK\r\n"), (waits, first == answer, await reply));
    }

    [Theory]
    [InlineData("BF.ADD filter new", ":1\r\n")]
    [InlineData("TS.CREATE t LABELS number 7", "+OK\r\n")]
    public void AWriteEntersTheLogWhenAllItsRecordsAreInMemory(string command, string expected)
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        _ = client.Ask(Encode(string.Join('|', Enumerable.Range(0, 500).Select(static i => $"TS.CREATE t{i} LABELS number {i}"))));
        node.Store.Checkpoint();
        var disk = new ColdDisk(node.Store);
        var lacked = -1;
        node.AfterEntry = _ => lacked = disk.LackedByThread;
        Assert.Equal(expected, client.Ask(Encode(command)));
        Assert.Equal(0, lacked);
    }

    [Fact]
    public async Task TwoColdClientsWaitAtTheSameTime()
    {
        using var node = NewNode(readsLocally: true);
        using var first = node.Connect();
        using var second = node.Connect();
        var disk = new ColdDisk(node.Store);
        disk.Hold();
        var replies = new[] { first.Begin(Encode("STRLEN k100")), second.Begin(Encode("STRLEN k1900")) };
        var isBoth = SpinWait.SpinUntil(() => disk.Waiters == 2, Patience);
        disk.Answer(staysHeld: false);
        Assert.True(isBoth);
        Assert.Equal([":400\r\n", ":400\r\n"], await Task.WhenAll(replies));
    }

    [Theory]
    [InlineData("KEYS *nothing", "*0\r\n")]
    [InlineData("STRLEN huge", ":1048576\r\n")]
    public async Task WalksAndLongValuesLeaveThreadsForShortReads(string command, string expected)
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        _ = client.Ask(Encode($"SET huge {new string('x', StoreLimits.WholeStringBytesMax)}"));
        node.Store.Checkpoint();
        var disk = new ColdDisk(node.Store);

        // This miss warms only the leaf. A name that is one bit from "huge" would have the value read and verified.
        _ = client.Ask(Encode("EXISTS hugb"));
        disk.Hold();
        var others = Enumerable.Range(0, Limits.PageFetchersMax + 6).Select(_ => node.Connect()).ToList();
        var replies = others.Select(other => other.Begin(Encode(command))).ToList();
        var isWaiting = SpinWait.SpinUntil(() => disk.Waiters == Limits.PageFetchersMax / 2, Patience);
        var reads = disk.Reads;
        var reply = client.Begin(Encode("STRLEN k999"));
        var isStarted = SpinWait.SpinUntil(() => disk.Waiters == (Limits.PageFetchersMax / 2) + 1 && disk.Reads > reads, Patience);
        disk.Answer(staysHeld: false);
        Assert.Equal((true, true, ":400\r\n"), (isWaiting, isStarted, await reply));
        Assert.All(await Task.WhenAll(replies), other => Assert.Equal(expected, other));
        others.ForEach(static other => other.Dispose());
    }

    [Theory]
    [InlineData("GETBIT huge 20000000", ":1\r\n")]
    [InlineData("SETBIT huge 20000000 0", ":1\r\n")]
    [InlineData("BITCOUNT huge 2000000 2000009", ":80\r\n")]
    [InlineData("APPEND huge x", ":3000002\r\n")]
    [InlineData("EXPIRE huge 100", ":1\r\n")]
    public void APartOfALongStringNeedsOnlyItsOwnPages(string command, string expected)
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        _ = client.Ask(Encode("SETRANGE huge 3000000 x"));
        _ = client.Ask(Encode("BITOP NOT huge huge"));
        node.Store.Checkpoint();
        var disk = new ColdDisk(node.Store);
        Assert.Equal(expected, client.Ask(Encode(command)));
        Assert.InRange(disk.Reads, 1, 12);
    }

    [Theory]
    [InlineData("MGET ", " ")]
    [InlineData("GET ", "|GET ")]
    [InlineData("APPEND ", " x|APPEND ", " x")]
    public void TheKeysOfACommandAndOfAPipelineAreReadTogether(string first, string between, string last = "")
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        var disk = new ColdDisk(node.Store);
        _ = client.Ask(Encode(first + string.Join(between, Enumerable.Range(10, 40).Select(static i => $"k{i * 37}")) + last));
        Assert.Equal(0, disk.Faults);
        Assert.InRange(disk.MostInFlight, 30, 40);
    }

    [Fact]
    public async Task AShortWalkOfCachedKeysDoesNotWaitBehindColdWalks()
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        var disk = new ColdDisk(node.Store);
        var expected = client.Ask(Encode("KEYS k77*"));
        disk.Hold();
        var others = Enumerable.Range(0, Limits.PageFetchersMax / 2).Select(_ => node.Connect()).ToList();
        var replies = others.ConvertAll(static other => other.Begin(Encode("KEYS *nothing")));
        var isWaiting = SpinWait.SpinUntil(() => disk.Waiters == others.Count, Patience);
        var reply = client.Begin(Encode("KEYS k77*"));
        var isAnswered = SpinWait.SpinUntil(() => reply.IsCompleted, Patience);
        disk.Answer(staysHeld: false);
        _ = await Task.WhenAll(replies);
        others.ForEach(static other => other.Dispose());
        Assert.Equal((true, true, expected), (isWaiting, isAnswered, await reply));
    }

    [Fact]
    public void AWriteThatLooksAtNothingReadsNothing()
    {
        using var node = NewNode(readsLocally: true);
        using var client = node.Connect();
        var disk = new ColdDisk(node.Store);
        Assert.Equal(string.Concat(Enumerable.Repeat("+OK\r\n", 4)), client.Ask(Encode("SET k1 v|SET k500 v EX 100|SETEX k900 100 v|MSET k1300 v k1700 v")));
        Assert.Equal(0, disk.Reads);
    }

    [Fact]
    public void AnEntryOfAnotherNodeIsWarmedBeforeItIsApplied()
    {
        using var node = NewNode(readsLocally: false);
        using var machine = new KvStateMachine(node.Store, new Executor(CommandTable.Default, new ServerStats()));
        var blind = Payload("SET k5 v");
        var payload = Payload(string.Join('|', Enumerable.Range(10, 40).Select(static i => $"APPEND k{i * 37} x")) + "|HSET hash f900 v|LPOP list");
        Assert.False(machine.IsLong(Payload("APPEND k370 x")));

        var disk = new ColdDisk(node.Store);
        Assert.False(machine.IsLong(blind));
        Assert.True(machine.IsLong(payload));
        machine.Warm([blind, payload]);
        Assert.InRange(disk.MostInFlight, 30, 50);
        machine.Apply([new CommittedEntry(new EntryId(1, node.Store.AppliedIndex + 1), EntryKind.Normal, payload, null, new EntryStamp(1, 1))], []);
        Assert.Equal(0, disk.Faults);
    }

    [Fact]
    public void EntriesOnCachedKeysAreSampledUntilOneLacksAPage()
    {
        using var node = NewNode(readsLocally: false);
        var disk = new ColdDisk(node.Store);
        var warmer = new EntryWarmer(node.Store, CommandTable.Default);
        var cached = Payload(string.Join('|', Enumerable.Repeat("ZADD sorted 5 f900", 2000)));
        warmer.Warm([cached]);
        var checks = warmer.Checks;
        warmer.Warm([cached]);
        Assert.InRange(warmer.Checks - checks, 100, 400);

        // Two descents: neither the ends of the set nor the score need one.
        Assert.InRange(disk.Reads, 4, 6);

        warmer.Warm([Payload(string.Join('|', Enumerable.Range(0, 200).Select(static i => $"APPEND k{i * 10} x")))]);
        using var view = node.Store.OpenView();
        Assert.All(Enumerable.Range(0, 200), i => Assert.True(view.Exists(Wire.Bytes($"k{i * 10}"))));
        Assert.Equal(0, disk.Faults);
    }

    [Fact]
    public async Task AReadThatLosesItsRightWhileItsPageComesIsRefused()
    {
        using var node = NewNode(readsLocally: true);
        using var slow = node.Connect();
        using var admin = node.Connect();
        var disk = new ColdDisk(node.Store);
        _ = admin.Ask(Encode("ACL SETUSER default +get"));
        disk.Hold();
        var reply = slow.Begin(Encode("GET k700"));
        var waits = WaitsForDisk(disk, reply);
        var changed = admin.Ask(Encode("ACL SETUSER default -get"));
        disk.Answer(staysHeld: false);
        Assert.Equal((true, "+OK\r\n"), (waits, changed));
        Assert.StartsWith("-NOPERM", await reply, StringComparison.Ordinal);
    }

    private static byte[] Payload(string commands)
    {
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(Encode(commands).Length, IsLong: false).Write(header);
        return [.. header, .. Encode(commands).SelectMany(static command => command)];
    }

    private static bool WaitsForDisk(ColdDisk disk, Task reply)
    {
        Assert.True(SpinWait.SpinUntil(() => disk.Waiters > 0 || reply.IsCompleted, Patience));
        return !reply.IsCompleted;
    }

    private static byte[][] Encode(string commands) =>
        [.. commands.Split('|').Select(static command => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw)];

    private static LoneNode NewNode(bool readsLocally)
    {
        var node = new LoneNode(readsLocally);
        using var client = node.Connect();
        var value = new string('v', 400);
        _ = client.Ask(Encode(string.Join('|', Enumerable.Range(0, 2000).Select(i =>
            $"SET k{i} {value}|HSET hash f{i} {value[..40]}|SADD set f{i}|SADD other f{i * 7}|RPUSH list f{i}|ZADD sorted {i} f{i}|XADD stream {i + 1} f v"))));
        _ = client.Ask(Encode($"HSET small f1 a f2 b|SET long {new string('l', 50_000)}|SET {new string('n', 700)} v|SET zhot hot|SET zcount 0|"
            + string.Join('|', Enumerable.Range(0, 30).Select(i => $"SET y{i} {value}"))));
        _ = client.Ask(Encode($"BF.MADD filter {string.Join(' ', Enumerable.Range(0, 9000))}"));
        node.Store.Checkpoint();
        return node;
    }
}
