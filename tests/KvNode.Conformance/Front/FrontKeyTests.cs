using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Reads over shards, long values, and loose keys.</summary>
[Collection<SharedShards>]
public sealed class FrontKeyTests
{
    private const int MiB = 1 << 20;

    private readonly FrontFixture _fixture;
    private readonly ShardSet _shards;

    public FrontKeyTests(FrontFixture fixture)
    {
        (_fixture, _shards) = (fixture, fixture.Shards);
        fixture.Reset();
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void ListsOfKeysEqualThoseOfOneNode(int protocol)
    {
        // Each shard's list with values is longer than the window of its channel.
        var (front, standalone) = (_shards.Front(protocol: protocol), _fixture.ConnectStandalone(protocol));
        Fill(3000, valueBytes: 2000, front, standalone);
        Array.ForEach([front, standalone], static client => client.Expect("HSET key:1500h f v; SET {a}1 x; SET {a}2 y; SET '' z", ":1 +OK +OK +OK"));
        string[] patterns = ["*", "key:1*", "key:0007", "*7", "{a}*", "none*"];
        string[] options = ["", " LIMIT 0", " LIMIT 1", " DESC LIMIT 100", " WITHVALUES", " PIVOT key:1499 LIMIT 7 WITHVALUES", " PIVOT key:1500 DESC", " PIVOT zz", " LIMIT 900 WITHVALUES"];
        foreach (var command in patterns.SelectMany(_ => options, static (pattern, option) => $"KEYS {pattern}{option}").Append("KEYS * LIMIT x").Append("KEYS * PIVOT"))
        {
            _ = (front.Post(command), standalone.Post(command));
            Assert.True(standalone.ReadRaw().AsSpan().SequenceEqual(front.ReadRaw()), command);
        }
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("*7", " MATCH *7")]
    [InlineData("key:01*", " MATCH key:01* TYPE string")]
    public void AScanListsEachKeyInOrderThoughEachPageComesFromAnotherNode(string pattern, string options)
    {
        RespClient[] fronts = [_shards.Front(0), _shards.Front(1), _shards.Front(2, protocol: 3)];
        Fill(400, valueBytes: 1, fronts[0]);
        List<string> keys = [];
        var (cursor, pages) = ("0", 0);
        do
        {
            _ = fronts[pages % 3].Post($"SCAN {cursor} COUNT 7{options}");
            var page = fronts[pages++ % 3].Read();
            cursor = page[0].Text;
            keys.AddRange(page[1].Texts());
        }
        while (cursor != "0" && pages < 1000);

        Assert.Equal(fronts[0].Call("KEYS", pattern.Length == 0 ? "*" : pattern).Texts(), keys);
        Assert.InRange(pages, 3, 400);
    }

    [Fact]
    public void AScanEndsThoughKeysArriveAheadOfItsCursor()
    {
        var front = _shards.Front();
        var (cursor, written, pages) = ("0", 0, 0);
        do
        {
            Assert.InRange(++pages, 1, 300);
            var keys = Enumerable.Range(written, 30).Select(static number => $"SET rising:{number:d6} 1");
            front.Expect(string.Join("; ", keys), string.Join(' ', Enumerable.Repeat("+OK", 30)));
            written += 30;
            cursor = front.Call("SCAN", cursor, "COUNT", "20")[0].Text;
        }
        while (cursor != "0");
    }

    [Fact]
    public void ReadsOfNamedKeysCoverAllShards()
    {
        var front = _shards.Front();
        front.Expect("SET a 1; SET b 2; SET c 3; HSET d f v; MGET a none c b a d; EXISTS a b none a; DBSIZE", "+OK +OK +OK :1 ['1', nil, '3', '2', '1', nil] :3 :4");
        front.ExpectMatch("MULTI; GET a; MGET b c; HGETALL d; LLEN a; EXEC", @"QUEUED \['1', \['2', '3'\], \['f', 'v'\], -WRONGTYPE[^,]*\]$");
        front.Expect("GET a; GET b; GET c; GET a; GET b; SET b 4; GET b", "'1' '2' '3' '1' '2' +OK '4'");
        Assert.Contains("db0:keys=4,", front.Call("INFO", "keyspace").Text, StringComparison.Ordinal);
        HashSet<string> drawn = [];
        RedisServers.Until(() => drawn.Add(front.Call("RANDOMKEY").Text) && drawn.Count == 4);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void EachShardGetsOnePartOfAReadUnlessASlotHasJustMoved(bool isLoose)
    {
        _fixture.Reset(isLoose);
        var front = _shards.Front();
        string[] keys = [.. Enumerable.Range(0, 40).Select(static i => $"key:{i}"), "a"];
        front.Expect(string.Join("; ", keys.Select(static key => $"SET {key} {key}")), string.Join(' ', keys.Select(static _ => "+OK")));
        var (read, values) = ($"MGET {string.Join(' ', keys)}", $"[{string.Join(", ", keys.Select(static key => $"'{key}'"))}]");
        RespClient[] nodes = [_shards.Data(0), _shards.Data(1), _shards.Data(2)];
        RedisServers.Until(() =>
        {
            Array.ForEach(nodes, static node => node.Expect("CONFIG RESETSTAT", "+OK"));
            front.Expect(read, values);
            return Array.TrueForAll(nodes, static node => node.Call("INFO", "commandstats").Text.Contains("cmdstat_mget:calls=1,", StringComparison.Ordinal));
        });

        // The front's node takes no part in these moves, so it hears of them late.
        foreach (var (source, target) in ((int, int)[])[(2, 0), (0, 2)])
        {
            var moving = Task.Run(() => _shards.Move("a", source, target), TestContext.Current.CancellationToken);
            while (!moving.IsCompleted)
            {
                front.Expect(read, values);
            }

            Assert.True(moving.IsCompletedSuccessfully, moving.Exception?.ToString());
            front.Expect(read, values);
        }

        Assert.All(nodes, static node => Assert.Equal(0, node.Count("cluster_crossslot_commands")));
        nodes[2].ExpectMatch("MGET a d", "^-CROSSSLOT ");
    }

    [Theory]
    [InlineData("a", 40)]
    [InlineData("c", 5)]
    public void ALongValuePassesInBothDirections(string key, int mebibytes)
    {
        var value = new byte[mebibytes * MiB];
        new Random(mebibytes).NextBytes(value);
        var front = _shards.Front();
        Assert.Equal("+OK", front.Text("SET", key, value));
        _ = front.Post($"SET b 1; GET {key}; MGET b {key}; KEYS * WITHVALUES; GET b");
        front.ExpectNext("+OK");
        Assert.True(value.AsSpan().SequenceEqual(front.Read().Bytes));
        Assert.True(value.AsSpan().SequenceEqual(front.Read()[1].Bytes));
        Assert.True(value.AsSpan().SequenceEqual(front.Read().Field(key)!.Bytes));
        front.ExpectNext("'1'");
    }

    [Fact]
    public void ATransactionAndAnMgetMayBeLongerThanTheWindowOfAChannel()
    {
        const int Count = 6000;
        var front = _shards.Front();
        var filler = new string('k', 400);
        var replies = front.Ask($"MULTI; {string.Join("; ", Enumerable.Range(0, Count).Select(i => $"SET {{a}}{filler}{i} {filler}"))}; EXEC");
        Assert.EndsWith($"+QUEUED [{string.Join(", ", Enumerable.Repeat("+OK", Count))}]", replies, StringComparison.Ordinal);
        var values = front.Call(["MGET", .. Enumerable.Range(0, Count).SelectMany(i => (RespArgument[])[$"{{a}}{filler}{i}", $"none:{i}"])]);
        Assert.Equal(Enumerable.Range(0, Count).SelectMany(_ => (string[])[filler, ""]), values.Texts(), StringComparer.Ordinal);
    }

    [Fact]
    public void AWriteOverSlotsIsRefusedWithTheNameOfTheSetting()
    {
        var front = _shards.Front();
        front.Expect("CONFIG SET loose-keys cache:*; SET a 1; SET cache:1 1", "+OK +OK +OK");
        foreach (var write in (string[])["MSET a 2 b 2", "MSET cache:1 2 b 2", "DEL a cache:1", "UNLINK a b", "PDEL *", "PDEL cach*", "FLUSHALL", "FLUSHDB", "MULTI; SET a 2; SET cache:1 2; EXEC"])
        {
            front.ExpectMatch(write, "-CROSSSLOT .*only if .*loose-keys");
        }

        foreach (var write in (string[])["MSETNX cache:2 1 cache:3 1", "RENAME cache:1 cache:2", "EVAL return(1) 2 cache:1 cache:2", "WATCH cache:1; MULTI; SET cache:1 2; SET cache:2 2; EXEC"])
        {
            front.ExpectMatch(write, "-CROSSSLOT .*hash tag");
        }

        front.Expect("KEYS * WITHVALUES; MSET {a}1 1 {a}2 2; PDEL {a}*", "['a', '1', 'cache:1', '1'] +OK :2");
    }

    [Fact]
    public void WritesOfLooseKeysAreSplit()
    {
        var front = _shards.Front();
        front.Expect("CONFIG SET loose-keys l:*; SET kept 1; MSET l:{a} 1 l:{b} 2 l:{c} 3 l:{a} 4; MGET l:{a} l:{b} l:{c}", "+OK +OK +OK ['4', '2', '3']");
        front.Expect("MULTI; INCR l:{a}; MSET l:{b} 7 l:{a} 8; INCR l:{a}; MGET l:{a} l:{b}; EXEC", "+OK +QUEUED +QUEUED +QUEUED +QUEUED [:5, +OK, :9, ['9', '7']]");
        front.Expect("TOUCH l:{a} l:{b}; DEL l:{a} l:{b} l:{a} l:none; MSET l:{a} 1 l:{b} 1; PDEL l:*; KEYS *", ":2 :2 +OK :3 ['kept']");
        front.ExpectMatch("MULTI; SET l:{a} 1; SORT l:{b} GET x*; EXEC; KEYS *", @"^\+OK \+QUEUED -ERR GET option .* -EXECABORT .* \['kept'\]$");
    }

    [Fact]
    public void HundredPipelinedSetsOfLooseKeysTakeOneEntryInEachShard()
    {
        var front = _shards.Front();
        RespClient[] nodes = [_shards.Data(0), _shards.Data(1), _shards.Data(2)];
        var sets = string.Join("; ", Enumerable.Range(0, 100).Select(static i => $"SET key:{i} v"));
        long[] Entries()
        {
            var before = Array.ConvertAll(nodes, static node => node.Count("raft_last_log_index"));
            front.Expect(sets, string.Join(' ', Enumerable.Repeat("+OK", 100)));
            return [.. nodes.Zip(before, static (node, first) => node.Count("raft_last_log_index") - first)];
        }

        Assert.InRange(Entries().Sum(), 40, 200);
        front.Expect("CONFIG SET loose-keys key:*", "+OK");

        // A shard may log something of its own meanwhile.
        List<string> seen = [];
        while (seen.Count < 5 && !seen.Contains("1 1 1"))
        {
            seen.Add(string.Join(' ', Entries()));
        }

        Assert.Contains("1 1 1", seen, StringComparer.Ordinal);
    }

    [Fact]
    public void AClientThatReadsNothingHoldsUpNoOtherAndLittleMemory()
    {
        const int Gets = 300;
        var front = _shards.Front();
        Assert.Equal("+OK", front.Text("SET", "a", new byte[MiB]));

        // Each socket loop has a link of its own, and gets one of these clients.
        RespClient[] deaf = [_shards.Front(), _shards.Front(), _shards.Front()];
        Array.ForEach(deaf, static client => client.Post(string.Join("; ", Enumerable.Repeat("GET a", Gets))));
        RedisServers.Until(() => Array.TrueForAll(deaf, static client => client.Socket.Available > 0));
        for (var i = 1; i <= 30; i++)
        {
            var other = _shards.Front();
            other.Expect("INCR {a}n", $":{i}");
            Assert.Equal(MiB, other.Call("GET", "a").Bytes!.Length);
        }

        // The keys' shard holds only the rest of each reply that the front has no room for.
        Assert.InRange(_shards.Data(1).Count("mem_clients_normal"), MiB, 64 * MiB);
        Assert.InRange(_shards.Data(2).Count("mem_clients_normal"), 1, 64 * MiB);
        Assert.All(Enumerable.Range(0, Gets), _ => Assert.Equal(MiB, deaf[0].Read().Bytes!.Length));
    }

    private static void Fill(int keys, int valueBytes, params RespClient[] clients)
    {
        clients[0].Expect("CONFIG SET loose-keys *", "+OK");
        foreach (var client in clients)
        {
            Assert.Equal("+OK", client.Text(["MSET", .. Enumerable.Range(0, keys).SelectMany(i => (RespArgument[])[$"key:{i:D4}", $"{i}".PadRight(valueBytes, 'v')])]));
        }

        clients[0].Expect("CONFIG SET loose-keys ''", "+OK");
    }
}
