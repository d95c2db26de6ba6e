using System.Net.Sockets;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The node's messages to systemd and its journal, with the test in their place. <c>./test.sh vm service</c> has the real ones.</summary>
public sealed class ServiceManagerTests : IDisposable
{
    private const string Extension = "EXTEND_TIMEOUT_USEC=90000000";

    private static readonly string[] WithJournal = ["sh", "-c", "JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec \"$@\"", "sh"];

    private readonly TempDirectory _directory = new("service");
    private readonly Socket _manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 120_000 };

    private NodeOptions Options => new() { DataDirectory = _directory.Sub("data"), Program = Repository.UnconfinedNodeBinary };

    public void Dispose()
    {
        _manager.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ANodeWithoutAQuorumIsReadyOnceItListens()
    {
        using var node = NodeProcess.Spawn(Notifying($"@kvnode-{Guid.NewGuid()}", "--join", "wait"), Ports.Free());
        Assert.Equal("READY=1", NextState());
        using var client = node.Connect();
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Assert.Equal("STOPPING=1", NextMessage());
    }

    [Fact]
    public void ALongStartExtendsTheTimeoutAndAFailedOneIsNeverReady()
    {
        // The start stands still until this pipe has a writer.
        var users = _directory.Sub("users.acl");
        _ = Tool.RunOk("mkfifo", [users]);
        using var node = NodeProcess.Spawn(Notifying(_directory.Sub("s"), "--acl-file", users), Ports.Free());
        Assert.Equal((Extension, Extension), (NextMessage(), NextMessage()));
        File.Move(users, _directory.Sub("pipe"));
        using var writer = File.Open(_directory.Sub("pipe"), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        Assert.Equal(ExitCodes.NoInput, node.WaitForExit());
        while (_manager.Available > 0)
        {
            Assert.Equal(Extension, NextMessage());
        }
    }

    [Fact]
    public void TheJournalGetsThePriorityOfEachLine()
    {
        using var node = NodeProcess.Start(Options with { Launcher = ["env", $"NOTIFY_SOCKET={_directory.Sub("none")}", .. WithJournal] });
        var log = node.LogWith("Cannot send READY=1");
        Assert.Matches(@"(?m)^<4>\S+ warning 1080 ", log);
        Assert.Matches(@"(?m)^<6>\S+ info \d+ Listening", log);
        Assert.StartsWith("<3>kvnode: ", LastWords(Options with { Launcher = WithJournal }, ExitCodes.InUse)[^1], StringComparison.Ordinal);
        Assert.Equal(["<3>", "<3>"], LastWords(Options with { Launcher = WithJournal, Arguments = ["--memory", "lots"] }, ExitCodes.Usage).Select(static line => line[..3]));
    }

    [Fact]
    public void AnInheritedJournalVariableChangesNoLine()
    {
        var options = Options with { Launcher = ["env", "JOURNAL_STREAM=8:1"], Arguments = ["--memory", "lots"] };
        Assert.StartsWith("kvnode: ", LastWords(options, ExitCodes.Usage)[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("data")]
    [InlineData("data/lmdb")]
    public void ADirectoryOfAnotherUserIsRefusedWithUserOwnerAndRemedy(string name)
    {
        if (Posix.EffectiveUserId() != 0)
        {
            TestSkip.Because("only root can give files away");
        }

        _ = Tool.RunOk("install", ["-d", "-o", "999", _directory.Sub(name)]);
        var said = LastWords(Options with { Launcher = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"] }, ExitCodes.NoPermission)[^1];
        Assert.Contains($"runs as user 0, and '{_directory.Sub(name)}' belongs to user 999", said, StringComparison.Ordinal);
        Assert.Contains("chown -R 0 ", said, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--config", "secret")]
    [InlineData("--config", "includes")]
    [InlineData("--http-config", "secret")]
    public void AFileOfAnotherUserIsRefusedWithItsOwner(string flag, string name)
    {
        if (Posix.EffectiveUserId() != 0)
        {
            TestSkip.Because("only root can give files away");
        }

        _ = Tool.RunOk("install", ["-m", "600", "-o", "999", "/dev/null", _directory.Sub("secret")]);
        File.WriteAllText(_directory.Sub("includes"), $"include {_directory.Sub("secret")}\n");
        string[] launcher = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"];
        var said = LastWords(Options with { Launcher = launcher, Arguments = [flag, _directory.Sub(name)] }, ExitCodes.Usage)[0];
        Assert.Contains($"'{_directory.Sub("secret")}' belongs to user 999", said, StringComparison.Ordinal);
    }

    private static string[] LastWords(NodeOptions options, int exitCode)
    {
        using var node = NodeProcess.Spawn(options, Ports.Free());
        Assert.Equal(exitCode, node.WaitForExit());
        return node.ErrorText.TrimEnd().Split('\n');
    }

    private NodeOptions Notifying(string address, params string[] arguments)
    {
        _manager.Bind(new UnixDomainSocketEndPoint(address is ['@', .. var name] ? '\0' + name : address));
        return Options with { Launcher = ["env", $"NOTIFY_SOCKET={address}"], Arguments = arguments };
    }

    private string NextMessage()
    {
        var buffer = new byte[256];
        return Encoding.ASCII.GetString(buffer, 0, _manager.Receive(buffer));
    }

    private string NextState() => Enumerable.Range(0, 30).Select(_ => NextMessage()).First(static message => message != Extension);
}
