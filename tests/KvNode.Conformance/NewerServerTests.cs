using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Redis 8 and Valkey 9 as the source of <c>kvnode sync</c>, their files, and what KvNode cannot store of them.</summary>
public sealed class NewerServerTests : IDisposable
{
    private const int Rounds = 8;

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("newer");
    private readonly NodeProcess _node;

    public NewerServerTests() => _node = NodeProcess.Start(_directory.Sub("data"));

    private string Node => $"127.0.0.1:{_node.Port}";

    public void Dispose()
    {
        _servers.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    /// <param name="target">Null: KvNode.</param>
    [Theory]
    [InlineData(Oracle.Redis8, null)]
    [InlineData(Oracle.Valkey9, null)]
    [InlineData(Oracle.Redis8, Oracle.Redis7)]
    [InlineData(Oracle.Valkey9, Oracle.Redis7)]
    [InlineData(Oracle.Redis8, Oracle.Redis8)]
    [InlineData(Oracle.Valkey9, Oracle.Valkey9)]
    public void TheKeysAndTheStreamArrive(Oracle oracle, Oracle? target)
    {
        var source = _servers.Start(oracle);
        var address = target is { } kind ? Address(_servers.Start(kind)) : Node;
        for (var run = 0; run < 2; run++)
        {
            Write(source, oracle, first: 1 + (run * Rounds), isPlain: target == Oracle.Redis7);
            _ = Run(0, "sync", Address(source), address, "--once");
            _ = Run(0, "compare", Address(source), address);
        }

        Assert.Contains("sync_full:1\r\n", Info(source), StringComparison.Ordinal);
    }

    /// <summary>The commands of Redis 7.0 come in the forms of the newer server, and go on to another one.</summary>
    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void RandomWritesPassThroughANode(Oracle oracle) => Seeds.Run($"{nameof(RandomWritesPassThroughANode)}({oracle})", random =>
    {
        var source = _servers.Start(oracle);
        using var writer = source.Connect(Patience);
        using var client = _node.Connect(Patience);
        RandomWrites.Send(writer, random, commands: 1000);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{source.Port}"));
        Until(() => client.Call("INFO", "replication").Text.Contains("link_status:up", StringComparison.Ordinal), () => client.Text("INFO", "replication"));
        var replica = _servers.Start(oracle, "--replicaof", "127.0.0.1", $"{_node.Port}");
        WaitForLink(replica);
        Array.ForEach(RandomWrites.Families, family => RandomWrites.Send(writer, random, commands: 400, family));
        RandomWrites.Send(writer, random, commands: 1000);
        _ = Do(source, "SET last 1");
        Until(() => client.Text("EXISTS", "last") == ":1", () => client.Text("INFO", "replication"));
        Until(replica, "EXISTS last", ":1");
        Assert.True(Info(source).Contains("sync_full:1\r\n", StringComparison.Ordinal), _node.ErrorText);
        _ = Run(0, "compare", Address(source), Node);
        _ = Run(0, "compare", Address(replica), Node);
    });

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void ADumpIsLoadedAndADamagedOneWritesNothing(Oracle oracle)
    {
        var source = _servers.Start(oracle);
        Write(source, oracle, first: 1);
        _ = Do(source, "SAVE");
        var (dump, damaged) = (Path.Combine(source.Directory, "dump.rdb"), _directory.Sub("damaged.rdb"));
        var bytes = File.ReadAllBytes(dump);
        using var client = _node.Connect(Patience);
        Assert.Equal("+OK", client.Text("SET", "n1", "old"));
        foreach (var at in (int[])[8, bytes.Length / 2, bytes.Length - 1])
        {
            File.WriteAllBytes(damaged, [.. bytes[..at], (byte)(bytes[at] ^ 0x21), .. bytes[(at + 1)..]]);
            var result = Tool.Run(Repository.NodeBinary, ["sync", damaged, Node, "--flush"]);
            Assert.True(result.ExitCode is 65 or 74 && result.Text.Contains("nothing was written", StringComparison.Ordinal), result.Text + result.Errors);
        }

        Assert.Equal(("\"old\"", ":1"), (client.Text("GET", "n1"), client.Text("DBSIZE")));
        _ = Run(0, "sync", dump, Node);
        _ = Run(0, "compare", Address(source), Node);
    }

    [Fact]
    public void AMessageThatOnlyTheTargetStillRemembersArrives()
    {
        var (source, target) = (_servers.Start(Oracle.Redis8), _servers.Start(Oracle.Redis8));
        _ = SyncOnce(source, target);
        _ = Do(source, "XADD log 1-1 a 0");
        _ = SyncOnce(source, target);
        _ = Do(target, "XIDMPRECORD log p m 1-1");
        _ = Do(source, "XADD log IDMP p m * a 1");
        _ = SyncOnce(source, target);
        Assert.Equal(":2", Do(target, "XLEN log"));
    }

    [Fact]
    public void AVectorSetStopsTheFullSyncAfterOneForkAndNamesTheRemedies()
    {
        var source = _servers.Start(Oracle.Redis8);
        _ = Do(source, "VADD vectors VALUES 2 1 2 e", "SET text 1");
        using var client = _node.Connect(Patience);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{source.Port}"));
        Until(() => Info("replication").Contains("vector set. The full sync has stopped. To leave such data out, send CONFIG SET replicaof-skip-unknown yes", StringComparison.Ordinal));
        Assert.Contains("master_sync_in_progress:0", Info("replication"), StringComparison.Ordinal);

        // A node whose source is down tries again after the same pauses. Its third attempt follows the second one that the stopped link would make.
        using var directory = new TempDirectory("beside");
        using var beside = NodeProcess.Start(directory.Sub("data"));
        using var other = beside.Connect(Patience);
        Assert.Equal("+OK", other.Text("REPLICAOF", "127.0.0.1", $"{Ports.Free()}"));
        Until(() => beside.ErrorText.Split("Not following").Length > 3, () => beside.ErrorText);
        Assert.Contains("sync_full:1", Do(source, "INFO stats"), StringComparison.Ordinal);

        _ = Do(source, "DEL vectors");
        Assert.Equal(("+OK", "+OK"), (client.Text("REPLICAOF", "NO", "ONE"), client.Text("REPLICAOF", "127.0.0.1", $"{source.Port}")));
        Until(() => client.Text("GET", "text") == "\"1\"");

        string Info(string section) => client.Call("INFO", section).Text;
    }

    [Fact]
    public void ArraysAndVectorSetsAreNamedAndCanBeLeftOut()
    {
        var (source, same) = (_servers.Start(Oracle.Redis8), _servers.Start(Oracle.Redis8));
        _ = Do(source, "ARSET numbers 0 x 5 1.5 abcdefghijkl", "SET text 1");
        using var client = _node.Connect(Patience);
        Assert.Equal("+OK", client.Text("SET", "old", "1"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{source.Port}"));
        Expect("master_link_problem:its key 'numbers' has a type that KvNode lacks: array");
        Assert.Equal("[\"old\"]", client.Text("KEYS", "*"));

        _ = Do(source, "VADD vectors VALUES 2 1 2 e");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "replicaof-skip-unknown", "yes"));
        Expect("master_link_status:up");
        _ = Do(source, "ARSET numbers 9 y", "VADD vectors VALUES 2 2 1 f", "INCR text");
        Until(() => client.Text("GET", "text") == "\"2\"");
        Expect("master_skipped:4");

        Assert.Equal("+OK", client.Text("REPLICAOF", "NO", "ONE"));
        Assert.Contains("array (1), vector set (1)", Run(0, "sync", Address(source), Node, "--once", "--skip-unknown"), StringComparison.Ordinal);
        _ = SyncOnce(source, same);
        Assert.Equal(("\"y\"", ":2"), (Do(same, "ARGET numbers 9"), Do(same, "VCARD vectors")));

        void Expect(string text) => Until(() => client.Call("INFO", "replication").Text.Contains(text, StringComparison.Ordinal), () => client.Text("INFO", "replication"));
    }

    private static void Write(RedisProcess source, Oracle oracle, int first, bool isPlain = false)
    {
        using var client = source.Connect(Patience);
        for (var round = first; round < first + Rounds; round++)
        {
            NewerWrites.Round(client, oracle, round, isPlain);
        }
    }

    private static string Run(int exitCode, params string[] arguments)
    {
        var result = Tool.Run(Repository.NodeBinary, arguments, timeout: Patience);
        Assert.True(exitCode == result.ExitCode, $"{arguments[0]} {result.ExitCode}: {result.Text}{result.Errors}");
        return result.Text;
    }
}
