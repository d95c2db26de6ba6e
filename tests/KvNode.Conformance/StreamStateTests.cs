using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The state that streams have since Redis 7.2: active times, released entries, the order of CLAIM, and the messages of producers.</summary>
/// <remarks>The stream's ids are in the future, so automatic ids are equal at all servers, and no message expires. Times are compared by their kind.</remarks>
public sealed class StreamStateTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    private const string Ms = "9000000000000";

    // A node orders the deliveries of one millisecond by id until the group's first CLAIM.
    private static readonly string[] Beginning =
    [
        $"XADD s {Ms}-0 f v", "XGROUP CREATE s g $", "XGROUP CREATE s h $", "XREADGROUP GROUP g a CLAIM 0 STREAMS s >", "XREADGROUP GROUP h a CLAIM 0 STREAMS s >",
    ];

    // Replicas can repeat all of these exactly.
    private static readonly string[] ExactForms =
    [
        "XADD s * f {n}", "XADD s * f {n}", "XADD s IDMP {p} m{n} * f v", "XADD s IDMPAUTO {p} * f {n} g 1", "XADD s IDMPAUTO {p} * g 1 f {n}",
        "XREADGROUP GROUP {g} {c} COUNT {n} STREAMS s >", "XREADGROUP GROUP {g} {c} COUNT {n} CLAIM 0 STREAMS s >", "XREADGROUP GROUP {g} {c} COUNT 2 STREAMS s 0",
        "XREADGROUP GROUP {g} {c} CLAIM 500000 NOACK COUNT {n} STREAMS s >", "XNACK s {g} {nack} IDS 3 {id} {id} {id}", "XNACK s {g} {nack} IDS 1 {id} FORCE",
        "XNACK s {g} {nack} RETRYCOUNT {n} IDS 1 {id}", "XACK s {g} {id} {id}", "XCLAIM s {g} {c} 500000 {id} {id}", "XAUTOCLAIM s {g} {c} 500000 0 COUNT 2",
        "XPENDING s {g}", "XPENDING s {g} - + 100", "XPENDING s {g} IDLE 500000 - + 100", "XINFO CONSUMERS s {g}", "XINFO GROUPS s", "XINFO STREAM s FULL COUNT 0",
        "XGROUP DELCONSUMER s {g} {c}", "XGROUP CREATECONSUMER s {g} {c}", "XREAD STREAMS s +", "XACKDEL s {g} DELREF IDS 1 1-1",
    ];

    private static readonly string[] Forms =
    [
        .. ExactForms, "XADD s {mode} MAXLEN 1{n} * f v", "XADD s IDMP {p} m{n} {mode} MINID {id} * f v", "XTRIM s MAXLEN 1{n} {mode}", "XDELEX s {mode} IDS 2 {id} {id}",
        "XACKDEL s {g} {mode} IDS 3 {id} {id} {id}", "XDEL s {id}", "XCFGSET s IDMP-MAXSIZE {n}", "XIDMPRECORD s q {record}", "XINFO STREAM s", "XGROUP SETID s {g} {id}",
    ];

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void RandomCommandsAnswerAsRedis8Does(int protocol) => Seeds.Run($"{nameof(RandomCommandsAnswerAsRedis8Does)}({protocol})", random =>
    {
        using var node = WithAllFields(fixture.Node.Connect());
        using var redis = fixture.Server(Oracle.Redis8).Connect();
        Assert.Equal(node.Call("HELLO", $"{protocol}").Type, redis.Call("HELLO", $"{protocol}").Type);
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        for (var round = 0; round < 5 || DateTime.UtcNow < end; round++)
        {
            Assert.Equal(redis.Text("FLUSHALL"), node.Text("FLUSHALL"));
            var done = new List<string>();
            foreach (var command in Commands(redis, Forms, random, count: 250))
            {
                done.Add(command);
                var (expected, found) = (Print(Call(redis, command), command), Print(Call(node, command), command));
                Assert.True(expected == found, $"{command}\n redis {expected}\n node  {found}\n after {string.Join("; ", done)}");
            }

            // Each server reads the other's payload, with all times.
            foreach (var (from, to) in (ReadOnlySpan<(RespClient, RespClient)>)[(node, redis), (redis, node), (node, node)])
            {
                Assert.Equal("+OK", to.Text("RESTORE", "copy", "0", from.Call("DUMP", "s").Bytes!, "REPLACE"));
                Assert.Equal(Content(from, "s", hasTimes: true), Content(to, "copy", hasTimes: true));
                Assert.Equal(":1", from.Text("COPY", "s", "own", "REPLACE"));
                Assert.Equal(Use(from, "own"), Use(to, "copy"));
            }
        }
    });

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void ActiveTimesStayBetweenNodesAndKeepNoServerFromTakingThePayload(Oracle oracle)
    {
        using var node = fixture.ConnectEmptied();
        using var redis = fixture.Server(oracle).Connect();
        Run(node, [.. Beginning, "XADD s * f v", "XREADGROUP GROUP g b STREAMS s >"]);
        var payload = node.Call("DUMP", "s").Bytes!;
        Assert.Equal("+OK", node.Text("RESTORE", "copy", "0", payload));
        Assert.Contains("active-time :-1", Content(node, "copy"), StringComparison.Ordinal);
        Assert.Equal(Content(node, "s", hasTimes: true), Content(node, "copy", hasTimes: true));
        Assert.Equal("+OK", redis.Text("RESTORE", "s", "0", payload, "REPLACE"));
        Assert.Equal(node.Text("XINFO", "GROUPS", "s"), redis.Text("XINFO", "GROUPS", "s"));
    }

    [Fact]
    public void ReplicasSnapshotsAndFilesGiveEachServerWhatItCanHold()
    {
        using var servers = new RedisServers();
        using var directory = new TempDirectory("streams");
        using var node = NodeProcess.Start(directory.Sub("data"));
        using var follower = NodeProcess.Start(directory.Sub("follower"));
        using var client = WithAllFields(node.Connect());
        var random = new Random(1);
        Run(client, Commands(client, ExactForms, random, count: 150).Append("XCFGSET s IDMP-DURATION 500").Append("XADD s IDMP p0 first * f v"));

        // The full sync has the first half of the commands.
        var oracles = (Oracle[])[Oracle.Redis8, Oracle.Redis7, Oracle.Valkey9];
        var replicas = oracles.Select(oracle => servers.Start(oracle, "--replicaof", "127.0.0.1", $"{node.Port}")).ToArray();
        using var following = WithAllFields(follower.Connect());
        Assert.Equal("+OK", following.Text("REPLICAOF", "127.0.0.1", $"{node.Port}"));
        Array.ForEach(replicas, WaitForLink);
        Until(() => following.Text("EXISTS", "s") == ":1");
        Run(client, Commands(client, ExactForms, random, count: 150).Skip(Beginning.Length).Append($"XNACK s g FAIL IDS 2 {Ms}-2 {Ms}-1 FORCE").Append("SET end 1"));
        Until(() => following.Text("EXISTS", "end") == ":1");
        Assert.Equal(Held(client, isWhole: true), Held(following, isWhole: true));
        for (var i = 0; i < replicas.Length; i++)
        {
            Until(replicas[i], "EXISTS end", ":1");
            using var replica = replicas[i].Connect();
            Assert.Equal(Held(client, isWhole: i == 0), Held(replica, isWhole: i == 0));
            Assert.Contains("unexpected_error_replies:0", replica.Call("INFO", "stats").Text, StringComparison.Ordinal);
            Assert.Equal("+OK", replica.Text("REPLICAOF", "NO", "ONE"));
        }

        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", Directory.GetFiles(directory.Sub("data"), "state.bin", SearchOption.AllDirectories).Single()]);
        for (var i = 0; i < replicas.Length; i++)
        {
            using var redis = replicas[i].Connect();
            Assert.Equal("+OK", redis.Text("FLUSHALL"));
            Assert.Contains("errors: 0", Tool.RunOk("redis-cli", ["-p", $"{replicas[i].Port}", "--pipe"], commands.Output).Text, StringComparison.Ordinal);
            Assert.Equal(Held(client, isWhole: i == 0), Held(redis, isWhole: i == 0));
        }

        // A file has the form of Redis 7.0.
        _ = Tool.RunOk("redis-cli", ["-p", $"{node.Port}", "--rdb", directory.Sub("dump.rdb")]);
        using var loaded = servers.Start("--dir", directory.Path, "--dbfilename", "dump.rdb").Connect();
        Until(() => loaded.Text("EXISTS", "s") == ":1");
        Assert.Equal(Held(client, isWhole: false), Held(loaded, isWhole: false));
        using var newest = replicas[0].Connect();
        Assert.Equal(Use(client, "s"), Use(newest, "s"));
    }

    [Fact]
    public void AStreamOfRedis8ComesWholeByReplicaOfAndAsFarAsPossibleToRedis7()
    {
        using var servers = new RedisServers();
        using var directory = new TempDirectory("streams");
        using var node = NodeProcess.Start(directory.Sub("data"));
        using var client = WithAllFields(node.Connect());
        var source = servers.Start(Oracle.Redis8);
        using var redis = source.Connect();
        var random = new Random(2);

        // Redis tells no replica of the history that a consumer reads again, or of pending entries that XDELEX finds without their entry.
        var forms = Forms.Where(static form => !form.EndsWith("STREAMS s 0", StringComparison.Ordinal) && !form.StartsWith("XDELEX", StringComparison.Ordinal)).ToArray();
        Run(redis, Commands(redis, forms, random, count: 200).Append("XADD s IDMP p0 first * f v"));
        Run(redis, [$"XNACK s g FAIL IDS 1 {Last(redis)} FORCE"]);
        var target = servers.Start();
        Assert.Contains("consumer with an empty name", SyncOnce(source, target), StringComparison.Ordinal);
        using var old = target.Connect();
        Assert.Equal(Held(redis, isWhole: false), Held(old, isWhole: false));

        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{source.Port}"));
        Until(() => client.Text("EXISTS", "s") == ":1");
        Assert.Equal(Content(redis, "s", hasTimes: true), Content(client, "s", hasTimes: true));
        Run(redis, Commands(redis, forms, random, count: 200).Skip(Beginning.Length).Append("XADD s IDMPAUTO p0 * f 1 g 1").Append("SET end 1"));
        Until(() => client.Text("EXISTS", "end") == ":1");
        Assert.Equal(Held(redis, isWhole: true), Held(client, isWhole: true));
        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Equal(Use(redis, "s"), Use(client, "s"));
    }

    private static RespValue Call(RespClient client, string command) => client.Call(SameAsRedis.Script.Words(command));

    private static void Run(RespClient client, IEnumerable<string> commands)
    {
        foreach (var command in commands)
        {
            _ = Call(client, command);
        }
    }

    /// <summary>XINFO has the form of Redis 8.8 also for a stream that has used neither IDMP nor XNACK.</summary>
    private static RespClient WithAllFields(RespClient node)
    {
        Assert.Equal("+OK", node.Text("CONFIG", "SET", "xinfo-fields", "all"));
        return node;
    }

    private static string Last(RespClient client) => client.Call("XINFO", "STREAM", "s").Field("last-generated-id")!.Text;

    /// <summary>The caller runs each command before it asks for the next one.</summary>
    private static IEnumerable<string> Commands(RespClient client, string[] forms, Random random, int count) =>
        Beginning.Concat(Enumerable.Range(0, count).Select(_ =>
        {
            var last = int.Parse(Last(client).AsSpan(Ms.Length + 1), System.Globalization.CultureInfo.InvariantCulture);
            return string.Concat(forms[random.Next(forms.Length)].Split('{', '}').Select((part, i) => i % 2 == 0 ? part : part switch
            {
                "n" => $"{random.Next(1, 6)}",
                "g" => random.Next(3) == 0 ? "h" : "g",
                "c" => $"c{random.Next(4)}",
                "p" => $"p{random.Next(2)}",
                "id" => $"{Ms}-{Math.Max(0, last + 1 - random.Next(12))}",

                // One message for each entry, in their order, as XADD makes them. Otherwise another one is evicted than in Redis: see docs/reference/differences.md.
                "record" => $"m{last % 5} {Ms}-{last}",
                "nack" => ((string[])["SILENT", "FAIL", "FATAL"])[random.Next(3)],
                _ => ((string[])["KEEPREF", "DELREF", "ACKED"])[random.Next(3)],
            }));
        }));

    /// <summary>Shows the order of the released entries, and which messages the stream remembers. It changes the stream.</summary>
    private static string Use(RespClient client, string key) => string.Join('\n', (
        from command in Enumerable.Range(1, 5).SelectMany(n => (string[])[$"XADD {key} IDMP p0 m{n} * f v", $"XADD {key} IDMPAUTO p0 * f {n} g 1"])
            .Prepend($"XREADGROUP GROUP g z CLAIM 500000 STREAMS {key} >")
        select Print(Call(client, command), command).Replace($"[{key} ", "[", StringComparison.Ordinal)));

    private static string Content(RespClient client, string key, bool hasTimes = false) =>
        Print(client.Call("XINFO", "STREAM", key, "FULL", "COUNT", "0"), hasTimes ? "" : "XINFO");

    /// <summary>The entries, and what is pending for whom.</summary>
    /// <param name="isWhole">Also the number of released entries, and what IDMP remembers.</param>
    private static string Held(RespClient client, bool isWhole)
    {
        var info = client.Call("XINFO", "STREAM", "s", "FULL", "COUNT", "0");
        var groups = info.Field("groups")!.Items!.Select(group =>
            $"{group.Field("last-delivered-id")} {Print(group.Field("pending")!, "XINFO")} {(isWhole ? group.Field("nacked-count") : null)}");
        var producers = isWhole ? (string[])["idmp-duration", "idmp-maxsize", "pids-tracked", "iids-tracked"] : [];
        return string.Join('\n', [$"{info.Field("entries")}", .. groups, .. producers.Select(name => $"{name} {info.Field(name)}")]);
    }

    /// <summary>A reply without the shape of Redis's tree. Of a time only its kind is left, unless the command is empty.</summary>
    private static string Print(RespValue value, string command)
    {
        if (value.Items is not { } items)
        {
            return command.Length > 0 && value.Type == ':' && value.Integer is > 1_000_000_000_000 and < 1_000_000_000_000_000 ? "moment" : value.ToString();
        }

        // The third element of a pending entry and of a claimed one is its idle time.
        var hasIdleTime = items.Length == 4 && items[0].Text.StartsWith(Ms, StringComparison.Ordinal) && command.Split(' ')[0] is "XPENDING" or "XREADGROUP";
        var parts = items.Select((item, i) => (i > 0 ? items[i - 1].Text : "") switch
        {
            "radix-tree-keys" or "radix-tree-nodes" => "",
            var name when (name is "idle" or "inactive" || (hasIdleTime && i == 2)) && item.Integer is >= 0 and < 500_000 => "short",
            _ => item.Type == '$' ? item.Text : Print(item, command),
        });
        return $"{value.Type}[{string.Join(' ', parts)}]";
    }
}
