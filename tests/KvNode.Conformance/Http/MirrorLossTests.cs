using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>Sites of a mirror that forget, are full, or are none.</summary>
public sealed class MirrorLossTests : IDisposable
{
    private const int Keys = 20;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("mirror-loss");
    private readonly HttpNode _site = new();

    public void Dispose()
    {
        _site.Dispose();
        _directory.Dispose();
    }

    /// <summary>An image of the disk does this, and so does a loss of power before the log is synced.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ASiteThatGoesBackToAnOlderStateGetsWhatItHasLost(bool isCaller)
    {
        var (data, image) = (_directory.Sub("data"), _directory.Sub("image"));
        using (var node = Start(data))
        {
            Share(node, isCaller);
            Write(node, "early", "old");
            WaitUntilEqual(node, "early", "old");
            Assert.Equal(0, node.Terminate());
        }

        Copy(data, image);
        using (var node = Start(data))
        {
            Share(node, isCaller);
            Write(node, "early", "new");
            Write(node, "late", "new");
            WaitUntilEqual(node, "late", "new");
            node.Kill9();
        }

        // The node gives the places of the lost changes to other ones, and goes on beyond them.
        using (var node = Start(image))
        {
            Write(node, "other", "1");
            Write(node, "another", "1");
            Write(node, "third", "1");
            Share(node, isCaller);
            foreach (var (name, value) in ((string, string)[])[("early", "new"), ("late", "new"), ("other", "1"), ("third", "1")])
            {
                WaitUntilEqual(node, name, value);
            }
        }
    }

    [Fact]
    public void ARestoredSiteKeepsItsKeysUntilTheMirrorIsAddedAnew()
    {
        var (backup, data) = (_directory.Sub("state.bin"), _directory.Sub("restored"));
        using (var node = Start(_directory.Sub("data")))
        {
            Share(node, isCaller: false);
            Write(node, "key", "good");
            WaitUntilEqual(node, "key", "good");
            _ = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{node.Port}", backup]);
        }

        Write(_site.Node, "key", "bad");
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", backup, "--data", data]);
        using var restored = Start(data);
        using RespClient caller = _site.Node.Connect(Patience), client = restored.Connect(Patience);
        Share(restored, isCaller: false);
        Assert.True(SpinWait.SpinUntil(
            () => caller.Text("RAFT", "MIRROR", "LIST").Contains("was restored", StringComparison.Ordinal) || client.Call("GET", "ns:key0").Text != "good", Patience));
        Assert.Equal("good", client.Call("GET", "ns:key0").Text);

        Assert.Equal(":1", caller.Text("RAFT", "MIRROR", "REMOVE", "ns:"));
        Share(restored, isCaller: false);
        WaitUntilEqual(restored, "key", "bad");
    }

    [Fact]
    public void AnEndlessAnswerIsNotKept()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var sender = new Thread(() => SendWithoutEnd(listener));
        sender.Start();
        using var client = _site.Node.Connect(Patience);
        Assert.Contains("its answer is too long", client.Text("RAFT", "MIRROR", "ADD", $"http://{listener.LocalEndpoint}", "ns:"), StringComparison.Ordinal);
        Assert.True(sender.Join(Patience));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void DeletionsReachASiteThatHasNoRoomLeft(bool isCaller)
    {
        using var node = Start(_directory.Sub("data"));
        using var full = node.Connect(Patience);
        using var client = _site.Node.Connect(Patience);
        Share(node, isCaller);
        Assert.Equal("+OK", full.Text("CONFIG", "SET", "maxmemory", "1mb"));
        using var caller = (isCaller ? node : _site.Node).Connect(Patience);
        for (var i = 0; !caller.Text("RAFT", "MIRROR", "LIST").Contains("maxmemory", StringComparison.Ordinal); i++)
        {
            Assert.True(i < 1000, caller.Text("RAFT", "MIRROR", "LIST"));
            Assert.Equal("+OK", client.Text("SET", $"ns:{i}", new string('x', 100_000)));
        }

        Assert.NotEqual("[]", full.Text("KEYS", "ns:*"));
        _ = client.Text("PDEL", "ns:*");
        Assert.True(SpinWait.SpinUntil(() => full.Text("KEYS", "ns:*") == "[]", Patience), caller.Text("RAFT", "MIRROR", "LIST"));
    }

    private static void SendWithoutEnd(TcpListener listener)
    {
        using var socket = listener.AcceptSocket();
        _ = socket.Receive(new byte[1000]);
        _ = socket.Send("HTTP/1.1 200 OK\r\n\r\n"u8);
        var piece = new byte[1 << 16];
        try
        {
            while (true)
            {
                _ = socket.Send(piece);
            }
        }
        catch (SocketException)
        {
            // The node has heard enough.
        }
    }

    private static NodeProcess Start(string data) => NodeProcess.Start(data, "--http", "127.0.0.1:0");

    /// <summary>One of the two calls the other one. Its address is another one after each start.</summary>
    private void Share(NodeProcess node, bool isCaller)
    {
        var (caller, address) = isCaller ? (node, _site.Address) : (_site.Node, HttpNode.AddressOf(node));
        using var client = caller.Connect(Patience);
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://{address}", "ns:", "BOTH"));
    }

    private static void Write(NodeProcess node, string name, string value)
    {
        using var client = node.Connect(Patience);
        for (var i = 0; i < Keys; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"ns:{name}{i}", value));
        }
    }

    private void WaitUntilEqual(NodeProcess node, string name, string value)
    {
        using var here = _site.Node.Connect(Patience);
        using var there = node.Connect(Patience);
        RespArgument[] question = ["MGET", .. Enumerable.Range(0, Keys).Select(i => (RespArgument)$"ns:{name}{i}")];
        var expected = $"[{string.Join(", ", Enumerable.Repeat($"\"{value}\"", Keys))}]";
        Assert.True(
            SpinWait.SpinUntil(() => here.Text(question) == expected && there.Text(question) == expected, Patience),
            $"{name}: {here.Text(question)}\n{there.Text(question)}\n{here.Text("RAFT", "MIRROR", "LIST")}\n{there.Text("RAFT", "MIRROR", "LIST")}");
    }

    private static void Copy(string source, string target)
    {
        _ = Directory.CreateDirectory(target);
        foreach (var directory in Directory.EnumerateDirectories(source, "*", SearchOption.AllDirectories))
        {
            _ = Directory.CreateDirectory(Path.Combine(target, Path.GetRelativePath(source, directory)));
        }

        foreach (var file in Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, Path.Combine(target, Path.GetRelativePath(source, file)));
        }
    }
}
