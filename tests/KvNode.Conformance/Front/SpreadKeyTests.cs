using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Three shards with <c>spread-keys 'session:* cache:*'</c>. The clients' node is not of the anchor shard, and <c>{a}</c> hashes to a third one.</summary>
public sealed class SpreadKeyTests : IClassFixture<SpreadFixture>
{
    private readonly SpreadFixture _fixture;
    private readonly ShardSet _shards;

    public SpreadKeyTests(SpreadFixture fixture)
    {
        (_fixture, _shards) = (fixture, fixture.Shards);
        fixture.Reset();
    }

    /// <summary>Only the commands of a data port, of Codis, SWAPDB 0, and an index without a prefix are refused.</summary>
    [Fact]
    public void EachRowAnswersAsAtOneNodeWithAnchoredKeys()
    {
        string[] refusable = ["ACL", "ASKING", "BGREWRITEAOF", "BGSAVE", "CLUSTER", "FT.CREATE", "MIGRATE", "RAFT", "SAVE", "SLOT", "SWAPDB"];
        var refused = FrontRowTests.CompareEachRow(_fixture, tag: "", protocol: 2, mayCrossSlots: false);
        Assert.DoesNotContain(refused, name => !Array.Exists(refusable, prefix => name.StartsWith(prefix, StringComparison.Ordinal)));
    }

    [Fact]
    public void AnchoredKeysWorkTogetherAsOnOneCluster()
    {
        var front = _shards.Front();
        front.Expect("MSET a 1 b 2 c 3; RENAME a d; WATCH b c; MULTI; INCR b; LPUSH q j; KEYS q*; PDEL c; EXEC", "+OK +OK +OK +OK +QUEUED +QUEUED +QUEUED +QUEUED [:3, :1, ['q'], :1]");
        front.Expect("EVAL redis.call('set','job:1','x')return(redis.call('keys','job:*')) 0; EVAL return(redis.call('get','job:1')) 1 b", "['job:1'] 'x'");
        front.Expect("BLPOP x y q 0; RPUSH l 1; SET w:1 v; SORT l GET w:*; PDEL job:*", "['q', 'j'] :1 +OK ['v'] :1");
        front.Expect("TS.CREATE t LABELS k v; TS.QUERYINDEX k=v; FT.CREATE i PREFIX 1 doc: SCHEMA f TAG; HSET doc:1 f x", "+OK ['t'] +OK :1");
        front.Expect("FT.SEARCH i @f:{x} NOCONTENT; FT.DROPINDEX i", "[:1, 'doc:1'] +OK");
        _shards.Data(0).Expect("EXISTS b d", ":2");
        _shards.Data(2).ExpectMatch("CLUSTER KEYSLOT a; GET a", "^:16384 -ANCHORED .*balancer port");
    }

    /// <summary>The anchored prefix is the largest one of its shard, but not of all keys.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void PrefixesAreRankedOverAllShards(int protocol)
    {
        RespClient[] both = [_shards.Front(protocol: protocol), _fixture.ConnectStandalone(protocol)];
        var keys = string.Join("; ", Enumerable.Range(0, 30).Select(static i => $"SET cache:{i % 2}:{i} v; SET job:{i % 20} v; SET plain v"));
        Array.ForEach(both, client => client.Ask($"{keys}; SELECT 3; SET cache:other v; SELECT 0"));
        Assert.Matches("^[^,]*'prefix'[,:] 'cache:', 'keys'[,:] :30, [^j]*$", both[0].Ask("MEMORY PREFIXES COUNT 1"));
        string[] lines = ["MEMORY PREFIXES", "MEMORY PREFIXES cache:", "MEMORY PREFIXES none:", "MEMORY PREFIXES COUNT 0", "SELECT 3; MEMORY PREFIXES"];
        Assert.All(lines, line => Assert.Equal(both[1].Ask(line), both[0].Ask(line)));
        Assert.Contains("'job:'", _shards.Data(0).Ask("MEMORY PREFIXES COUNT 1"), StringComparison.Ordinal);
    }

    [Fact]
    public void AFeedWorksIfOneSlotHasItsStreamAndItsKeys()
    {
        const string Refusal = @"-ERR 'feed\|\w+' works only at a data port if other shards may have keys of the prefix";
        var front = _shards.Front();
        front.ExpectMatch("FEED CREATE f job:; SET job:1 x; FEED LIST f; FEED DROP f", @"^\+OK \+OK .*'job:1'.* :1$");
        front.ExpectMatch("FEED CREATE cache:{a}f cache:{a}:; SET cache:{a}:1 x; FEED LIST cache:{a}f; FEED DROP cache:{a}f", @"^\+OK \+OK .*'cache:\{a\}:1'.* :1$");
        Assert.All(["f session:", "f ''", "cache:f job:", "cache:{b}f cache:{a}:"], words => front.ExpectMatch($"FEED CREATE {words}", Refusal));
        front.ExpectMatch("SELECT 1; MULTI; SELECT 0; FEED CREATE f session:; DISCARD; SELECT 0", Refusal);

        // The feed of a data port sees one shard's part of the prefix.
        _shards.Data(0).ExpectMatch("FEED CREATE f session:; SET session:{b} x; FEED LIST f", @"'session:\{b\}'");
        Assert.All(["FEED LIST f", "MULTI; FEED LIST f; EXEC", "MULTI; SET k v; FEED LIST f; EXEC"], script => front.ExpectMatch(script, Refusal));
        front.Expect("FEED DROP f", ":1");
    }

    [Fact]
    public void OtherDatabasesStayOnTheAnchorShard()
    {
        var front = _shards.Front();
        front.Expect("SET session:{a} 0; SELECT 1; MSET session:{a} 1 session:{c} 2; KEYS *; DBSIZE; SCAN 0 MATCH *c}", "+OK +OK +OK ['session:{a}', 'session:{c}'] :2 ['0', ['session:{c}']]");
        Assert.Matches(@"db0:keys=1,.*\r\ndb1:keys=2,", front.Call("INFO", "keyspace").Text);
        front.ExpectMatch("MOVE session:{c} 0; SWAPDB 0 1; COPY session:{c} session:x DB 0", "^-CROSSSLOT .* -ERR SWAPDB of database 0 .* -CROSSSLOT ");
        front.Expect("MOVE session:{c} 2; SWAPDB 1 2; GET session:{c}; SET k v; MOVE k 0; FLUSHDB; SELECT 0; MGET k session:{a}", ":1 +OK '2' +OK :1 +OK +OK ['v', '0']");

        // The SELECT holds for the connection only if its transaction runs.
        front.Expect("MULTI; SELECT 2; GET session:{a}; EXEC; GET session:{a}", "+OK +QUEUED +QUEUED [+OK, '1'] '1'");
        front.Expect("WATCH k; SET k 1; MULTI; SELECT 0; GET k; EXEC; GET session:{a}", "+OK +OK +OK +QUEUED +QUEUED nil* '1'");
        front.Expect("RESET; GET session:{a}; GET k", "+RESET '0' 'v'");
    }

    [Fact]
    public void ReadsCoverBothKindsOfKeysAndWritesDoNotMixThem()
    {
        var front = _shards.Front();
        front.Expect("SET cache:{a} 1; SET session:{b} 2; SET session:{c} 3; SET queue 4; SET a 5", "+OK +OK +OK +OK +OK");
        front.Expect("KEYS *; KEYS * PIVOT cache:{a} LIMIT 2; DBSIZE; MGET queue cache:{a} a", "['a', 'cache:{a}', 'queue', 'session:{b}', 'session:{c}'] ['queue', 'session:{b}'] :5 ['4', '1', '5']");

        // The anchor shard serves the slot of {b} too, but a move may take that away.
        string[] mixed = ["MSET queue 1 session:{b} 2", "RENAME queue session:{b}", "PDEL *", "FLUSHALL", "EVAL return\\x201 2 queue session:{b}"];
        Assert.All(mixed, command => front.ExpectMatch(command, "^-CROSSSLOT .*spread-keys"));
        front.ExpectMatch("EVAL return(redis.call('get','session:{b}')) 0; EVAL return(redis.call('keys','s*')) 0", "^-ERR Script attempted to access .* -ERR Script attempted to run");
        front.ExpectMatch("FT.CREATE all SCHEMA f TAG; TS.ADD cache:t 1 1 LABELS k v; SORT queue GET s*", "^-ERR an index .*spread-keys.* -ERR TSDB: .*spread-keys.* -ERR GET option");
        _shards.Data(0).ExpectMatch("MULTI; KEYS s*; EXEC", "-CROSSSLOT A transaction cannot list");
        front.Expect("CONFIG SET loose-keys session:*; PDEL s*", "+OK :2");
        front.ExpectMatch("FLUSHDB", "^-CROSSSLOT ");
        Assert.Equal("+OK", front.Text("CONFIG", "SET", "loose-keys", "session:* cache:*"));
        front.Expect("FLUSHALL; DBSIZE", "+OK :0");
    }

    [Fact]
    public void AMoveLeavesTheAnchoredKeysOfItsSlotsHash()
    {
        var (front, subscriber) = (_shards.Front(), _shards.Front(2));
        front.Expect("SET session:{b} 1; SET job:{b} 2; SELECT 1; SET session:{b} 3; SELECT 0", "+OK +OK +OK +OK +OK");
        subscriber.Expect("SUBSCRIBE news", "['subscribe', 'news', :1]");
        _shards.Move("session:{b}", source: 0, target: 2);
        _shards.Data(2).Expect("KEYS *", "['session:{b}']");
        _shards.Data(0).Expect("KEYS *; SELECT 1; KEYS *", "['job:{b}'] +OK ['session:{b}']");
        _shards.Move("session:{b}", source: 2, target: 0);
        front.Expect("MGET session:{b} job:{b}; SELECT 1; GET session:{b}; PUBLISH news x", "['1', '2'] +OK '3' :1");
    }

    [Fact]
    public void CopiesReadABalancerPortAndRefuseTheRest()
    {
        var (front, data, standalone) = ($"127.0.0.1:{_shards.FrontPort(1)}", $"127.0.0.1:{_shards.Nodes[0].Port}", $"127.0.0.1:{_fixture.Standalone.Port}");
        _shards.Front().Expect("SET session:{a} 1; SET job:{a} 2; SELECT 1; SET session:{c} 3", "+OK +OK +OK +OK");
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", front, standalone, "--once"]);
        _fixture.ConnectStandalone().Expect("MGET session:{a} job:{a}; SELECT 1; GET session:{c}", "['1', '2'] +OK '3'");
        _ = Tool.RunOk(Repository.NodeBinary, ["compare", front, standalone]);
        string[][] refused = [["compare", data, standalone], ["sync", data, standalone], ["sync", standalone, data, "--once"], ["sync", standalone, front, "--once"]];
        Assert.All(refused.Select(static words => Tool.Run(Repository.NodeBinary, words)), static run => Assert.True(
            run.ExitCode != 0 && (run.Text + run.Errors).Contains("spread-keys", StringComparison.Ordinal), run.Text + run.Errors));
    }

    [Fact]
    public void BackupsListTheAnchorSlotAndHaveItsKeys()
    {
        using var folder = new TempDirectory("spread-backup");
        _shards.Front().Expect("SET session:{a} spread; SET job:{a} anchored; SELECT 1; SET session:{a} second", "+OK +OK +OK +OK");
        var report = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{_shards.Nodes[1].Port}", folder.Path, "--all-shards"]).Text;
        Assert.Contains(" 16384\n", report, StringComparison.Ordinal);
        var commands = string.Concat(Directory.GetFiles(folder.Path).Select(static file => Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", file]).Text));
        Assert.All(["spread", "anchored", "second"], value => Assert.Equal(2, commands.Split($"\n{value}\r").Length));
    }
}
