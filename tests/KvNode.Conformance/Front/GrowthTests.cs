using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>The obstacles of <c>kvnode shards check</c>, <c>create</c> and <c>add</c>. Each test also applies the remedies that the tool names.</summary>
public sealed partial class GrowthTests : IDisposable
{
    private static readonly string[] Waits = ["--meet", "wait"];

    private readonly TempDirectory _directory = new("growth");
    private readonly List<IDisposable> _opened = [];

    public void Dispose()
    {
        _opened.ForEach(static one => one.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void RequestsAndFeedsStopOnlyTheFirstGrowth()
    {
        var port = Ports.Free();
        var (a, b, c) = (Start([.. Waits, "--spread-keys", "s:* q+,:*", "--balancer-addr", $"127.0.0.1:{port}"]), Start(Waits), Start(Waits));
        var data = Serving(a);
        using var front = new RespClient(port, RedisServers.Patience);
        front.Expect("MULTI; SADD queues q; LPUSH s:q job; EXEC", "+OK +QUEUED +QUEUED [:1, :1]");
        data.Expect("FEED CREATE anchored user:; FEED CREATE s:{t}feed s:{t}", "+OK +OK");
        Assert.Matches(@"OBSTACLE requests: .*\n +1  MULTI; SADD queues; LPUSH s:\*; EXEC\n +CROSSSLOT", Refused("requests", "add", a, b));
        data.Expect("CONFIG RESETSTAT", "+OK");
        Assert.DoesNotContain("clients", Passed("check", a), StringComparison.Ordinal);

        data.Expect("FEED CREATE all s; FEED CREATE odd q+,:; FEED CREATE s:stream user:", "+OK +OK +OK");
        front.Expect("MSET s:1 v s:2 v", "+OK");
        var found = Refused("requests,feeds", "check", a);
        Assert.Equal(["all", "odd", "s:stream"], Feed().Matches(found).Select(static feed => feed.Groups["key"].Value).Order(StringComparer.Ordinal), StringComparer.Ordinal);
        _ = Refused("feeds", "add", a, b, "--accept", "requests", "--dry-run");
        data.Expect("FEED DROP odd; FEED DROP s:stream; CONFIG SET spread-keys s:1*", ":1 :1 +OK");
        _ = Refused("feeds", "check", a);

        // Only a spread key at a data port gives the warning, and it stops nothing.
        data.Expect("GET queues", "-WRONGTYPE Operation against a key holding the wrong kind of value");
        Assert.DoesNotContain("clients", Passed("check", "--accept=feeds", a), StringComparison.Ordinal);
        data.Expect("GET s:1", "'v'");
        Assert.Equal("", data.Call("INFO", "shards").Text);
        Assert.Matches($"ACCEPTED feeds(.|\n)*WARNING clients: .*\n  127.0.0.1:\\d+ has used a spread key at {a}\n(.|\n)*Done: 2", Passed("add", a, b, "--accept", "feeds"));
        Assert.DoesNotContain("feeds", Passed("add", a, c), StringComparison.Ordinal);
    }

    [Fact]
    public void CheckProposesTheLargePrefixesThatAreNotSpreadYet()
    {
        var a = Start(Waits);
        var data = Serving(a);
        foreach (var (prefix, keys, bytes) in ((string, int, int)[])[("größe:", 2000, 200), ("cache:", 1500, 100), ("a b:", 1500, 100), ("tiny:", 1000, 0), ("few:", 3, 200_000)])
        {
            Assert.Equal("+OK", data.Text("EVAL", "for i=1,ARGV[2] do redis.call('SET',ARGV[1]..i,('x'):rep(ARGV[3])) end return redis.status_reply('OK')", 0, prefix, keys, bytes));
        }

        data.Expect("CONFIG RESETSTAT", "+OK");
        var found = Passed("check", a, "--accept=rules");
        Assert.Matches(@"\n  größe:\* has 2,000 keys and [\d.]+K, \d+% of database 0\n  cache:.*\nProposal: CONFIG SET spread-keys 'größe:\* cache:\*'\n", found);
        Assert.Equal("+OK", data.Text("CONFIG", "SET", "spread-keys", "größe:* own:*"));
        Assert.Contains("spread-keys 'größe:* own:* cache:*'", Passed("check", a), StringComparison.Ordinal);
        Assert.Equal("+OK", data.Text("CONFIG", "SET", "spread-keys", "größe:* cache:*"));
        Assert.DoesNotMatch("(?i)proposal|clients", Passed("check", a));
        data.Expect("ACL SETUSER default -memory", "+OK");
        Assert.Matches("No proposal for spread-keys: .*NOPERM", Passed("check", a));
    }

    [Fact]
    public void RulesOfSeriesNeedOneSlot()
    {
        var (a, b) = (Start([.. Waits, "--spread-keys", "ts:*"]), Start(Waits));
        var data = Serving(a);
        data.Expect("TS.CREATE in; TS.CREATE out; TS.CREATE ts:{sum}; TS.CREATE ts:heat; TS.CREATE ts:max", "+OK +OK +OK +OK +OK");
        string[] rules = ["in out", "in ts:{sum}", "ts:heat ts:max"];
        Array.ForEach(rules, keys => data.Expect($"TS.CREATERULE {keys} AGGREGATION max 1000; CONFIG RESETSTAT", "+OK +OK"));
        var found = Refused("rules", "add", a, b);
        Assert.Matches("slot\n  the rule from ts:heat to ts:max\n  the rule from in to ts:{sum}\n  Remedy", found);

        // The tool has read these series at the data port, but is no client of the application.
        Assert.DoesNotContain("clients", Passed("check", a, "--accept", "rules"), StringComparison.Ordinal);
        data.Expect("TS.DELETERULE in ts:{sum}; RENAME ts:heat ts:{a}; RENAME ts:max ts:{a}:max; CONFIG RESETSTAT", "+OK +OK +OK +OK");
        _ = Passed("add", a, b);
        Connect(b).Expect("TS.ADD ts:{a} 1 7; TS.ADD ts:{a} 1000 5; TS.RANGE ts:{a}:max - +", ":1 :1000 [[:0, +7]]");
    }

    [Fact]
    public void ACompactionPolicyNeedsSeriesWithHashTags()
    {
        var (a, b) = (Start([.. Waits, "--ts-compaction-policy", "max:1s:1h"]), Start(Waits));
        Assert.Contains("there is no series yet", Refused("rules", "create", a, b, "--members", "1"), StringComparison.Ordinal);
        var data = Serving(a);
        data.Expect("TS.ADD {tagged} 1 1", ":1");
        _ = Passed("check", a);
        data.Expect("TS.ADD heat 1 1; TS.CREATE plain", ":1 +OK");
        Assert.Matches("slot\n  the rule from heat to heat_MAX_1000\n  plain has no hash tag.*\n  Remedy", Refused("rules", "check", a));
        data.Expect("DEL heat", ":1");
        Assert.Equal("+OK", data.Text("CONFIG", "SET", "ts-compaction-policy", ""));
        _ = Passed("check", a);
    }

    [Fact]
    public void NewNodesNeedTheArchiveAndItsKey()
    {
        File.WriteAllText(_directory.Sub("key"), new string('a', 64));
        string[] archive = ["--backup-to", Directory.CreateDirectory(_directory.Sub("archive")).FullName];
        string[] key = ["--backup-key-file", _directory.Sub("key")];
        var first = Start(["--cluster-mode", .. archive, .. key]);
        var (none, plain, equal) = (Start(Waits), Start([.. Waits, .. archive]), Start([.. Waits, .. archive, .. key]));
        Assert.Matches($"  {none} has no --backup-to, .*\n  {plain} has no --backup-key-file, .*\n  Remedy", Refused("backup", "add", first, none, plain, equal));
        _ = Passed("add", first, equal);
        _ = Refused("backup", "add", first, plain);
        _ = Passed("add", first, none, "--accept", "backup");
        _ = Refused("backup", "check", equal);
    }

    [Fact]
    public void OnlyARunThatHasChangedNothingIsRefused()
    {
        var (a, b, c, d) = (Start("--cluster-mode"), Start(Waits), Start("--cluster-mode"), Start(Waits));
        Assert.Matches($"  {a} has no --meet\n  {c} has no --meet\n  Remedy", Refused("meet", "create", a, b, c, "--members", "1"));
        _ = Refused("meet", "check", a);

        // An interrupted run has come so far.
        Connect(b).Until($"CLUSTER MEET {a.Replace(':', ' ')}", "+OK");
        Assert.Matches("WARNING meet(.|\n)*Done: 3 shards", Passed("create", a, b, c, "--members", "1"));
        Assert.StartsWith("Nothing to do", Passed("add", a, b, c), StringComparison.Ordinal);
        _ = Refused("meet", "add", a, b, c, d);
    }

    [Fact]
    public void AQuestionThatTheUserMayNotAskIsAnObstacle()
    {
        var (a, b) = (Start(Waits), Start(Waits));
        Serving(a).Expect("SET k v; ACL SETUSER default -scan", "+OK +OK");
        Assert.Matches("the rules of time series: .*NOPERM", Refused("unchecked", "add", a, b));
        _ = Passed("add", a, b, "--accept", "unchecked");
    }

    [Fact]
    public void TheFirstUrlGivesTheOtherAddressesTlsAndItsLogin()
    {
        var root = IssuedCertificate.Authority("root");
        IssuedCertificate.Leaf(root).WriteTo(_directory, root.Pem);
        string[] flags = [.. Waits, "--tls-cert", _directory.Sub("tls.crt"), "--tls-key", _directory.Sub("tls.key"), "--tls-ca", _directory.Sub("ca.crt"), "--requirepass", "p@ss"];
        var (a, b, c, d) = (Spawn(flags), Spawn(flags), Spawn(flags), Spawn(flags));
        var files = $"?cacert={_directory.Sub("ca.crt")}&cert={_directory.Sub("tls.crt")}&key={_directory.Sub("tls.key")}";
        _ = Passed("create", a, $"rediss://:p%40ss@{b}{files}", "--members", "1");
        Assert.EndsWith("5462, 5461, 5461 slots.\n", Passed("add", $"rediss://:p%40ss@{a}{files}", c), StringComparison.Ordinal);
        Assert.DoesNotContain($"from {b}", Passed("add", $"rediss://:p%40ss@{a}{files}", $"rediss://{d}", "--except", $"rediss://{b}"), StringComparison.Ordinal);
    }

    /// <summary>The second shard has met the first one before the plan is whole, and has a user that the first one lacks.</summary>
    [Fact]
    public void AMeetingRepeatsAMoveThatHasFailed()
    {
        var (a, b, c) = (Start(Waits), Start(Waits), Start(Waits));
        var (first, second, third) = (Connect(a), Connect(b), Connect(c));
        var meet = $"CLUSTER MEET {a.Replace(':', ' ')}";
        first.Until("CLUSTER ADDSLOTSRANGE 0 99", "+OK");
        second.Until("CLUSTER ADDSLOTSRANGE 100 199", "+OK");
        third.Until("CLUSTER ADDSLOTSRANGE 200 16383", "+OK");
        second.Expect($"{meet}; ACL SETUSER extra", "+OK +OK");
        _ = third.Post(meet);
        first.UntilMatch("CLUSTER GETSLOTMIGRATIONS", "'failed'.*other users");
        second.Expect("ACL DELUSER extra", ":1");
        third.ExpectNext("+OK");
        Assert.Equal(3, third.Call("CLUSTER", "SLOTS").Count);
    }

    [GeneratedRegex(@"the feed (?<key>\S+) watches", RegexOptions.ExplicitCapture)]
    private static partial Regex Feed();

    /// <returns>The tool's output.</returns>
    private static string Passed(params string[] words) => Tool.RunOk(Repository.NodeBinary, ["shards", .. words]).Text;

    /// <param name="names">All obstacles that must stop the action.</param>
    /// <returns>The tool's output and errors.</returns>
    private static string Refused(string names, params string[] words)
    {
        var result = Tool.Run(Repository.NodeBinary, ["shards", .. words]);
        var text = result.Text + result.Errors;
        Assert.True(result.ExitCode == 1, text);
        Assert.EndsWith(words[0] == "check" ? $"--accept {names}.\n" : $"--accept {names}\nNothing has changed.\n", text, StringComparison.Ordinal);
        return text;
    }

    /// <returns>The node's address. It may not listen yet.</returns>
    private string Spawn(string[] flags)
    {
        var node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub($"{_opened.Count}"), Arguments = flags }, Ports.Free());
        _opened.Add(node);
        return $"127.0.0.1:{node.Port}";
    }

    /// <returns>The node's address.</returns>
    private string Start(params string[] flags)
    {
        var node = NodeProcess.Start(_directory.Sub($"{_opened.Count}"), flags);
        _opened.Add(node);
        return $"127.0.0.1:{node.Port}";
    }

    private RespClient Connect(string address)
    {
        var client = new RespClient(int.Parse(address.Split(':')[1]), RedisServers.Patience);
        _opened.Add(client);
        return client;
    }

    /// <summary>Lets a node with <c>--meet wait</c> serve as one cluster.</summary>
    private RespClient Serving(string address)
    {
        var client = Connect(address);
        client.Until("CLUSTER ADDSLOTSRANGE 0 16383", "+OK");
        client.Until("DBSIZE", ":0");
        return client;
    }
}
