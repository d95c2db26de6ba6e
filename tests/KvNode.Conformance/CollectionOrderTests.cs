using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary><c>collection-order redis</c>, scans and scripts beside Redis 8.8. No reply is sorted before it is compared.</summary>
public sealed class CollectionOrderTests : IDisposable
{
    // Each has an order that plain SADD or HPEXPIREAT of its members would not give, or one of more than 256 ranks.
    private static readonly string[] Samples =
    [
        "SADD s-numbers x 10 9", "SREM s-numbers x", "SADD s-mixed x 10 9 y", "SREM s-mixed x", "HSET h-times c 1 a 2 d 3 b 4 e 5",
        "HPEXPIREAT h-times 4000000000000 FIELDS 3 a d b", $"HSET h-wide {string.Join(' ', Enumerable.Range(0, 512).Select(static i => $"{i * 37 % 512} v"))}",
    ];

    private static readonly string[] Keys = [.. OrderWrites.Keys, "s-numbers", "s-mixed", "h-times", "h-wide"];

    private readonly TempDirectory _directory = new("order");
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _redis;
    private readonly NodeProcess _node;
    private readonly RespClient _theirs;
    private readonly RespClient _ours;

    public CollectionOrderTests()
    {
        _redis = _servers.Start(Oracle.Redis8, "--databases", "32");
        _node = NodeProcess.Start(_directory.Sub("data"), "--databases", "32");
        _theirs = _redis.Connect(Patience);
        _ours = _node.Connect(Patience);
    }

    public void Dispose()
    {
        _ours.Dispose();
        _theirs.Dispose();
        _servers.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void SmallValuesHaveTheOrderOfRedis()
    {
        Same("HSET h name 1 city 2 age 3", "HKEYS h", "HVALS h", "EVAL return(redis.call('HGETALL','h')[2]) 0", "MOVE h 1", "SWAPDB 0 1", "HKEYS h");
        Same("SADD n 10 9 100 -1", "SMEMBERS n", "SADD m 20 3 9", "SUNION n m", "SDIFF n m", "SPOP n 4");
        Same("SADD s red blue green", "SMEMBERS s", "SORT s BY nosort STORE l", "LRANGE l 0 -1", "ZADD z 3 a 1 c 2 b", "ZSCAN z 0 COUNT 1");
        Same("HPEXPIRE h 1 FIELDS 1 name");
        Until(() => Ask(_ours, "HEXISTS h name").Integer + Ask(_theirs, "HEXISTS h name").Integer == 0);
        Same("HKEYS h", "HSET h name 4", "HKEYS h");
    }

    [Fact]
    public void RandomCommandsGiveTheSameOrder() => Seeds.Run(nameof(RandomCommandsGiveTheSameOrder), random =>
    {
        var writes = new OrderWrites(random) { ReachesLimits = true };
        for (var step = 0; step < (Soak.IsOn ? 30_000 : 1000); step++)
        {
            var write = writes.Next();
            Same(write);
            foreach (var key in write.Split(' ').Take(3).Intersect(OrderWrites.Keys))
            {
                // A hash table has no order to compare.
                var read = Ask(_theirs, $"OBJECT ENCODING {key}").Text == "hashtable" ? $"DEL {key}" : OrderWrites.ReadOf(key);
                Assert.Equal($"{write}: {Ask(_theirs, read)}", $"{write}: {Ask(_ours, read)}");
            }

            string[] reads =
            [
                $"HSCAN {writes.Hash} 0 COUNT 1", $"HSCAN {writes.Hash} 0 MATCH f1* NOVALUES", $"HRANDFIELD {writes.Hash} 600 WITHVALUES", $"SINTER {writes.Sets}",
                $"SSCAN {writes.Set} 0 COUNT 1", $"SRANDMEMBER {writes.Set} 600", $"SORT {writes.Set} BY nosort LIMIT 1 5", "ZRANDMEMBER z0 99 WITHSCORES",
                $"EVAL return(redis.call('SORT',KEYS[1],'BY','nosort','DESC')) 1 {writes.Set}",
            ];
            Same(reads[random.Next(reads.Length)]);
        }
    });

    [Fact]
    public void PayloadsAndBackupsKeepTheOrder() => Seeds.Run(nameof(PayloadsAndBackupsKeepTheOrder), random =>
    {
        Same("SELECT 20");
        Fill(_ours, random);
        var expected = Describe(_ours);
        foreach (var (source, target) in new[] { (_ours, _ours), (_ours, _theirs), (_theirs, _ours) })
        {
            foreach (var key in source.Call("KEYS", "*").Texts())
            {
                Assert.Equal("+OK", target.Text("RESTORE", key, 0, source.Call("DUMP", key).Bytes!, "REPLACE"));
            }

            Assert.Equal(expected, Describe(target));
        }

        var (backup, restored) = (_directory.Sub("backup.bin"), _directory.Sub("restored"));
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{_node.Port}", backup]);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", backup, "--data", restored]);
        _ = Tool.RunOk(Repository.NodeBinary, ["check", restored]);
        using var other = NodeProcess.Start(restored);
        using var client = other.Connect(Patience);
        _ = Ask(client, "SELECT 20");
        Assert.Equal(expected, Describe(client));

        _theirs.Send("FLUSHALL");
        _theirs.SendRaw(Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", backup]).Output);
        for (var reply = _theirs.Call("PING"); reply.Text != "PONG"; reply = _theirs.Read())
        {
            Assert.False(reply.IsError, reply.Text);
        }

        Assert.Equal(expected, Describe(_theirs));
    });

    [Fact]
    public void AReplicaGetsTheOrder() => Seeds.Run(nameof(AReplicaGetsTheOrder), random =>
    {
        Fill(_ours, random);
        _ = Ask(_theirs, $"REPLICAOF 127.0.0.1 {_node.Port}");
        WaitForLink(_redis);
        for (var round = 0; round < (Soak.IsOn ? 500 : 20); round++)
        {
            _ = Ask(_ours, $"SET round {round}");
            Until(_redis, "GET round", $"\"{round}\"");
            Assert.Equal(Describe(_ours), Describe(_theirs));
            Fill(_ours, random);
        }
    });

    [Fact]
    public void AMigrationKeepsTheOrderOrSaysThatItIsOff() => Seeds.Run(nameof(AMigrationKeepsTheOrderOrSaysThatItIsOff), random =>
    {
        Fill(_theirs, random);
        _ = Ask(_theirs, "SAVE");
        var volume = Directory.CreateDirectory(_directory.Sub("volume")).FullName;
        File.Copy(Path.Combine(_redis.Directory, "dump.rdb"), Path.Combine(volume, "dump.rdb"));
        using (var loaded = NodeProcess.Start(volume))
        using (var client = loaded.Connect(Patience))
        {
            Until(() => !Ask(client, "DBSIZE").IsError);
            Assert.Equal(Describe(_theirs), Describe(client));
        }

        foreach (var source in (string[])[Address(_redis), Path.Combine(_redis.Directory, "dump.rdb")])
        {
            Assert.DoesNotContain("collection-order", Sync(source), StringComparison.Ordinal);
            Assert.Equal(Describe(_theirs), Describe(_ours));
            _ = Ask(_ours, "FLUSHALL");
        }

        _ = Ask(_ours, $"REPLICAOF 127.0.0.1 {_redis.Port}");
        for (var round = 0; round < 2; round++)
        {
            _ = Ask(_theirs, $"SET round {round}");
            Until(() => Ask(_ours, "GET round").Text == $"{round}");
            Assert.Equal(Describe(_theirs), Describe(_ours));
            Fill(_theirs, random);
        }

        Assert.DoesNotContain("lose their order", _node.LogWith("Copying all keys"), StringComparison.Ordinal);
        Assert.All(["REPLICAOF NO ONE", "FLUSHALL", "CONFIG SET collection-order bytes"], line => Assert.False(Ask(_ours, line).IsError));
        Assert.Contains("the target has collection-order bytes", Sync(Address(_redis)), StringComparison.Ordinal);
        _ = Ask(_ours, $"REPLICAOF 127.0.0.1 {_redis.Port}");
        _ = _node.LogWith("collection-order is bytes");

        string Sync(string source) => Tool.RunOk(Repository.NodeBinary, ["sync", source, $"127.0.0.1:{_node.Port}", "--once"]).Text;
    });

    [Fact]
    public void ScansEndRepeatAndPageAsInRedis()
    {
        foreach (var client in (RespClient[])[_theirs, _ours])
        {
            _ = Ask(client, $"MSET {Ids(0, 1000, " v")} last v");
            var pages = new List<RespValue> { Ask(client, "SCAN 0") };
            while (pages.Count < 6)
            {
                pages.Add(Ask(client, $"SCAN {pages[^1][0].Text}"));
            }

            // Redis may be rehashing, which changes the end of a page.
            Assert.NotEmpty(Ask(client, $"SCAN {pages[1][0].Text}")[1].Texts().Intersect(pages[2][1].Texts()));
            var calls = 0;
            for (var cursor = pages[0][0].Text; cursor != "0"; cursor = Ask(client, $"SCAN {cursor}")[0].Text)
            {
                _ = Ask(client, $"MSET {Ids(1000 + (12 * calls), 12, " v")}");
                _ = Ask(client, $"DEL {Ids(12 * calls, 12, "")}");
                Assert.InRange(++calls, 1, 250);
            }

            _ = Ask(client, $"HSET long {Ids(0, 72, " " + new string('v', 70))}");
            Assert.NotEqual("0", Ask(client, "HSCAN long 0 COUNT 20")[0].Text);
        }

        static string Ids(int first, int count, string value) => string.Join(' ', Enumerable.Range(first, count).Select(id => $"id:{id:D6}{value}"));
    }

    [Fact]
    public void AScriptHasRandomKeysAndAllLibrariesOfRedis()
    {
        Same("EVAL return(redis.call('RANDOMKEY')) 0", "SET k v", "EVAL return(redis.call('RANDOMKEY')) 0", "EVAL_RO return(redis.call('RANDOMKEY')) 0");
        string[] scripts =
        [
            "return {tostring(cjson.decode_array_with_array_mt()), cjson.encode(cjson.decode('[[],{}]'))}",
            "local json = cjson.new() json.decode_array_with_array_mt('on') return {cjson.encode(json.decode('[]')), json.encode(cjson.decode('[]'))}",
            "cjson.decode_array_with_array_mt(true) return {cjson.encode(cjson.decode('[[],{}]')), cjson.encode(getmetatable(cjson.decode('[1]')))}",
            "cjson.decode_array_with_array_mt(true) local t = cjson.decode('[1]') t.a = 1 return {cjson.encode(t), (pcall(function() getmetatable(t).x = 1 end))}",
            "return {cjson.encode(setmetatable({}, {__is_cjson_array = true})), cjson.encode(setmetatable({}, {__is_cjson_array = false}))}",
        ];
        Assert.All(scripts, script => Assert.Equal(_theirs.Text("EVAL", script, 0), _ours.Text("EVAL", script, 0)));
        const string Names = "local r = {} for k, v in pairs(_G) do r[#r + 1] = k "
            + "if type(v) == 'table' and k ~= '_G' then for j in pairs(v) do r[#r + 1] = k .. '.' .. j end end end return r";
        Assert.Empty(_theirs.Call("EVAL", Names, 0).Texts().Except([.. _ours.Call("EVAL", Names, 0).Texts(), "__redis__err__handler"]));
    }

    private static RespArgument[] Words(string line) => [.. line.Split(' ').Select(static word => (RespArgument)word)];

    private static RespValue Ask(RespClient client, string line) => client.Call(Words(line));

    private static string Describe(RespClient client) => string.Join('\n', Keys.Select(key => $"{key}: {Ask(client, OrderWrites.ReadOf(key))}"));

    /// <summary>The commands of a pipeline share a log entry, and a replica gets the times of fields behind it.</summary>
    private static void Fill(RespClient client, Random random)
    {
        var writes = new OrderWrites(random);
        string[] lines = [.. Samples, .. Enumerable.Range(0, 100).Select(_ => writes.Next())];
        Array.ForEach(lines, line => client.Send(Words(line)));
        client.Flush();
        Array.ForEach(lines, _ => client.Read());
    }

    private void Same(params string[] lines) => Array.ForEach(lines, line => Assert.Equal($"{line}: {Ask(_theirs, line)}", $"{line}: {Ask(_ours, line)}"));
}
