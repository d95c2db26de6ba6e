using System.Net.Sockets;

namespace KvNode.Conformance;

/// <summary>A send that fails ends only its own connection.</summary>
public sealed class LeavingClientTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    [Theory]
    [InlineData("GET")]
    [InlineData("GETEX")]
    [InlineData("MGET")]
    public void ClientsMayLeaveDuringALongReply(string command)
    {
        var value = new string('v', 4 << 20);
        using var other = fixture.ConnectEmptied();
        Assert.Equal("+OK", other.Text("SET", "long", value));
        for (var i = 0; i < 20; i++)
        {
            using var client = fixture.Node.Connect();
            client.Send(command, "long");
            client.Flush();
            if (i % 2 == 0)
            {
                Assert.Equal(1, client.Socket.Receive(new byte[1]));
                client.Socket.LingerState = new LingerOption(enable: true, seconds: 0);
            }
        }

        OtherClients.WaitUntilGone(other);
        Assert.Equal(value, other.Call("GET", "long").Text);
        Assert.DoesNotContain("Exception", fixture.Node.ErrorText, StringComparison.Ordinal);
    }
}
