using System.Globalization;
using System.Net.Sockets;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>A node that closes a client first answers each command that it has run.</summary>
public sealed class ClosingTests
{
    private const int Rounds = 3;

    private static readonly HttpClient Http = new();

    [Theory]
    [InlineData(false, "CLIENT KILL USER app", ":1")]
    [InlineData(true, "CLIENT KILL USER app", ":1")]
    [InlineData(false, "ACL DELUSER app", ":1")]
    [InlineData(true, "ACL DELUSER app", ":1")]
    [InlineData(true, "ACL SETUSER app resetchannels", "+OK")]
    public void AClientThatIsClosedHasTheReplyToEachExecutedWrite(bool isAtFront, string command, string reply)
    {
        using var shards = new ShardSet(isAtFront ? 3 : 1);
        var admin = isAtFront ? shards.Front() : shards.Data(0);
        for (var round = 0; round < Rounds; round++)
        {
            admin.Expect("ACL SETUSER app on >secret ~* &* +@all; SET a 0; SET c 0", "+OK +OK +OK");
            var client = isAtFront ? shards.Front(protocol: 3) : shards.Connect(shards.Nodes[0].Port, protocol: 3);
            client.Until("AUTH app secret; EXISTS a", "+OK :1");
            _ = client.Ask("SUBSCRIBE news");
            var answered = CountUntilClosed(client, admin, () => admin.Expect(command, reply));
            Assert.Equal(answered, Sum(admin));
        }
    }

    [Theory]
    [InlineData("PSUBSCRIBE __keyevent@0__:expired")]
    [InlineData("CLIENT TRACKING ON BCAST PREFIX other:")]
    public void AListenerAtAllShardsHasTheReplyToEachExecutedWriteWhenAShardComesOrGoes(string listen)
    {
        using var shards = new ShardSet(3);
        using var directory = new TempDirectory("closing");
        using var fourth = NodeProcess.Start(directory.Sub("data"), "--cluster-mode");
        var admin = shards.Front();
        string[] add = ["add", AddressOf(shards.Nodes[0]), AddressOf(fourth), "--no-rebalance", "--accept", "meet"];
        foreach (var change in (string[][])[add, ["drain", AddressOf(fourth)]])
        {
            admin.Expect("SET a 0; SET c 0", "+OK +OK");
            var client = shards.Front(protocol: 3);
            _ = client.Ask(listen);
            var answered = CountUntilClosed(client, admin, () => Reshard(change));
            Assert.Equal(answered, Sum(admin));
        }
    }

    /// <summary>Such a library sends a whole pipeline again if one reply is missing. Each command of this one needs another run.</summary>
    [Fact]
    public void APipelineThatHasBegunIsFinishedWhenThePortCloses()
    {
        using var shards = new ShardSet(3, static _ => ["--leader-wait", "60000"]);
        _ = Reshard("drain", AddressOf(shards.Nodes[1]), "--keep");
        var (client, data) = (shards.Front(), shards.Data(1));
        client.Expect("SET a 0; SET b 0", "+OK +OK");
        client.SendRaw("INCR a\r\n*2\r\n$4\r\nINCR"u8);
        client.Flush();
        client.ExpectNext(":1");
        data.Expect("CLUSTER LEAVING 600 CLOSE", ":1");
        client.SendRaw("\r\n$1\r\nb\r\nINCR a\r\n"u8);
        client.Flush();
        Assert.Equal(":1\r\n:2\r\n", Encoding.ASCII.GetString(client.ReadToEnd()));
        Assert.False(Accepts(shards.FrontPort(1)));
        data.Expect("CLUSTER LEAVING 0", ":0");
        RedisServers.Until(() => Accepts(shards.FrontPort(1)));
    }

    [Fact]
    public void ANodeOfARemovedShardClosesItsBalancerPortUntilItIsAddedAgain()
    {
        int[] http = [Ports.Free(), Ports.Free(), Ports.Free()];
        using var shards = new ShardSet(3, shard => ["--http", $"127.0.0.1:{http[shard]}"]);
        var (admin, data, leaving) = (shards.Front(0), shards.Data(1), AddressOf(shards.Nodes[1]));
        admin.Expect("SET a 0; SET c 0", "+OK +OK");
        data.ExpectMatch("CLUSTER LEAVING 60; CLUSTER LEAVING x", "^-ERR only a shard without slots .* -ERR the seconds");
        _ = Reshard("drain", leaving, "--keep");
        Assert.Equal("ok", Readiness(http[1]));

        // The notice changes only the health check.
        var (busy, mute, subscriber, worker) = (shards.Front(), shards.Front(), shards.Front(), shards.Front());
        data.Expect("CLUSTER LEAVING 600", ":1");
        Assert.Contains("about to be removed", Readiness(http[1]), StringComparison.Ordinal);
        _ = subscriber.Ask("SUBSCRIBE news");
        _ = worker.Post("BLPOP jobs{a} 0");
        shards.Data(2).UntilCount("blocked_clients", 1);

        var id = data.Call("CLUSTER", "MYID").Text;
        var answered = CountUntilClosed(busy, admin, () => shards.Data(0).Until($"CLUSTER FORGET {id}", "+OK"));
        Assert.Equal(answered, Sum(admin));
        Assert.False(Accepts(shards.FrontPort(1)));
        Assert.All([mute, subscriber, worker], static client => Assert.Empty(client.ReadToEnd()));
        Assert.Contains("its shard was removed", Readiness(http[1]), StringComparison.Ordinal);
        Assert.StartsWith("Nothing to do", Reshard("drain", leaving), StringComparison.Ordinal);

        _ = Reshard("add", AddressOf(shards.Nodes[0]), leaving, "--no-rebalance", "--accept", "meet");
        RedisServers.Until(() => Accepts(shards.FrontPort(1)));
        Assert.Equal(answered, Sum(shards.Front()));
        Assert.Equal("ok", Readiness(http[1]));
    }

    /// <summary>The chart starts its pods so. Helm waits for their readiness before it runs a hook that could send CLUSTER MEET.</summary>
    [Fact]
    public void ARemovedShardThatStartsWithRejoinMeetsTheOthersAgain()
    {
        using var directory = new TempDirectory("rejoin");
        using var first = NodeProcess.Start(directory.Sub("first"), "--cluster-mode");
        using var admin = first.Connect();
        var port = Ports.Free();
        var options = new NodeOptions
        {
            DataDirectory = directory.Sub("second"),
            Arguments = ["--meet", $"{AddressOf(first)},127.0.0.1:{port}", "--join", $"127.0.0.1:{port}", "--rejoin"],
        };
        for (var start = 0; start < 2; start++)
        {
            using var second = NodeProcess.Spawn(options, port);
            second.WaitUntilReady(RedisServers.Patience);
            admin.UntilMatch("INFO shards", "shards:2");
            Assert.Contains("Done: one cluster", Reshard("drain", AddressOf(second)), StringComparison.Ordinal);
            Assert.Equal(0, second.Terminate());
            Assert.DoesNotContain("shards:2", admin.Ask("INFO shards"), StringComparison.Ordinal);
        }
    }

    /// <summary>Keeps sending increments of two keys, as an application with one shared connection does, until the node closes.</summary>
    /// <returns>The number of increments that have their reply. None may have an error, except for the lack of rights.</returns>
    private static long CountUntilClosed(RespClient client, RespClient admin, Action meanwhile)
    {
        var commands = Encoding.ASCII.GetBytes("INCR a\r\nINCR c\r\n");
        using var inFlight = new SemaphoreSlim(64);
        var hasEnded = false;
        var sending = Task.Factory.StartNew(Send, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var reading = Task.Factory.StartNew(Read, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        RedisServers.Until(() => admin.Ask("GET c") != "'0'");
        meanwhile();
        Assert.True(Task.WaitAll([sending, reading], RedisServers.Patience));
        return reading.Result;

        // A reset makes the send or the read throw.
        void Send()
        {
            for (inFlight.Wait(); !Volatile.Read(ref hasEnded); inFlight.Wait())
            {
                _ = client.Socket.Send(commands);
            }
        }

        long Read()
        {
            using var lines = new StreamReader(new NetworkStream(client.Socket));
            var (replies, answered) = (0L, 0L);
            try
            {
                while (lines.ReadLine() is { } line)
                {
                    Assert.True(line[0] == ':' || line.StartsWith("-NOPERM", StringComparison.Ordinal), line);
                    answered += line[0] == ':' ? 1 : 0;
                    if (++replies % 2 == 0)
                    {
                        _ = inFlight.Release();
                    }
                }
            }
            finally
            {
                Volatile.Write(ref hasEnded, true);
                _ = inFlight.Release();
            }

            return answered;
        }
    }

    private static long Sum(RespClient client) =>
        long.Parse(client.Call("GET", "a").Text, CultureInfo.InvariantCulture) + long.Parse(client.Call("GET", "c").Text, CultureInfo.InvariantCulture);

    private static string AddressOf(NodeProcess node) => $"127.0.0.1:{node.Port}";

    private static string Reshard(params string[] arguments) => Tool.RunOk(Repository.NodeBinary, ["shards", .. arguments]).Text;

    private static string Readiness(int port)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://127.0.0.1:{port}/readyz");
        using var response = Http.Send(request);
        using var body = new StreamReader(response.Content.ReadAsStream());
        var text = body.ReadToEnd().TrimEnd();
        Assert.Equal(text == "ok", response.IsSuccessStatusCode);
        return text;
    }

    private static bool Accepts(int port)
    {
        try
        {
            new RespClient(port).Dispose();
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused)
        {
            return false;
        }
    }
}
