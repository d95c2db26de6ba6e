using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary><c>kvnode backup</c>.</summary>
public sealed class BackupToolTests : IDisposable
{
    private const int Keys = 40;

    private readonly TempDirectory _directory = new("backup");
    private readonly NodeProcess _node;
    private readonly RespClient _client;

    public BackupToolTests()
    {
        _node = NodeProcess.Start(_directory.Sub("data"));
        _client = _node.Connect();
        var (random, value) = (new Random(1), new byte[1 << 20]);
        for (var i = 0; i < Keys; i++)
        {
            random.NextBytes(value);
            Assert.Equal("+OK", _client.Text("SET", $"key{i}", value));
        }
    }

    private string Target => _directory.Sub("state.bin");

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void TheFileHasTheBytesOfASnapshotAndIsPrivate()
    {
        var result = Fetch($"127.0.0.1:{_node.Port}");
        Assert.Equal(ExitCodes.Success, result.ExitCode);
        Assert.Contains($"{Keys} keys", result.Text, StringComparison.Ordinal);
        _ = _client.Call("RAFTSNAPSHOT");
        var snapshot = Assert.Single(Directory.GetFiles(_directory.Sub("data/snapshots"), "state.bin", SearchOption.AllDirectories));
        Assert.True(File.ReadAllBytes(snapshot).AsSpan().SequenceEqual(File.ReadAllBytes(Target)));
        Assert.Equal("600\n", Tool.RunOk("stat", ["-c", "%a", Target]).Text);
    }

    [Fact]
    public void AFailedFetchLeavesTheEarlierFile()
    {
        File.WriteAllText(Target, "earlier");
        Assert.Equal("+OK", _client.Text("ACL", "SETUSER", "reader", "on", ">word", "~*", "+@all", "-@admin"));
        var result = Fetch($"redis://reader:word@127.0.0.1:{_node.Port}");
        Assert.NotEqual(ExitCodes.Success, result.ExitCode);
        Assert.Contains("NOPERM", result.Errors, StringComparison.Ordinal);
        Assert.Equal("earlier", File.ReadAllText(Assert.Single(Directory.GetFiles(_directory.Path))));
    }

    [Fact]
    public void ANodeWithAPasswordGetsTheAdviceHowToGiveIt()
    {
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "requirepass", "word"));
        var address = $"127.0.0.1:{_node.Port}";
        Assert.All(
            [Fetch(address), Tool.Run(Repository.NodeBinary, ["backup", address, _directory.Path, "--all-shards"])],
            result => Assert.Matches($"NOAUTH.* REDISCLI_AUTH .* redis://USER:PASSWORD@{address}", result.Errors));
        Assert.Equal(ExitCodes.Success, Fetch($"redis://default:word@{address}").ExitCode);
    }

    [Fact]
    public void ClientsThatTakeNothingStopNeitherWritesNorTheNodesEnd()
    {
        var idle = Enumerable.Range(0, 4).Select(_ => _node.Connect()).ToList();
        idle.ForEach(static client => client.Call("RAFTBACKUP"));
        Assert.Contains("BUSY", Fetch($"127.0.0.1:{_node.Port}").Errors, StringComparison.Ordinal);
        Assert.Equal("+OK", _client.Text("FLUSHALL"));
        Assert.Equal(ExitCodes.Success, _node.Terminate());
        idle.ForEach(static client => client.Dispose());
    }

    [Theory]
    [InlineData("mkfifo")]
    [InlineData("ln", "-s", "elsewhere")]
    public void APipeOrALinkIsNotReplaced(string program, params string[] flags)
    {
        _ = Tool.RunOk(program, [.. flags, Target]);
        Assert.Contains("no name of a regular file", Fetch($"127.0.0.1:{_node.Port}").Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task AToolThatIsEndedLeavesNoDraft()
    {
        const string Script = "\"$0\" backup \"$1\" \"$2\" & until ls \"$2\".*.draft; do sleep 0.05; done; kill $!; wait";
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        var tool = Task.Run(() => Tool.RunOk("bash", ["-c", Script, Repository.NodeBinary, $"{server.LocalEndpoint}", Target]));

        // This server answers the login, and sends no backup.
        using var connection = await server.AcceptSocketAsync(TestContext.Current.CancellationToken);
        _ = connection.Send("+PONG\r\n"u8);
        _ = await tool;
        Assert.Empty(Directory.GetFiles(_directory.Path));
    }

    [Fact]
    public void ItWarnsOfAFollowerThatCannotCatchUpWhateverItsReadsDo()
    {
        Assert.Equal("+OK", _client.Text("FLUSHALL"));
        using var follower = NodeProcess.Start(
            _directory.Sub("follower"), "--join", $"127.0.0.1:{_node.Port}", "--consistency", "low", "--follower", "moved");
        _ = follower.LogWith("is a voter");
        Assert.Contains(
            Enumerable.Range(0, 20).Select(_ => Fetch($"127.0.0.1:{follower.Port}").Text),
            static text => text.Contains(" 0 keys", StringComparison.Ordinal) && !text.Contains("WARNING", StringComparison.Ordinal));
        _node.Freeze();
        File.Delete(Target);
        var result = Fetch($"127.0.0.1:{follower.Port}");
        Assert.Contains("WARNING", result.Text, StringComparison.Ordinal);
        Assert.Equal((ExitCodes.Stale, true), (result.ExitCode, File.Exists(Target)));
    }

    private ToolResult Fetch(string address) => Tool.Run(Repository.NodeBinary, ["backup", address, Target]);
}
