using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>Clients that send more than the sockets' buffers take before they read.</summary>
public sealed class LongInputTests
{
    private const int Requests = 4000;

    private static readonly string Value = new('v', 10_000);

    [Fact]
    public void AnHttpClientMaySendALongPipelineBeforeItReads()
    {
        using var node = new HttpNode();
        using var wire = node.Connect();
        SendEchoes(wire);
        for (var i = 0; i < Requests; i++)
        {
            Assert.Contains(Value, wire.Receive().Body, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void AWaitingHttpClientThatClosesBehindALongPipelineTakesNoElement()
    {
        using var node = new HttpNode();
        using var other = node.Node.Connect();
        using (var wire = node.Connect())
        {
            wire.Send("GET /BLPOP/jobs/0 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
            WaitForBlocked(other, 1);
            SendEchoes(wire);
        }

        AssertNobodyTakesAnElement(other);
    }

    [Fact]
    public void PopsThatNeedNotWaitMayStandInAPipelineBeyondTheQueryBuffer()
    {
        const int Pops = 200;
        using var node = new HttpNode("{}", "--max-value", "1mb", "--query-buffer", "4mb");
        using var client = node.Node.Connect(TimeSpan.FromMinutes(1));
        _ = client.Call(["RPUSH", "jobs", .. Enumerable.Repeat("job", Pops)]);
        for (var i = 0; i < Pops + Requests; i++)
        {
            client.Send(i < Pops ? ["BLPOP", "jobs", "0"] : ["EXISTS", Value]);
        }

        client.Flush();
        for (var i = 0; i < Pops + Requests; i++)
        {
            _ = client.Read();
        }

        Assert.Equal("none", client.Call("TYPE", "jobs").Text);
    }

    [Theory]
    [InlineData("--query-buffer", "4mb")]
    [InlineData("--maxmemory-clients", "16mb")]
    public void AWaitingClientIsDisconnectedWhenItsInputFindsNoRoom(string flag, string limit)
    {
        using var node = new HttpNode("{}", "--max-value", "1mb", flag, limit);
        using var other = node.Node.Connect();
        using var client = node.Node.Connect(TimeSpan.FromMinutes(1));
        client.Send("BLPOP", "jobs", "0");
        client.Flush();
        WaitForBlocked(other, 1);
        Assert.NotNull(Record.Exception(() =>
        {
            for (var i = 0; i < Requests; i++)
            {
                client.Send("ECHO", Value);
                client.Flush();
            }
        }));

        AssertNobodyTakesAnElement(other);
        Assert.Contains("\nclient_query_buffer_limit_disconnections:1\r", other.Call("INFO", "stats").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void AWaitingClientTakesNoElementThatIsPushedRightAfterItsClose()
    {
        const int Clients = 50;
        using var node = new HttpNode("{}", "--durability", "low");
        using var other = node.Node.Connect();
        for (var round = 0; round < 10; round++)
        {
            var clients = Enumerable.Range(0, Clients).Select(_ => node.Node.Connect()).ToList();
            foreach (var client in clients)
            {
                client.Send("BLPOP", "jobs", "0");
                client.Flush();
            }

            WaitForBlocked(other, Clients);
            foreach (var client in clients)
            {
                // A close alone sends nothing while a process that another test starts has a copy of the descriptor.
                client.Socket.Shutdown(SocketShutdown.Both);
                client.Dispose();
            }

            _ = other.Call("RPUSH", "jobs", "job");
            WaitForBlocked(other, 0);
            Assert.Equal("job", other.Call("LPOP", "jobs").Text);
        }
    }

    private static void SendEchoes(HttpWire wire)
    {
        for (var i = 0; i < Requests; i++)
        {
            wire.Send($"PUT /ECHO HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {Value.Length}\r\n\r\n{Value}");
        }
    }

    private static void AssertNobodyTakesAnElement(RespClient client)
    {
        WaitForBlocked(client, 0);
        _ = client.Call("RPUSH", "jobs", "job");
        Assert.Equal("job", client.Call("LPOP", "jobs").Text);
    }

    private static void WaitForBlocked(RespClient client, int count) => Assert.True(SpinWait.SpinUntil(
        () => client.Call("INFO", "clients").Text.Contains($"\nblocked_clients:{count}\r", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
}
