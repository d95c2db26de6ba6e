using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>The reply to a write may be the only copy of what it has removed. Its client gets it whatever its length, or nothing is written.</summary>
public sealed class LongWriteReplyTests
{
    private const int ItemBytes = 1000;

    // Their reply is half as long again as the output buffer.
    private const int Items = 3000;

    private static readonly string[] SmallBuffer = ["--max-value", "1mb", "--client-output-buffer", "2mb"];
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    [Fact]
    public void ASmallNodeAnswersATransactionOfMoreThanAQuarterOfItsMemory()
    {
        const int Many = 75_000;
        using var directory = new TempDirectory("reply");
        using var node = NodeProcess.Start(directory.Sub("data"), "--memory", "256mb");
        using var client = node.Connect(Patience);
        Fill(client, "RPUSH q {item}", Many);
        var replies = Execute(client, "LRANGE q 0 -1", "DEL q");
        AssertItems(replies[0], Many);
        Assert.Equal((1, ":0"), (replies[1].Integer, client.Text("EXISTS", "q")));
        Assert.True(SpinWait.SpinUntil(() => !HasReplyFile(node), Patience));
        Assert.Empty(Directory.GetFiles(directory.Sub("data"), "*.tmp"));
    }

    [Fact]
    public void EachKindOfWriteGetsItsReplyAtAFollowerAndAllMembersAgree()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = SmallBuffer }.WithElectionTimeout(ClusterOptions.LongElectionMs));
        using var client = Connect(cluster.SomeFollower(cluster.WaitForLeader()), Patience);
        Assert.Equal("+OK", client.Text("XGROUP", "CREATE", "x", "g", 0, "MKSTREAM"));
        foreach (var (fill, take) in ((string?, string)[])
            [
                ("RPUSH q {item}", $"LPOP q {Items}"), ("SADD s {item}", $"SPOP s {Items}"), ("ZADD z 1 {item}", $"ZPOPMIN z {Items}"),
                ("XADD x * f {item}", "XREADGROUP GROUP g c STREAMS x >"), (null, $"XAUTOCLAIM x g d 0 0 COUNT {Items}"),
                ("RPUSH q {item}", $"EVAL return(redis.call('LPOP',KEYS[1],{Items})) 1 q"),
                ("ZADD z 1 {item}", "MULTI|ZRANGEBYSCORE z -inf +inf|DEL z|EXEC"), ("SADD s {item}", "MULTI|SUNION s none|DEL s|EXEC"),
                ("HSET h {item} 1", "MULTI|HGETALL h|DEL h|EXEC"),
            ])
        {
            Fill(client, fill, fill is null ? 0 : Items);

            // The reply to a later command must not pass the file.
            var lines = take.Split('|');
            Array.ForEach([.. lines, "PING"], line => client.Send(Words(line)));
            client.Flush();
            AssertItems(Array.ConvertAll(lines, _ => client.Read())[^1], Items);
            Assert.Equal("+PONG", client.Read().ToString());
        }

        Fill(client, "APPEND text {item}", Items);
        Assert.Equal(string.Concat(Enumerable.Range(0, Items).Select(Item)), client.Call("GETDEL", "text").Text);
        Assert.Equal(":1", client.Text("DBSIZE"));
        cluster.RequireEqualStates();
    }

    [Fact]
    public void ATransactionThatIsUndoneTakesItsReplyBackOutOfTheFile()
    {
        using var directory = new TempDirectory("reply");
        using var node = NodeProcess.Start(directory.Sub("data"), SmallBuffer);
        using var client = node.Connect(Patience);
        Fill(client, "RPUSH q {item}", Items);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "work-budget", 100));
        var reply = Execute(client, "LRANGE q 0 -1", "DEL q", "SETRANGE long 400000000 x", "GETDEL long");
        Assert.StartsWith("-EXECABORT ", reply.ToString(), StringComparison.Ordinal);
        Assert.Equal(Items, client.Call("LLEN", "q").Integer);
    }

    [Fact]
    public async Task AReplyThatMustStayInMemoryIsRefusedBeforeItsWrite()
    {
        using var directory = new TempDirectory("reply");
        var port = Ports.Free();
        using var node = NodeProcess.Start(directory.Sub("data"), [.. SmallBuffer, "--http", $"127.0.0.1:{port}"]);
        using var client = node.Connect(Patience);
        Fill(client, "RPUSH q {item}", Items);
        AssertRefused(Execute(client, "LRANGE q 0 -1", "DEL q", "CLIENT ID").ToString());
        AssertRefused(client.Call(Words($"BLMPOP 0 1 q LEFT COUNT {Items}")).ToString());

        _ = node.LogWith("Listening for HTTP");
        using var http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{port}"), Timeout = Patience };
        AssertRefused(await PostAsync("/multi-exec", """[["LRANGE","q",0,-1],["DEL","q"]]"""));
        AssertRefused(await PostAsync("/pipeline", $"""[["LPOP","q",{Items}]]"""));
        Assert.Equal(Items, client.Call("LLEN", "q").Integer);

        // The remedy: smaller steps.
        Assert.Contains(Item((Items / 2) - 1), await PostAsync("/pipeline", $"""[["LPOP","q",{Items / 2}]]"""), StringComparison.Ordinal);
        Assert.Contains(Item(Items - 1), await PostAsync("/multi-exec", """[["LRANGE","q",0,-1],["DEL","q"]]"""), StringComparison.Ordinal);
        Assert.Equal(":0", client.Text("EXISTS", "q"));

        async Task<string> PostAsync(string path, string json)
        {
            using var body = new StringContent(json, Encoding.UTF8, "application/json");
            using var answer = await http.PostAsync(new Uri(path, UriKind.Relative), body, TestContext.Current.CancellationToken);
            return await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public void WithoutRoomBesideTheReserveNothingIsWritten()
    {
        using var cluster = Start(1, new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. SmallBuffer], DiskSize = "200m" });
        var node = cluster.WaitForLeader();
        using var client = Connect(node, Patience);
        Fill(client, "RPUSH q {item}", Items);
        string[] commands = [.. Enumerable.Repeat("LRANGE q 0 -1", 35), "DEL q"];
        Assert.Contains("the disk has no room for it, so nothing was changed", Execute(client, commands).ToString(), StringComparison.Ordinal);
        Assert.Equal(Items, client.Call("LLEN", "q").Integer);

        node.ResizeDisk("400m");
        var replies = Execute(client, commands);
        AssertItems(replies[commands.Length - 2], Items);
        Assert.Equal(1, replies[commands.Length - 1].Integer);
    }

    [Fact]
    public void ABalancerPortPassesTheReplyOfAnotherShardOn()
    {
        var options = ShardedCluster.Options with { Arguments = [.. ShardedCluster.Options.Arguments, .. SmallBuffer, "--balancer-addr", "127.0.0.1:0"] };
        using var sharded = ShardedCluster.Start([1, 1], options);
        using var client = FrontLoad.Connect(sharded[1].Nodes[0]);
        client.Timeout = Patience;
        sharded.WaitUntil(() => !client.Call("DEL", "q").IsError, "the front does not reach the shard");
        Fill(client, "RPUSH q {item}", Items);
        AssertRefused(Execute(client, "SELECT 0", "LRANGE q 0 -1", "DEL q").ToString());
        var replies = Execute(client, "LRANGE q 0 -1", "DEL q");
        AssertItems(replies[0], Items);
        Assert.Equal(1, replies[1].Integer);
    }

    private static string Item(int number) => $"item {number:d8} ".PadRight(ItemBytes, (char)('a' + (number % 26)));

    private static RespArgument[] Words(string line) => [.. line.Split(' ').Select(static word => (RespArgument)word)];

    /// <summary>Runs a command for each item.</summary>
    private static void Fill(RespClient client, string? line, int items)
    {
        foreach (var numbers in Enumerable.Range(0, items).Chunk(1000))
        {
            Array.ForEach(numbers, number => client.Send([.. line!.Split(' ').Select(word => (RespArgument)(word == "{item}" ? Item(number) : word))]));
            client.Flush();
            Array.ForEach(numbers, _ => Assert.False(client.Read().IsError));
        }
    }

    private static RespValue Execute(RespClient client, params string[] lines)
    {
        Assert.Equal("+OK", client.Text("MULTI"));
        Array.ForEach(lines, line => Assert.Equal("+QUEUED", client.Text(Words(line))));
        return client.Call("EXEC");
    }

    private static IEnumerable<string> Texts(RespValue reply) => reply.Items?.SelectMany(Texts) ?? [reply.Text];

    private static void AssertItems(RespValue reply, int items)
    {
        Assert.False(reply.IsError, reply.Text);
        Assert.True(Texts(reply).Where(static text => text.Length == ItemBytes).Order(StringComparer.Ordinal).SequenceEqual(Enumerable.Range(0, items).Select(Item)));
    }

    private static void AssertRefused(string answer) => Assert.Contains("must fit into it, so nothing was changed", answer, StringComparison.Ordinal);

    private static bool HasReplyFile(NodeProcess node) =>
        new DirectoryInfo($"/proc/{node.Process.Pid}/fd").EnumerateFiles().Any(static file => file.LinkTarget?.EndsWith(".tmp (deleted)", StringComparison.Ordinal) == true);
}
