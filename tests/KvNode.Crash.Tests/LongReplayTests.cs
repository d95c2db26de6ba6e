using System.Net.Sockets;
using System.Text;
using KvNode.Raft.Transport;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A start whose replay takes long. A slow sync of the log stands for a long one.</summary>
public sealed class LongReplayTests : IDisposable
{
    private readonly TempDirectory _directory = new("replay");

    public LongReplayTests()
    {
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = Data });
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "key", "kept"));
        node.Kill9();
    }

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ClientsGetLoadingMeanwhileAndMembersAreToldToCallAgain()
    {
        using var node = StartSlowly(new FaultControl(_directory, Data, "raft"), syncMs: 600_000);
        using var client = node.Connect();
        Assert.Equal("-LOADING Redis is loading the dataset in memory", client.Text("SET", "key", "never"));
        Assert.Contains("loading:1", client.Text("INFO"), StringComparison.Ordinal);

        using var member = new TcpClient("127.0.0.1", node.Port);
        member.GetStream().Write(PeerMagic.Value);
        var reply = new byte[PeerMagic.LoadingReply().Length];
        member.GetStream().ReadExactly(reply);
        Assert.Equal(PeerMagic.LoadingReply()[..12], reply[..12]);
        Assert.Equal(-1, member.GetStream().ReadByte());
        node.Kill9();
    }

    /// <summary>Libraries renew their subscriptions on a new connection, and not after an error.</summary>
    [Theory]
    [InlineData("SUBSCRIBE")]
    [InlineData("psubscribe")]
    [InlineData("SSUBSCRIBE")]
    public void ASubscriptionGetsNoErrorMeanwhile(string command)
    {
        using var node = StartSlowly(new FaultControl(_directory, Data, "raft"), syncMs: 600_000);
        using var client = new TcpClient("127.0.0.1", node.Port);
        using var replies = new StreamReader(client.GetStream());
        client.GetStream().Write(Encoding.ASCII.GetBytes($"PING\r\n{command} news\r\nPING\r\n"));
        client.Client.Shutdown(SocketShutdown.Send);
        Assert.Equal("-LOADING Redis is loading the dataset in memory\r\n", replies.ReadToEnd());
        node.Kill9();
    }

    [Fact]
    public void TheNodeTakesItsPortOverAtTheEnd()
    {
        var faults = new FaultControl(_directory, Data, "raft");
        using var node = StartSlowly(faults, syncMs: 2000);
        faults.Set("");
        node.WaitUntilReady(TimeSpan.FromMinutes(1));
        using var client = node.Connect();
        Assert.Equal("kept", client.Call("GET", "key").Text);
    }

    [Fact]
    public void AMemberAdvisesNoRecoveryWhileAnotherOneReplays()
    {
        using var first = NodeProcess.Start(new NodeOptions { DataDirectory = Data });
        using var second = NodeProcess.Start(_directory.Sub("second"), "--join", $"127.0.0.1:{first.Port}");
        _ = second.LogWith("is a voter of cluster");
        Assert.Equal(0, second.Terminate());
        first.Kill9();

        using var slow = StartSlowly(new FaultControl(_directory, Data, "raft"), syncMs: 600_000, first.Port);
        using var waiting = NodeProcess.Spawn(second.Options, second.Port);
        var log = waiting.LogWith("this node has no quorum");
        Assert.Contains($"waits for the start of 127.0.0.1:{first.Port}", log, StringComparison.Ordinal);
        Assert.DoesNotContain("kvnode recover", log, StringComparison.Ordinal);

        slow.Kill9();
        _ = waiting.LogWith("kvnode recover");
    }

    private NodeProcess StartSlowly(FaultControl faults, int syncMs, int? port = null)
    {
        faults.Set($"fsync=delay:{syncMs}");
        var node = NodeProcess.Spawn(new NodeOptions { DataDirectory = Data, Environment = faults.Environment }, port ?? Ports.Free());
        _ = node.LogWith("Replaying the log");
        return node;
    }
}
