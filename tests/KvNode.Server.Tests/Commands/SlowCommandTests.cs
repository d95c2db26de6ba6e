using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>No command, and no client's pipeline of them, keeps others waiting for long.</summary>
public sealed class SlowCommandTests
{
    private static readonly TimeSpan ApplyMax = TimeSpan.FromSeconds(1);

    // The commands that were too slow took seconds. A quick machine needs a twentieth of this for the slowest, one of 2017 half.
    private static readonly TimeSpan TurnMax = TimeSpan.FromMilliseconds(80);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void RandomCommandsHoldUpNobody(bool readsLocally)
    {
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        Seeds.Run(nameof(RandomCommandsHoldUpNobody), random =>
        {
            using var node = new LoneNode(readsLocally);
            using (var client = node.Connect())
            {
                // The default budget lets one write take five times as long as ApplyMax.
                Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "work-budget", "200"));
            }

            var fuzz = new CommandFuzz(random, static row => row.Wait is null);
            for (var round = 0; round < 100 || DateTime.UtcNow < end; round++)
            {
                if (round % 50 == 0)
                {
                    Fill(node);
                }

                RequireShort(node, Pipeline(fuzz, random));
            }
        });
    }

    /// <summary>Each of these would take minutes on every node.</summary>
    [Fact]
    public void LongPatternsAreRefusedBeforeTheyEnterTheLog()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var index = node.Store.AppliedIndex;

        Assert.Equal("-ERR needle is longer than 65536 bytes\r\n", client.Ask("DELIF", new string('a', 65_537), "k"));
        Assert.Equal("-ERR pattern is longer than 1024 bytes\r\n", client.Ask("PDEL", new string('?', 1025)));
        Assert.Equal("-ERR pattern is longer than 1024 bytes\r\n", client.Ask("KEYS", new string('?', 1025)));
        Assert.Equal(index, node.Store.AppliedIndex);
    }

    /// <summary>The thread that serves the clients, and the one that applies, only hand these on.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void LongReadsRunOnThreadsOfTheirOwn(bool readsLocally)
    {
        using var node = new LoneNode(readsLocally);
        Fill(node);
        var long1 = CommandFuzz.LongValueKeys[0];
        foreach (var command in (string[][])
            [
                ["GET", long1],
                ["LCS", "subsequence1", "subsequence2"],
                ["MGET", .. Enumerable.Repeat(long1, 20)],
                ["EXISTS", .. Enumerable.Repeat("7", 500_000)],
                ["KEYS", string.Concat(Enumerable.Repeat("*?", 500)) + "b"],
            ])
        {
            RequireShort(node, [[.. command.Select(Wire.Bytes)]]);
        }

        using var client = node.Connect();
        Assert.Equal(":500000\r\n", client.Ask(["EXISTS", .. Enumerable.Repeat("7", 500_000)]));
        Assert.EndsWith("abab\r\n$5\r\nvalue\r\n", client.Ask("MGET", long1, "7"), StringComparison.Ordinal);
    }

    /// <summary>A short reply says nothing about the way to it: the members that two large sets have in common may be few.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ReadsOfLargeCollectionsKeepNobodyWaiting(bool readsLocally) => Seeds.Run(nameof(ReadsOfLargeCollectionsKeepNobodyWaiting), random =>
    {
        using var node = new LoneNode(readsLocally);
        string[] keys = ["set1", "set2", "hash", "list", "zset1", "zset2", "json"];
        using (var client = node.Connect())
        {
            for (var i = 0; i < 300_000; i += 10_000)
            {
                var numbers = Enumerable.Range(i, 10_000).Select(static number => $"{number}").ToArray();
                string[] pairs = [.. numbers.SelectMany(static number => (string[])[number, number])];
                _ = client.Ask(
                    Raw(["SADD", "set1", .. numbers]), Raw(["SADD", "set2", .. numbers.Select(static number => "x" + number)]), Raw(["HSET", "hash", .. pairs]),
                    Raw(["RPUSH", "list", .. numbers]), Raw(["ZADD", "zset1", .. pairs]), Raw(["ZADD", "zset2", .. pairs]));
            }

            Assert.Equal(":300000\r\n", client.Ask("SCARD", "set2"));
            Assert.Equal("+OK\r\n", client.Ask("JSON.SET", "json", "$", $"[{string.Join(',', Enumerable.Range(0, 300_000))}]"));
        }

        foreach (var line in (string[])["SINTER set1 set2", "SINTERCARD 2 set1 set2", "SDIFF set1 set1", "ZINTER 2 zset1 set2", "SORT_RO list LIMIT 0 1", "SORT list LIMIT 0 1", "LPOS list x",
            "JSON.GET json $[?@<0||@<-1||@<-2]"])
        {
            RequireShort(node, [[.. line.Split(' ').Select(Wire.Bytes)]]);
        }

        var fuzz = new CommandFuzz(random,
            static row => row is ReadCommand { Wait: null, Keys.First: > 0 } or ReadCommand { Wait: null, KeyRules.CountAt: > 0 })
        { IsSmall = true, Keys = keys };
        foreach (var row in fuzz.Rows)
        {
            RequireShort(node, [fuzz.Next(row)]);
        }
    });

    /// <summary>All nodes would do the work of the others, and all writes would wait for it.</summary>
    [Fact]
    public void ACommandThatDoesNotStoreItsResultNeedsNoEntry()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        _ = client.Ask(Raw("RPUSH", "list", "2", "1"), Raw("GEOADD", "geo", "1", "1", "here"));
        var index = node.Store.AppliedIndex;
        Assert.Equal("*2\r\n$1\r\n1\r\n$1\r\n2\r\n", client.Ask("SORT", "list"));
        Assert.Equal("*1\r\n$4\r\nhere\r\n", client.Ask("GEORADIUS", "geo", "1", "1", "1", "km"));
        Assert.Equal("*1\r\n$4\r\nhere\r\n", client.Ask("GEORADIUSBYMEMBER", "geo", "here", "1", "km"));
        Assert.Equal(index, node.Store.AppliedIndex);
        Assert.Equal(":2\r\n", client.Ask("SORT", "list", "STORE", "sorted"));
        Assert.Equal(index + 1, node.Store.AppliedIndex);
        foreach (var row in CommandTable.Default.Rows.ToArray().Where(static row => row.KeyRules.TargetWordFrom > 0))
        {
            Assert.True(CommandTable.Default.TryFind(Wire.Bytes(row.Name + "_RO"), out var read) && read is ReadCommand, row.Name);
        }
    }

    /// <summary>Behind a write of the same pipeline, reads run among everybody's writes: not these.</summary>
    [Fact]
    public void WalksOverManyItemsOrKeysDoNotFollowOneAnotherAmongTheWrites()
    {
        using var node = new LoneNode();
        using (var client = node.Connect())
        {
            for (var i = 0; i < 4; i++)
            {
                var pairs = Enumerable.Range(i * 100_000, 100_000).SelectMany(n => (byte[][])[Wire.Bytes($"{n}"), Wire.Bytes("value")]).ToArray();
                Assert.Equal("+OK\r\n", client.Ask(Wire.Encode([Wire.Bytes("MSET"), .. pairs]).Raw));
                Assert.Equal(":100000\r\n", client.Ask(Wire.Encode([Wire.Bytes("HSET"), Wire.Bytes("hash"), .. pairs]).Raw));
            }
        }

        Assert.True(BehindAWrite(ApplyMax / 10, 20, "HGETALL", "hash") <= ApplyMax / 10);
        Assert.True(BehindAWrite(ApplyMax / 10, 20, "DBSIZE") <= ApplyMax / 10);

        // Each of these is a write, and walks over all keys: one entry has no more than one.
        var most = 4 * Enumerable.Range(0, 3).Min(_ => BehindAWrite(ApplyMax, 1, "PDEL", "*x"));
        Assert.True(BehindAWrite(most, 20, "PDEL", "*x") <= most);

        TimeSpan BehindAWrite(TimeSpan applyMax, int times, params string[] command) => Measure(
            node,
            [[Wire.Bytes("SET"), Wire.Bytes("a"), Wire.Bytes("b")], .. Enumerable.Repeat(command.Select(Wire.Bytes).ToArray(), times)],
            TurnMax, applyMax).Apply;
    }

    /// <summary>The applying thread and the one that serves the clients have nothing to do for keys that expire.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void KeysThatExpireTogetherKeepNobodyWaiting(bool areOnDisk)
    {
        var most = TimeSpan.FromMilliseconds(50);
        using var node = new LoneNode();
        using (var client = node.Connect())
        {
            var keys = Enumerable.Range(0, Soak.IsOn ? 1_000_000 : 100_000);
            _ = client.Ask([.. keys.Select(static i => Wire.Encode(Wire.Bytes("SET"), Wire.Bytes($"{i}"), Wire.Bytes("v"), Wire.Bytes("PXAT"), Wire.Bytes("1000")).Raw)]);
            _ = client.Ask("SET", "stays", "v");
            Assert.Equal("$1\r\nv\r\n", client.Ask("GET", "5"));
            if (areOnDisk)
            {
                node.Store.Checkpoint();
            }

            node.TimeMs = 1000;
            Assert.Equal("+OK\r\n", client.Ask("SET", "a", "b"));
            Assert.Equal("$-1\r\n", client.Ask("GET", "5"));
            Assert.Equal(":2\r\n", client.Ask("DBSIZE"));
        }

        foreach (var line in (string[])["GET 7", "SET 7 a", "SCAN 0", "SCAN 0 MATCH *x COUNT 1000000", "RANDOMKEY", "KEYS *x", "RENAME stays 7", "DEL 8 9", "EXPIRE 10 1", "FLUSHDB"])
        {
            var (turn, apply) = Measure(node, [[.. line.Split(' ').Select(Wire.Bytes)]], most, most);
            Assert.True(turn <= most, $"{line}: {turn.TotalMilliseconds} ms");
            Assert.True(apply <= most, $"{line}: {apply.TotalMilliseconds} ms");
        }
    }

    /// <summary>Each of these took every node seconds, or minutes with more keys, and again at each start.</summary>
    [Fact]
    public void OneEntryLooksAtEachOfItsKeysOnce()
    {
        using var node = new LoneNode();
        using (var client = node.Connect())
        {
            Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "notify-keyspace-events", "Ex"));
        }

        RequireShort(node, [["MSET"u8.ToArray(), .. Enumerable.Range(0, 131_000).SelectMany(static i => (byte[][])[Wire.Bytes($"{i}"), []])]]);
        const string Count = "for i = 1, 3e4 do redis.call('SET', 'k' .. i, 'v') end for i = 1, 2000 do redis.call('DBSIZE') end";
        RequireShort(node, [["EVAL"u8.ToArray(), Wire.Bytes(Count), "0"u8.ToArray()]]);
    }

    /// <summary>Each of these stores the whole string again: a few kilobytes of them took gigabytes on every node.</summary>
    [Theory]
    [InlineData(1_000_000, "APPEND", "k", "a")]
    [InlineData(1_000_000, "PEXPIREAT", "k", "1000000000000")]
    [InlineData(1_000_000, "SETRANGE", "k", "5", "a")]
    [InlineData(250_000, "APPEND", "k", "a")]
    [InlineData(250_000, "PEXPIREAT", "k", "1000000000000")]
    public void ShortWritesThatCopyLongStringsDoNotFillTheMemory(int valueBytes, params string[] write)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var copies = Enumerable.Repeat(Wire.Encode([.. write.Select(Wire.Bytes)]).Raw, 1_500_000_000 / valueBytes);
        _ = client.Ask([Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("k"), new byte[valueBytes]).Raw, .. copies]);
        Assert.InRange(node.LargestBuffer, valueBytes, 600_000_000);
    }

    private static byte[] Raw(params string[] words) => Wire.Encode([.. words.Select(Wire.Bytes)]).Raw;

    /// <summary>Few large commands or many small ones, a megabyte at most.</summary>
    private static List<byte[][]> Pipeline(CommandFuzz fuzz, Random random)
    {
        var commands = new List<byte[][]> { random.Next(4) == 0 ? [Wire.Bytes("MULTI")] : fuzz.Next() };
        var left = CommandFuzz.CommandBytesMax;
        var most = (int)Math.Pow(300, random.NextDouble());
        while (commands.Count < most && (left -= commands[^1].Sum(word => word.Length + 8)) > 0)
        {
            commands.Add(random.Next(3) == 0 || commands.Count == 1 ? fuzz.Next() : commands[^1]);
        }

        return commands;
    }

    private static void RequireShort(LoneNode node, List<byte[][]> commands)
    {
        var (turn, apply) = Measure(node, commands, TurnMax, ApplyMax);
        if (turn <= TurnMax && apply <= ApplyMax)
        {
            return;
        }

        var report = new StringBuilder($"others waited {turn.TotalMilliseconds} ms for their turn, {apply.TotalMilliseconds} ms for an entry:");
        foreach (var words in commands.DistinctBy(CommandFuzz.Describe))
        {
            (turn, apply) = Measure(node, [words], TurnMax, ApplyMax);
            _ = report.Append(CultureInfo.InvariantCulture, $"\n{turn.TotalMilliseconds} ms, {apply.TotalMilliseconds} ms alone: {CommandFuzz.Describe(words)}");
        }

        Assert.Fail(report.ToString());
    }

    // Other work of the machine costs a thread time too, and code is slow until it is compiled for the second time:
    // only what is slow each time is slow.
    private static (TimeSpan Turn, TimeSpan Apply) Measure(LoneNode node, List<byte[][]> commands, TimeSpan turnMax, TimeSpan applyMax)
    {
        var (turn, apply) = (TimeSpan.MaxValue, TimeSpan.MaxValue);
        for (var i = 0; i < 20 && (turn > turnMax || apply > applyMax); i++)
        {
            if (i > 0)
            {
                var (turnTime, applyTime) = (new MeasuredTime("turn", turn, turnMax), new MeasuredTime("entry", apply, applyMax));
                Retries.Note($"{Wire.Text(commands[^1][0])}: {(turnTime.IsLate ? turnTime : applyTime)}");
            }

            node.Forget();
            using (var client = node.Connect())
            {
                // One of them may have begun a transaction.
                _ = client.Ask([.. commands.Append([Wire.Bytes("EXEC")]).Select(words => Wire.Encode(words).Raw)]);
            }

            apply = node.LongestApply < apply ? node.LongestApply : apply;

            // Many reads of one client take their time; a single one may not.
            var read = commands.Count == 1 && node.LongestRead > node.Turns.Longest ? node.LongestRead : node.Turns.Longest;
            turn = read < turn ? read : turn;
        }

        return (turn, apply);
    }

    private static void Fill(LoneNode node)
    {
        using var client = node.Connect();
        foreach (var key in CommandFuzz.LongValueKeys)
        {
            var value = new byte[8 << 20];
            value.AsSpan().Fill((byte)'a');
            for (var i = 1; i < value.Length; i += 2)
            {
                value[i] = (byte)'b';
            }

            Overwrite(client, [(key, value)]);
        }

        // As long as LCS takes them, and with nothing in common.
        Overwrite(client, [("subsequence1", Wire.Bytes(new string('a', 11_500))), ("subsequence2", Wire.Bytes(new string('b', 11_500)))]);

        Overwrite(client, [.. Enumerable.Range(0, 20_000).Select(static i => ($"{i}", Wire.Bytes("value")))]);
        for (var length = 1024; length < CommandLimits.KeyBytesMax; length *= 2)
        {
            Overwrite(client, [(new string('a', length), Wire.Bytes("value"))]);
        }
    }

    /// <summary>A random command may have made any key a feed, and a feed refuses every write until it is dropped.</summary>
    private static void Overwrite(LoneNode.LoneClient client, (string Key, byte[] Value)[] pairs)
    {
        var write = Wire.Encode([Wire.Bytes("MSET"), .. pairs.SelectMany(static pair => (byte[][])[Wire.Bytes(pair.Key), pair.Value])]).Raw;
        if (client.Ask(write) != "+OK\r\n")
        {
            _ = client.Ask([.. pairs.Select(static pair => Raw("FEED", "DROP", pair.Key))]);
            Assert.Equal("+OK\r\n", client.Ask(write));
        }
    }
}
