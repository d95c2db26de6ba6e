using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>How <c>spread-keys</c> is tried, set and changed. Of two shards, the first has the tag <c>{b}</c> and the second <c>{a}</c>.</summary>
public sealed class SpreadSettingTests
{
    [Fact]
    public void AClusterWithoutShardsCountsWhatShardsWouldRefuse()
    {
        using var directory = new TempDirectory("forecast");
        using var first = NodeProcess.Start(directory.Sub("first"));
        using var second = NodeProcess.Start(directory.Sub("second"), "--join", $"127.0.0.1:{first.Port}");
        using var client = first.Connect();
        using var other = second.Connect();
        other.Until("DBSIZE", ":0");
        RedisServers.Until(() => Check(first) is { ExitCode: 1 } uncounted && uncounted.Text.Contains("are not counted", StringComparison.Ordinal));
        other.Until("CONFIG SET spread-keys session:*", "+OK");
        client.Until("CONFIG GET spread-keys", "['spread-keys', 'session:*']");
        client.Expect("MSET a 1 b 2; MGET session:1 session:2 a; MULTI; INCR a; LPUSH q j; EXEC; EVAL return(redis.call('get','b')) 0", "+OK [nil, nil, '1'] +OK +QUEUED +QUEUED [:2, :1] '2'");
        Assert.Equal(0, Check(first).ExitCode);
        Assert.Matches(@"WARNING: no key has the prefix session:\* (.|\n)*WARNING: .* runs without --cluster-mode", Check(first).Text);

        Array.ForEach([client, other], static one => one.Expect("MSET session:secret1 value session:secret2 value", "+OK"));
        client.Expect("WATCH session:secret1; MULTI; INCR count:7; EXEC; EVAL return(redis.call('keys','*x')) 0", "+OK +OK +QUEUED [:1] []");
        client.Expect("FT.CREATE all SCHEMA f TAG", "+OK");
        var check = Check(second);
        Assert.Equal(1, check.ExitCode);
        Assert.Matches(@" 2  MSET session:\*\n +CROSSSLOT .*ALL its keys .*loose-keys", check.Text);
        Assert.Matches(@" 1  WATCH session:\*; MULTI; INCR count:\*; EXEC\n +CROSSSLOT", check.Text);
        Assert.Matches(@" 1  EVAL \([0-9a-f]{40}\) calls KEYS \*x\n", check.Text);
        Assert.Contains("search index all would have spread keys", check.Text, StringComparison.Ordinal);
        Assert.DoesNotMatch("secret|value", check.Text);

        other.Expect("FT.DROPINDEX all; CONFIG SET loose-keys session:*; MSET session:1 v session:2 v", "+OK +OK +OK");
        RedisServers.Until(() => Check(first).ExitCode == 0);
    }

    [Fact]
    public void MeetRefusesARuleThatWouldHideKeys()
    {
        using var data = new ShardSet(1);
        using var empty = new ShardSet(1);
        var (front, meet) = (data.Front(0), $"CLUSTER MEET 127.0.0.1 {data.Nodes[0].Port}");
        var joiner = empty.Data(0);
        front.Until("SELECT 1; SET k v; SELECT 0", "+OK +OK +OK");
        joiner.UntilMatch(meet, "database 1.*spread-keys");
        var dryRun = Tool.Run(Repository.NodeBinary, ["shards", "add", "--dry-run", $"127.0.0.1:{data.Nodes[0].Port}", $"127.0.0.1:{empty.Nodes[0].Port}"]);
        Assert.Matches("cannot become a shard: it has keys in database 1(.|\n)*Nothing has changed", dryRun.Errors);
        joiner.Expect("CONFIG SET spread-keys session:*", "+OK");
        joiner.ExpectMatch(meet, @"it has spread-keys 'session:\*', and the other cluster '\*'");
        front.Expect("CONFIG SET spread-keys session:*; FT.CREATE i PREFIX 1 s SCHEMA f TAG; TS.CREATE session:t LABELS k v", "+OK +OK +OK");
        joiner.ExpectMatch(meet, "search index i ");
        front.Expect("FT.DROPINDEX i", "+OK");
        joiner.ExpectMatch(meet, "time series session:t has labels");
        front.Expect("DEL session:t; MULTI; INCR a; INCR b", ":1 +OK +QUEUED +QUEUED");
        joiner.Expect(meet, "+OK");
        front.Expect("EXEC", "[:1, :1]");
        empty.Front(0).Until("SELECT 1; GET k", "+OK 'v'");
    }

    [Fact]
    public void ATransactionAcrossAChangeOfTheRuleIsNoRefusal()
    {
        using var cluster = new ShardSet(1);
        var front = cluster.Front(0);
        front.Until("WATCH k", "+OK");
        cluster.Data(0).Expect("CONFIG SET spread-keys x:*", "+OK");
        front.Expect("MULTI; SET k 1; EXEC", "+OK +QUEUED [+OK]");
        Assert.DoesNotContain("WATCH", cluster.Data(0).Ask("CLUSTER REFUSALS"), StringComparison.Ordinal);
    }

    [Fact]
    public void ShardsGainOnlyAPrefixWithoutKeys()
    {
        using var shards = new ShardSet(2, static shard => shard == 0 ? ["--spread-keys", "ab*"] : []);
        var (front, worker) = (shards.Front(), shards.Front());
        front.Expect("SET ab{b} 1; SET used:{a} 2", "+OK +OK");
        string[][] refusals = [["*", "from or to \\*"], ["x*", "prefix ab\\* back"], ["ab* used:*", "used:\\* has keys"], ["a?*", "each word must be"]];
        Assert.All(refusals, refusal => Assert.Matches(refusal[1], front.Text("CONFIG", "SET", "spread-keys", refusal[0])));
        Assert.Matches("only the anchor shard", shards.Data(1).Text("CONFIG", "SET", "spread-keys", "ab* x*"));

        // The worker waits at the anchor shard, and its key gets a slot of the other one.
        _ = worker.Post("BLPOP a{a} 0");
        shards.Data(0).UntilCount("blocked_clients", 1);
        front.Expect("CONFIG SET spread-keys a*; CONFIG GET spread-keys; LPUSH a{a} job; SET a2{a} v", "+OK ['spread-keys', 'a*'] :1 +OK");
        worker.ExpectNext("['a{a}', 'job']");
        Assert.Equal(0, shards.Nodes[1].Terminate());
        shards.Restart(1);
        Assert.Equal(0, shards.Nodes[0].Terminate());
        shards.Restart(0, static word => word == "ab*" ? "other*" : word);
        shards.Data(1).Until("KEYS *", "['a2{a}']");
        shards.Front(0).Until("KEYS *", "['a2{a}', 'ab{b}', 'used:{a}']");
    }

    [Fact]
    public void ALockWithTheHashTagOfASpreadKeyGetsThePrefixThatHelps()
    {
        using var shards = new ShardSet(2, static shard => shard == 0 ? ["--spread-keys", "cache:*"] : []);
        var front = shards.Front();
        const string Advice = @"-CROSSSLOT .* add lock:\{cache:\* to spread-keys";
        const string Watched = "WATCH lock:{cache:a}; MULTI; SET cache:a 1; EXEC";
        front.ExpectMatch("EVAL return(1) 2 cache:a lock:{cache:a}", Advice);
        front.ExpectMatch(Watched, Advice);
        front.ExpectMatch("MSET cache:{job:1} 1 job:1 1", @"add job:\* to spread-keys");
        front.ExpectMatch("MSET cache:a 1 lock:{cache:b} 1", "apart from the others");

        // The locks of anchored keys stay with them.
        Assert.Equal("+OK", front.Text("CONFIG", "SET", "spread-keys", "cache:* lock:{cache:*"));
        front.Until("EVAL return(1) 2 cache:a lock:{cache:a}", ":1");
        front.Expect($"{Watched}; MSET job:1 1 lock:{{job:1}} 1", "+OK +OK +QUEUED [+OK] +OK");
    }

    [Fact]
    public void TheLabelsOfACompactionPolicyStopNoNewShardAndNoNewPrefix()
    {
        using var shards = new ShardSet(2, static shard => shard == 0 ? ["--spread-keys", "series:*"] : []);
        using var empty = new ShardSet(1);
        var front = shards.Front();
        front.Expect("CONFIG SET ts-compaction-policy max:1s:1h; TS.ADD series:{b} 1 1; EXISTS series:{b}_MAX_1000", "+OK :1 :1");
        empty.Data(0).Until($"CLUSTER MEET 127.0.0.1 {shards.Nodes[0].Port}", "+OK");
        Assert.Equal("+OK", front.Text("CONFIG", "SET", "spread-keys", "series:* cache:*"));
        front.Expect("TS.QUERYINDEX aggregation=MAX", "[]");
    }

    [Fact]
    public void TheAnchorShardCannotLeaveAndALostOneGetsASuccessor()
    {
        using var shards = new ShardSet(2, static shard => shard == 0 ? ["--spread-keys", "session:*"] : []);
        var (anchor, other, front) = (shards.Data(0), shards.Data(1), shards.Front());
        var id = anchor.Call("CLUSTER", "MYID").Text;
        front.Expect("SET session:{b} 1; SET job 2", "+OK +OK");
        anchor.Until($"CLUSTER MIGRATESLOTS SLOTSRANGE 0 8191 NODE {other.Call("CLUSTER", "MYID").Text}", "+OK");
        other.Until("GET session:{b}", "'1'");
        front.Expect("KEYS *; DBSIZE", "['job', 'session:{b}'] :2");
        other.UntilMatch($"CLUSTER FORGET {id}", "it is the anchor shard");
        other.ExpectMatch("CLUSTER ADDSLOTS ANCHOR", "already busy");

        shards.Nodes[0].Kill9();
        other.Until($"CLUSTER FORGET {id}", "+OK");
        front.ExpectMatch("GET job; KEYS *; GET session:{b}", "^-SHARDDOWN .* -SHARDDOWN .* '1'$");
        var overview = Tool.Run(Repository.NodeBinary, ["shards", $"127.0.0.1:{shards.Nodes[1].Port}"]);
        Assert.Equal((1, true), (overview.ExitCode, overview.Text.Contains("no shard has the anchor slot", StringComparison.Ordinal)));
        var refused = Rebalance("1");
        Assert.Equal((1, true), (refused.ExitCode, refused.Errors.Contains("no shard has the anchor slot", StringComparison.Ordinal)));
        other.Expect("CLUSTER ADDSLOTS ANCHOR", "+OK");
        front.Expect("GET job; MSET job 3 session:{b} 4", "nil +OK");
        Assert.Equal(0, Rebalance("60").ExitCode);

        ToolResult Rebalance(string seconds) => Tool.Run(Repository.NodeBinary, ["shards", "rebalance", $"127.0.0.1:{shards.Nodes[1].Port}", "--wait", seconds]);
    }

    /// <summary>Only ADDSLOTS raises the revisions above those that the lost shard may have given out as fencing tokens.</summary>
    [Fact]
    public void AMeetDoesNotGiveALostAnchorSlotToTheLastShard()
    {
        using var shards = new ShardSet(2, static shard => shard == 0 ? ["--spread-keys", "session:*"] : []);
        var (other, front) = (shards.Data(1), shards.Front());
        var id = shards.Data(0).Call("CLUSTER", "MYID").Text;
        shards.Nodes[0].Kill9();
        other.Until($"CLUSTER FORGET {id}", "+OK");

        using var directory = new TempDirectory("replacement");
        using var replacement = NodeProcess.Start(directory.Sub("data"), "--cluster-mode");
        using var newcomer = replacement.Connect();
        newcomer.Until($"CLUSTER MEET 127.0.0.1 {shards.Nodes[1].Port}", "+OK");
        front.ExpectMatch("GET job", "^-SHARDDOWN Hash slot not served");
        other.Until("CLUSTER ADDSLOTS ANCHOR", "+OK");
        front.Until("GET job", "nil");
    }

    private static ToolResult Check(NodeProcess node) => Tool.Run(Repository.NodeBinary, ["shards", "check", $"127.0.0.1:{node.Port}"]);
}
