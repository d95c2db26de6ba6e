using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The contract of every type of value, seen from outside. The nodes run the next version of the program, which has the example type
/// in <c>tests/NextLevel/Bags</c> beside the real ones.</summary>
public sealed partial class DataTypeContractTests(DataTypeContractTests.Nodes nodes) : IClassFixture<DataTypeContractTests.Nodes>
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    /// <summary>A sample for each class in <c>DataTypes.All</c>. In its commands, <c>@</c> stands for the key.</summary>
    private static readonly Dictionary<string, Sample> Samples = new(StringComparer.Ordinal)
    {
        ["StringType"] = new("string", Make: "SET @ one", Change: "APPEND @ two", Read: "GET @"),
        ["TimedHashType"] = new("hash", "HSET @ a 1; HSETEX @ PXAT 4000000000000 FIELDS 1 b 2", "HDEL @ a; HSETEX @ PXAT 4000000000001 FIELDS 1 c 3", "HPEXPIRETIME @ FIELDS 3 a b c"),
        ["HashType"] = new("hash", "HSET @ a 1 b 2", "HDEL @ a; HSET @ c 3", "HGETALL @"),
        ["SetType"] = new("set", "SADD @ a b", "SREM @ a; SADD @ c", "SMEMBERS @"),
        ["ListType"] = new("list", "RPUSH @ b c; LPUSH @ a", "RPOP @; LSET @ 0 d", "LRANGE @ 0 -1"),
        ["SortedSetType"] = new("zset", "ZADD @ 2 a 1.5 b", "ZREM @ a; ZADD @ -1 c", "ZRANGE @ 0 -1 WITHSCORES"),
        ["StreamType"] = new(
            "stream", "XADD @ 1-1 a 1; XADD @ 2-1 b 2; XGROUP CREATE @ g 0; XREADGROUP GROUP g c COUNT 1 STREAMS @ >",
            "XACK @ g 1-1; XADD @ 3-1 c 3", "XRANGE @ - +; XPENDING @ g"),
        ["JsonType"] = new("ReJSON-RL", """JSON.SET @ $ {"a":[1],"b":0.1}""", "JSON.ARRAPPEND @ $.a 2; JSON.DEL @ $.b", "JSON.GET @"),
        ["BloomType"] = new("MBbloom--", "BF.INSERT @ CAPACITY 2 ITEMS a b c", "BF.MADD @ d e f g h", "BF.DEBUG @; BF.MEXISTS @ a c e h z; BF.SCANDUMP @ 1"),
        ["SeriesType"] = new(
            "TSDB-TYPE", "TS.ADD @ 5 1.5 RETENTION 90 IGNORE 1 1 LABELS a b; TS.MADD @ 9 0.1 @ 7 3 @ 8 nan", "TS.DEL @ 5 5; TS.ADD @ 6 nan; TS.INCRBY @ 0.2 TIMESTAMP 20", "TS.RANGE @ - +; TS.GET @"),
        ["BagType"] = new("bag", "BAGSET @ a 1 b 20", "BAGDEL @ a; BAGSET @ b 300 c 4000", "BAGTOTAL @; BAGCOUNT @ a; BAGCOUNT @ b; BAGCOUNT @ c"),
    };

    public static TheoryData<string> Types => [.. Samples.Keys];

    [Fact]
    public void EachTypeHasASample() => Assert.Equal(
        Samples.Keys.Order(StringComparer.Ordinal),
        TypeLine().Matches(File.ReadAllText(Path.Combine(Repository.Root, "src/KvNode.Commands/Types/DataTypes.cs")))
            .Select(static line => line.Groups["type"].Value).Order(StringComparer.Ordinal));

    [Theory]
    [MemberData(nameof(Types))]
    public void TheCommandsForAllKeysKeepTheValue(string type)
    {
        using var client = nodes.Origin.Connect(Patience);
        var sample = Samples[type];
        Assert.Equal("+OK", client.Text("SELECT", "1"));
        var made = sample.MakeAt(client, type);
        Assert.Equal([type], client.Call("SCAN", "0", "COUNT", "100", "MATCH", type, "TYPE", sample.Name)[1].Texts());
        _ = Run(client, "OBJECT ENCODING @; MEMORY USAGE @", type);

        Assert.Equal(":1", client.Text("COPY", type, $"{type}:copy"));
        Assert.Equal("+OK", client.Text("RESTORE", $"{type}:restored", "0", client.Call("DUMP", type).Bytes!));
        Assert.Equal("+OK", client.Text("RENAME", type, $"{type}:renamed"));
        Assert.Equal("+none", client.Text("TYPE", type));
        Assert.Equal(made, sample.ReadAt(client, $"{type}:renamed"));

        // The copies share nothing with the value.
        _ = Run(client, sample.Change, $"{type}:renamed");
        Assert.NotEqual(made, sample.ReadAt(client, $"{type}:renamed"));
        Assert.Equal(made, sample.ReadAt(client, $"{type}:copy"));
        Assert.Equal(made, sample.ReadAt(client, $"{type}:restored"));

        _ = Samples[type == "SetType" ? "HashType" : "SetType"].MakeAt(client, $"{type}:other");
        Assert.StartsWith("-WRONGTYPE", client.Text(Words(sample.Read.Split(';')[0], $"{type}:other")), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Types))]
    public void ANodeThatStartsFromASnapshotHasTheValue(string type) => AssertHasSample(nodes.FromSnapshot, type);

    [Theory]
    [MemberData(nameof(Types))]
    public void TheCommandsOfASnapshotMakeTheValue(string type) => AssertHasSample(nodes.FromCommands, type);

    [Theory]
    [MemberData(nameof(Types))]
    public void AReplicaGetsTheValueAndItsChanges(string type)
    {
        AssertHasSample(nodes.Replica, type);
        using var client = nodes.Origin.Connect(Patience);
        using var replica = nodes.Replica.Connect(Patience);
        var (sample, key) = (Samples[type], $"{type}:changed");
        _ = sample.MakeAt(client, key);
        _ = Run(client, $"{sample.Change}; COPY @ @:copy; SET @:done 1", key);
        Until(() => replica.Text("EXISTS", $"{key}:done") == ":1", nodes.Replica);
        Assert.Equal(sample.ReadAt(client, key), sample.ReadAt(replica, key));
        Assert.Equal(sample.ReadAt(client, key), sample.ReadAt(replica, $"{key}:copy"));

        // A second full sync would hide a wrong command in the stream.
        Assert.Contains("sync_full:1\r", client.Call("INFO").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void CheckFindsNoFaultInAnyType() => Assert.True(nodes.Check.ExitCode == 0, nodes.Check.Text + nodes.Check.Errors);

    /// <summary>The older nodes would refuse the payload, and then hold another state.</summary>
    [Fact]
    public void APayloadOfANewTypeIsRefusedWhileAnOlderNodeIsAMember()
    {
        using var origin = nodes.Origin.Connect(Patience);
        using var cluster = Harness.Cluster.Start(1);
        var newer = cluster.Join(Repository.NextNodeBinary);
        Assert.True(Harness.Cluster.Ask(newer, "RESTORE", "bag", "0", origin.Call("DUMP", "BagType").Bytes!).IsError);
        cluster.RequireEqualStates();
    }

    private static RespArgument[] Words(string command, string key) =>
        [.. command.Trim().Replace("@", key, StringComparison.Ordinal).Split(' ').Select(static word => (RespArgument)word)];

    /// <returns>The replies, of which none is an error.</returns>
    private static string Run(RespClient client, string commands, string key) => string.Join('\n', commands.Split(';').Select(command =>
    {
        var reply = client.Call(Words(command, key));
        Assert.False(reply.IsError, $"{command}: {reply}");
        return reply.ToString();
    }));

    private static void Until(Func<bool> isSo, NodeProcess node) => Assert.True(SpinWait.SpinUntil(isSo, Patience), node.ErrorText);

    private void AssertHasSample(NodeProcess node, string type)
    {
        using var origin = nodes.Origin.Connect(Patience);
        using var client = node.Connect(Patience);
        Assert.Equal(Samples[type].ReadAt(origin, type), Samples[type].ReadAt(client, type));
        Assert.Equal(origin.Text("PEXPIRETIME", type), client.Text("PEXPIRETIME", type));
    }

    [GeneratedRegex(@"^ +new (?:\w+\.)?(?<type>\w+)\(.*\),$", RegexOptions.Multiline, 60_000)]
    private static partial Regex TypeLine();

    /// <summary>A node with a sample of each type in database 0, and the nodes that have got the samples from it.</summary>
    public sealed class Nodes : IDisposable
    {
        private readonly TempDirectory _directory = new("types");
        private readonly List<NodeProcess> _started = [];

        public Nodes()
        {
            try
            {
                var first = Start("origin");
                using (var client = first.Connect(Patience))
                {
                    foreach (var (type, sample) in Samples)
                    {
                        _ = sample.MakeAt(client, type);
                    }

                    _ = Run(client, "RAFTSNAPSHOT", "");
                }

                Assert.Equal(0, first.Terminate());
                Check = Tool.Run(Repository.NextNodeBinary, ["check", first.Options.DataDirectory]);
                Origin = Start("origin");
                FromCommands = StartFromCommands();
                FromSnapshot = StartFromSnapshot();
                Replica = StartReplica();
            }
            catch
            {
                Dispose();
                throw;
            }
        }

        public NodeProcess Origin { get; }

        /// <summary>Of the origin's files, with all samples in them.</summary>
        public ToolResult Check { get; }

        public NodeProcess FromCommands { get; }

        public NodeProcess Replica { get; }

        public NodeProcess FromSnapshot { get; }

        public void Dispose()
        {
            _started.ForEach(static node => node.Dispose());
            _directory.Dispose();
        }

        private NodeProcess Start(string name, params string[] arguments)
        {
            // The origin stays the leader, however slow the machine is.
            _started.Add(NodeProcess.Start(new NodeOptions
            {
                Program = Repository.NextNodeBinary,
                DataDirectory = _directory.Sub(name),
                Arguments = ["--election-timeout", "30000", .. ClusterOptions.Small, .. arguments],
            }));
            return _started[^1];
        }

        private NodeProcess StartFromCommands()
        {
            var node = Start("commands");
            var snapshot = Directory.GetDirectories(Path.Combine(Origin.Options.DataDirectory, "snapshots")).Single();
            using var client = node.Connect(Patience);
            client.SendRaw(Tool.RunOk(Repository.NextNodeBinary, ["--parse-snapshot", snapshot]).Output);
            for (var reply = client.Call("ECHO", "the end"); reply.Text != "the end"; reply = client.Read())
            {
                Assert.False(reply.IsError, reply.Text);
            }

            return node;
        }

        /// <summary>A node that joins gets a snapshot when the log lacks the first entries. This one reads its own state.</summary>
        private NodeProcess StartFromSnapshot()
        {
            using var origin = Origin.Connect(Patience);
            for (var segment = 0; segment < 3; segment++)
            {
                // The log shrinks by whole segments.
                Assert.Equal("+OK", origin.Text("SET", "padding", new byte[1 << 20]));
            }

            _ = Run(origin, "DEL padding; SET @ 1; RAFTSHRINKLOG", "joined");
            var node = Start("joiner", ClusterOptions.JoinFlag, $"127.0.0.1:{Origin.Port}", ClusterOptions.ConsistencyFlag, "low");
            using var client = node.Connect(Patience);
            Until(() => node.ErrorText.Contains("took over a snapshot", StringComparison.Ordinal) && client.Text("EXISTS", "joined") == ":1", node);
            return node;
        }

        private NodeProcess StartReplica()
        {
            var node = Start("replica");
            using var client = node.Connect(Patience);
            _ = Run(client, "REPLICAOF 127.0.0.1 @", Origin.Port.ToString(CultureInfo.InvariantCulture));

            // Some types follow the file of a full sync as commands. A later write comes behind them all.
            Until(() => client.Call("INFO", "replication").Text.Contains("master_link_status:up", StringComparison.Ordinal), node);
            using var origin = Origin.Connect(Patience);
            _ = Run(origin, "SET @ 1", "synced");
            Until(() => client.Text("EXISTS", "synced") == ":1", node);
            return node;
        }
    }

    /// <param name="Name">The answer of TYPE.</param>
    /// <param name="Make">Commands that make a value.</param>
    /// <param name="Change">Commands that change it.</param>
    /// <param name="Read">Commands whose replies show all of it.</param>
    private sealed record Sample(string Name, string Make, string Change, string Read)
    {
        /// <summary>Makes the value, with a TTL, and reads it.</summary>
        public string MakeAt(RespClient client, string key)
        {
            _ = Run(client, $"{Make}; EXPIRE @ 100000", key);
            return ReadAt(client, key);
        }

        public string ReadAt(RespClient client, string key)
        {
            Assert.Equal($"+{Name}", client.Text("TYPE", key));
            return Run(client, Read, key);
        }
    }
}
