using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A single node with damaged records fails the commands that need them, and goes on.</summary>
public sealed class DamagedRecordTests : IDisposable
{
    private const string Corrupt = "-CORRUPT the store is damaged: ";

    private static readonly string[] Damaged = ["k:string", "k:head", "k:items", "k:list", "k:long"];

    private readonly RottenData _data = new();

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void AReadFailsAloneOnEveryPath(int threads)
    {
        string[] reads =
        [
            "GET k:string", "MGET a k:string", "EXISTS k:string", "TTL k:head", "HGET k:head f", "HGET k:items f150", "HGETALL k:items", "HSCAN k:items 0 COUNT 1000",
            "LRANGE k:list 0 -1", "GETRANGE k:long 2900000 2900010", "DUMP k:items", "SCAN 0 COUNT 100", "KEYS *", "SORT_RO k:list ALPHA", "WATCH k:string",
            "MEMORY USAGE k:head", "XREAD BLOCK 0 STREAMS k:string 0", "BLPOP k:list 0", "EVAL_RO return(redis.pcall('GET','k:string')) 0",
            "EVAL_RO redis.call('SELECT',1);redis.call('SELECT',0);return(redis.call('HGETALL',KEYS[1])) 1 k:items",
        ];
        _data.Fill();
        _data.Rot();
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = _data.Data, Threads = threads });
        using var client = node.Connect();
        foreach (var read in reads)
        {
            Assert.Equal((read, Corrupt), (read, Beginning(client.Ask(read))));

            // Behind a write it rides in a batch.
            var replies = Pipeline(client, "INCR z", read, "GET a");
            Assert.Equal((read, Corrupt, "\"1\""), (read, Beginning(replies[1]), replies[2]));
        }

        Assert.Equal("\"v\"", client.Ask("HGET k:items f010"));
        Assert.Equal(":13", client.Ask("DBSIZE"));
        Assert.Contains("db0:keys=13,expires=1", client.Ask("INFO"), StringComparison.Ordinal);
        Assert.Matches("CORRUPT.*\"1\"", Pipeline(client, "MULTI", "GET k:string", "GET a", "EXEC")[^1]);
        Assert.Contains("the store is damaged", client.Ask("RAFTSNAPSHOT"), StringComparison.Ordinal);
        Assert.Contains("key \"k:string\" does not match its checksum", node.LogWith("key \"k:string\""), StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    [Fact]
    public void TheErrorNamesOnlyAKeyOfTheCommand()
    {
        using var node = StartDamaged();
        using var client = node.Connect();
        Assert.Equal(Corrupt + "key \"k:string\" does not match its checksum. Try another member. On a single node, overwrite or delete the key", client.Ask("MGET a k:string"));
        Assert.Contains("key \"k:items\"", client.Ask("HGET k:items f150"), StringComparison.Ordinal);
        Assert.DoesNotContain("k:", client.Ask("GET k:string1"), StringComparison.Ordinal);
        Assert.DoesNotContain("k:", client.Ask("KEYS *"), StringComparison.Ordinal);
    }

    [Fact]
    public void AReplyThatHasBegunEndsOnlyItsConnection()
    {
        using var node = StartDamaged($"SETRANGE huge 0 {new string('x', 40_000_000)}{RottenData.Mark}");
        using var client = node.Connect();
        Assert.NotNull(Record.Exception(() => client.Ask("GET huge")));
        using var other = node.Connect();
        Assert.Equal("\"1\"", other.Ask("GET a"));
    }

    [Theory]
    [InlineData("PING")]
    [InlineData("CONFIG SET maxmemory 1gb")]
    [InlineData("FT.CREATE index PREFIX 1 k:items SCHEMA f010 TAG")]
    public void AWriteThatNeedsTheRecordIsTakenBackAsAWhole(string setting)
    {
        string[] writes =
        [
            "APPEND k:string x", "INCR k:string", "SET k:string x NX", "SET k:string x GET", "MSETNX new 1 k:string 1", "HSET k:head g 1", "LPUSH k:list x",
            "HSET k:items f010 new f150 new", "HDEL k:items f010 f150", "COPY k:items new", "RENAME k:string new", "SETRANGE k:long 2890000 " + new string('y', 10_004),
            "EVAL redis.call('SET','a',2);redis.pcall('GET','k:string');return(1) 0",
            "EVAL redis.call('SET','a',2);coroutine.wrap(function()pcall(redis.call,'GET','k:string')end)() 0",
            "FT.CREATE other PREFIX 1 k: SCHEMA f TAG",
        ];
        using (var node = StartDamaged(setting))
        {
            using var client = node.Connect();
            foreach (var write in writes)
            {
                // The batch has stored a head and a chunk before, which the write changes in place.
                var replies = Pipeline(client, "HSET k:items f011 v", "SETRANGE k:long 2890000 x", write, "INCR z");
                Assert.Equal((write, Corrupt), (write, Beginning(replies[2])));
                Assert.StartsWith(":", replies[3], StringComparison.Ordinal);
                ExpectNoEffect(client);
            }

            var transaction = Pipeline(client, "MULTI", "SET a 2", "SELECT 1", "SELECT 0", "INCR k:string", "SET new 1", "EXEC", "INCR z");
            Assert.Equal((Corrupt, $":{writes.Length + 2}"), (Beginning(transaction[^2]), transaction[^1]));
            ExpectNoEffect(client);
            node.Kill9();
        }

        using var again = _data.Start();
        using var reader = again.Connect();
        ExpectNoEffect(reader);
        Assert.Equal($"\"{writes.Length + 2}\"", reader.Ask("GET z"));

        static void ExpectNoEffect(RespClient client)
        {
            string[] expected = ["\"1\"", ":0", "\"v\"", $":{RottenData.Fields}", "\"xx\""];
            Assert.Equal(expected, Pipeline(client, "GET a", "EXISTS new", "HGET k:items f010", "HLEN k:items", "GETRANGE k:long 2890000 2890001"));
            Assert.DoesNotContain("other", client.Ask("FT._LIST"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void AWriteThatIsKnownToFailStaysOutOfTheLog()
    {
        using var node = StartDamaged();
        using var client = node.Connect();
        Assert.Equal(Corrupt, Beginning(client.Ask("INCR k:string")));
        Assert.Equal(Corrupt, Beginning(client.Ask("INCR k:string")));
        Assert.Matches("cmdstat_incr:calls=1,.*rejected_calls=1,failed_calls=1", client.Ask("INFO commandstats"));
    }

    [Theory]
    [InlineData("PING")]
    [InlineData("CONFIG SET maxmemory 1gb")]
    [InlineData("CONFIG SET notify-keyspace-events KEA")]
    [InlineData("FEED CREATE changes k:")]
    [InlineData("FT.CREATE index PREFIX 1 k: SCHEMA g TAG f010 TAG")]
    public void SetAndDelHealAKey(string setting)
    {
        using var node = StartDamaged(setting);
        using var client = node.Connect();
        using var listener = node.Connect();
        _ = listener.Ask("PSUBSCRIBE __key*");
        var value = new string('v', 600);
        Assert.Equal("+OK", client.Ask($"SET k:string {value}"));
        Assert.Equal("+OK", client.Ask("SET k:list1 beside"));
        Assert.Equal(":2", client.Ask("DEL k:head k:items"));
        Assert.Equal(":1", client.Ask("UNLINK k:long"));
        Assert.Contains(":1", Pipeline(client, "WATCH a", "MULTI", "DEL k:list", "EXEC")[^1], StringComparison.Ordinal);
        Assert.Equal($"\"{value}\"", client.Ask("GET k:string"));
        Assert.Equal(":1", client.Ask($"EXISTS {string.Join(' ', Damaged)}"));
        Assert.Equal(setting.StartsWith("FEED", StringComparison.Ordinal) ? ":11" : ":10", client.Ask("DBSIZE"));
        Assert.Contains("k:string", client.Ask("KEYS *"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("FLUSHDB")]
    [InlineData("FLUSHALL")]
    public void AFlushHealsAllKeys(string flush)
    {
        using var node = StartDamaged("SELECT 20", $"SET further {RottenData.Mark}", "SELECT 0");
        using var client = node.Connect();
        Assert.Equal("+OK", client.Ask(flush));
        Assert.Equal(":0", client.Ask("DBSIZE"));
        Assert.Equal(":0", client.Ask($"EXISTS {string.Join(' ', Damaged)}"));
    }

    [Fact]
    public void AWriteWhoseFeedIsDamagedIsTakenBack()
    {
        _data.Fill("FEED CREATE changes fed:", "SET fed:1 old");
        _data.RotValueOf("changes");
        using var node = _data.Start();
        using var client = node.Connect();
        Assert.Equal(Corrupt, Beginning(client.Ask("SET fed:1 new")));
        Assert.Equal("\"old\"", client.Ask("GET fed:1"));
        Assert.Equal(":1", client.Ask("DEL changes"));
        Assert.Equal("+OK", client.Ask("SET fed:1 new"));
    }

    [Fact]
    public void EvictionPassesADamagedKey()
    {
        using var node = StartDamaged([.. Enumerable.Range(0, 50).Select(static i => $"SET filler{i} {new string('x', 100_000)}")]);
        using var client = node.Connect();
        Assert.Equal("+OK", client.Ask("CONFIG SET maxmemory-policy allkeys-lru maxmemory 6mb"));
        Waiting.Until(() => !client.Ask("INFO stats").Contains("evicted_keys:0", StringComparison.Ordinal), "no key is evicted");
    }

    [Fact]
    public void TheScrubRaisesTheAlertUntilTheKeysAreHealed()
    {
        using var node = StartDamaged();
        using var client = node.Connect();
        Assert.Equal("ok", CompactionTests.Info(client, "store_health"));
        Assert.Equal("+OK", client.Ask("RAFT SCRUB"));
        Waiting.Until(() => CompactionTests.Info(client, "store_health") == "damaged", "the scrub finds nothing");
        Assert.Contains("\"k:head\"", CompactionTests.Info(client, "store_finding"), StringComparison.Ordinal);
        Assert.Equal("\"1\"", client.Ask("GET a"));

        Assert.Equal($":{Damaged.Length}", client.Ask($"DEL {string.Join(' ', Damaged)}"));
        Waiting.Until(() => CompactionTests.Info(client, "store_flushes") != "0", "the damaged records stay on disk");
        Assert.Equal("+OK", client.Ask("SAVE"));
        Assert.Equal("+OK", client.Ask("RAFT SCRUB 100"));
        Waiting.Until(() => CompactionTests.Info(client, "scrub_last_pass_status") == "ok", "no clean pass");
        Assert.Equal(("ok", "1"), (CompactionTests.Info(client, "store_health"), CompactionTests.Info(client, "scrub_last_pass_members")));
    }

    [Theory]
    [InlineData("PING")]
    [InlineData("CONFIG SET maxmemory 1gb maxmemory-policy volatile-ttl")]
    [InlineData("CONFIG SET notify-keyspace-events KEA")]
    [InlineData("FEED CREATE changes ex")]
    public void TheNodeRebuildsTheIndexOfExpiryByItself(string setting)
    {
        _data.Fill(setting, "SET expiring 1 EX 50000");
        _data.RotExpiryOf("expiring");
        using var node = _data.Start();
        using var client = node.Connect();
        Assert.Contains("redis_version", client.Ask("INFO"), StringComparison.Ordinal);
        Assert.Equal("\"1\"", client.Ask("GET expiring"));
        Assert.Equal("+OK", client.Ask("RAFT SCRUB 100"));
        _ = node.LogWith("The node mends that by itself");
        Waiting.Until(() => client.Ask("RAFT SCRUB 100") == "+OK" && CompactionTests.Info(client, "store_health") == "ok", "the index stays wrong", pauseMs: 1500);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        _ = Tool.RunOk(Repository.NodeBinary, ["check", _data.Data]);
    }

    [Fact]
    public void AWriteThatWasRefusedIsLeftOutOfTheReplay()
    {
        using var node = StartDamaged();
        using var client = node.Connect();
        Assert.Equal(Corrupt, Beginning(client.Ask("RENAME k:string other")));
        node.Kill9();
        using var again = node.Restart();
        using var reader = again.Connect();
        Assert.Equal(":0", reader.Ask("EXISTS other"));
    }

    /// <summary>The value rots after the write's reply. A key that fails each command hides the loss of that write, and any other key would not.</summary>
    [Theory]
    [InlineData("APPEND k:string more", true)]
    [InlineData("COPY k:string other", false)]
    [InlineData("HSET k:items f150 new f000 new", false)]
    [InlineData("EVAL redis.call('SET','a',redis.call('GET','k:string')) 0", false)]
    public void TheReplayLosesNoAcknowledgedWriteThatAClientCouldMiss(string write, bool starts)
    {
        _data.Fill();
        using (var sound = _data.Start())
        using (var client = sound.Connect())
        {
            Assert.DoesNotMatch("^-", client.Ask(write));
            sound.Kill9();
        }

        _data.Rot();
        if (starts)
        {
            using var node = _data.Start();
            using var client = node.Connect();
            Assert.Equal(Corrupt, Beginning(client.Ask("GET k:string")));
            return;
        }

        Assert.Contains("kvnode salvage", Assert.Throws<NodeStartException>(() => _data.Start()).Message, StringComparison.Ordinal);
    }

    private static string Beginning(string reply) => reply[..Math.Min(reply.Length, Corrupt.Length)];

    private static string[] Pipeline(RespClient client, params string[] lines)
    {
        foreach (var line in lines)
        {
            client.Send([.. line.Split(' ').Select(static word => (RespArgument)word)]);
        }

        client.Flush();
        return [.. lines.Select(_ => client.Read().ToString())];
    }

    private NodeProcess StartDamaged(params string[] first)
    {
        _data.Fill(first);
        _data.Rot();
        return _data.Start();
    }
}
