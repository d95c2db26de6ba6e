using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>The page at the HTTP port, in a real browser.</summary>
public sealed class PageTests
{
    [Fact]
    public void APersonReadsJsonIndexesAndFeeds() => Visit("page-data.js", "{}");

    [Fact]
    public void APersonIsOfferedOnlyWhatTheirPermissionsAllow() => Visit("page-rights.js", """{"acl": [{"disabled": ["SLOWLOG", "CLIENT"]}]}""");

    [Fact]
    public void APersonFindsKeysByPatternsAndLinksAndDeletesThem() => Visit("page-keys.js", "{}");

    [Fact]
    public void APersonTypesCommandsIntoTheConsole() => Visit("page-console.js", "{}");

    [Fact]
    public void EachQuestionStaysAsItWasAskedAndHasItsOwnAnswer() => Visit("page-questions.js", "{}", $"127.0.0.1:{Ports.Free()}");

    [Fact]
    public void NoWriteRunsTwiceWhenAProxyLosesItsReply()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var (port, otherPort) = (Ports.Free(), Ports.Free());
        using var first = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}");
        using var second = Join(first, directory.Sub("two"), voters: 2, "--http", $"127.0.0.1:{otherPort}");
        Browse(port, "page-repeats.js", $"{port}", $"{otherPort}");
    }

    [Fact]
    public void NoOtherSiteCanSendCommandsOrFrameThePage() => Visit("page-sites.js", "{}", $"{Ports.Free()}");

    [Fact]
    public void APersonDownloadsValuesReadsLargeNumbersAndPagesOnAfterAnError() => Visit("page-paging.js", "{}");

    [Fact]
    public void APersonReadsLargeItemsAtANodeWithLittleMemory()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var node = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}", "--memory", "400mb");
        Browse(port, "page-large.js");
    }

    [Fact]
    public void APersonKeepsTheirSelectionAndIsLedOnWhenThePagesNodeIsRemovedOrDies()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var first = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}");
        using var second = Join(first, directory.Sub("two"), voters: 2, "--http", "127.0.0.1:0");
        using var third = Join(first, directory.Sub("three"), voters: 3, "--http", "127.0.0.1:0");
        using var fourth = Join(first, directory.Sub("four"), voters: 4);
        Array.ForEach([first, second], static node => WaitForInfo(node, "raft", "url=http:", times: 3));
        Browse(port, "page-own-node.js", [.. new[] { first, second, third, fourth }.Select(static node => $"127.0.0.1:{node.Port}"), $"{second.Process.Pid}"]);
    }

    [Fact]
    public void AnOnCallSeesTheUsageOfOneNode()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var node = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}");
        Browse(port, "page-usage.js", "alone", $"{node.Port}");
    }

    [Fact]
    public void AnOnCallSeesTheUsageByAClientOfAnotherMember()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var first = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}");
        using var second = Join(first, directory.Sub("two"), voters: 2, "--http", "127.0.0.1:0");
        using var third = Join(first, directory.Sub("three"), voters: 3);
        Browse(port, "page-usage.js", "members", $"{second.Port}");
    }

    [Fact]
    public void AnOnCallSeesTheUsageOfAllShards()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var (port, balancer) = (Ports.Free(), Ports.Free());
        using var anchor = Nodes.Start(directory.Sub("anchor"), "--cluster-mode", "--spread-keys", "shop:*", "--balancer-addr", $"127.0.0.1:{balancer}");
        using var other = Nodes.Start(directory.Sub("other"), "--cluster-mode", "--http", $"127.0.0.1:{port}");
        _ = Tool.RunOk(Repository.NodeBinary, ["shards", "add", "--accept", "meet", $"127.0.0.1:{anchor.Port}", $"127.0.0.1:{other.Port}"]);
        Browse(port, "page-usage.js", "shards", $"{balancer}");
    }

    [Fact]
    public void APersonAtAFollowerSeesTheBackupAndTheEventsOfTheOthers()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var first = Nodes.Start(directory.Sub("one"));
        using var client = first.Connect();
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
        using var second = Nodes.Start(directory.Sub("two"), "--join", $"127.0.0.1:{first.Port}");
        WaitForInfo(first, "raft", "voter=1", times: 2);
        WaitForInfo(first, "events", "kind=join", times: 1);
        using var third = Nodes.Start(directory.Sub("three"), "--join", $"127.0.0.1:{first.Port}", "--http", $"127.0.0.1:{port}");
        WaitForInfo(first, "raft", "voter=1", times: 3);
        WaitForInfo(first, "events", "kind=join", times: 2);

        // The second member starts again with a store that does not open.
        _ = second.Terminate();
        File.WriteAllBytes(Path.Combine(directory.Sub("two"), "lmdb", "data.mdb"), new byte[8192]);
        using var repaired = NodeProcess.Spawn(second.Options, second.Port);
        Assert.Equal("+OK", client.Text("SAVE"));
        Assert.False(client.Call("RAFT", "COMPACT").IsError);

        Browse(port, "page-events.js", $"127.0.0.1:{first.Port}", $"127.0.0.1:{second.Port}", $"127.0.0.1:{third.Port}", $"{repaired.Process.Pid}");
    }

    [Fact]
    public void APersonPagesThroughTheKeysOfThreeShardsAndSeesTheirMoves()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        string[][] flags = [["--slot-move-rate", "5000"], ["--http", $"127.0.0.1:{port}", "--balancer-addr", "127.0.0.1:0"], []];
        NodeProcess[] nodes = [.. flags.AsParallel().AsOrdered().Select((own, i) => Nodes.Start(directory.Sub($"{i}"), ["--cluster-mode", .. own]))];
        using NodeProcess source = nodes[0], target = nodes[1], third = nodes[2];
        using RespClient from = source.Connect(), to = target.Connect(), other = third.Connect();
        RespClient[] shards = [from, to, other];
        foreach (var (i, shard) in shards.Index())
        {
            ClusterOfThree.Until(() => !shard.Call("CLUSTER", "ADDSLOTSRANGE", i * 16384 / 3, ((i + 1) * 16384 / 3) - 1).IsError, "a shard takes no slots");
        }

        Assert.All(shards[1..], shard => Assert.Equal("+OK", shard.Text("CLUSTER", "MEET", "127.0.0.1", $"{source.Port}")));
        Array.ForEach(shards, static shard => ClusterOfThree.Until(() => shard.Call("CLUSTER", "SLOTS").Count == 3, "a shard does not know the others"));

        // Only the owner takes a key. The values keep the move from ending.
        Assert.All(Enumerable.Range(10, 50), i => Assert.Single(shards, shard => !shard.Call("SET", $"key:{i}", new string('x', 200_000)).IsError));
        Assert.Equal("+OK", from.Text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "4999", "NODE", to.Call("CLUSTER", "MYID").Text));
        Browse(port, "page-shards.js", $"{source.Process.Pid}");
    }

    [Fact]
    public void APersonAtAnotherShardSeesTheIndexesAndDatabasesOfTheAnchorShard()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var anchor = Nodes.Start(directory.Sub("anchor"), "--cluster-mode", "--spread-keys", "session:*");
        using var other = Nodes.Start(directory.Sub("other"), "--cluster-mode", "--http", $"127.0.0.1:{port}");
        var growth = Tool.Run(Repository.NodeBinary, ["shards", "add", "--accept", "meet", $"127.0.0.1:{anchor.Port}", $"127.0.0.1:{other.Port}"]);
        Assert.True(growth.ExitCode == 0, growth.Errors);
        Browse(port, "page-anchor.js");
    }

    [Fact]
    public void APersonFindsKeysAndChangesTheMembers()
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        using var node = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}", "--availability-zone", "east");
        using var joining = Nodes.Start(directory.Sub("two"), "--join", "wait", "--availability-zone", "<b>west</b>");
        using (var client = node.Connect())
        {
            string[][] commands =
            [
                .. Enumerable.Range(0, 30).Select(static i => (string[])["SET", $"user:{i}", "x"]),
                ["SET", "a string", "<img src=x onerror=document.title=1>"], ["HSET", "a hash", "colour", "yellow"],
                ["RPUSH", "a list", "first", "last"], ["SADD", "a set", "member"], ["ZADD", "a zset", "2.5", "m"],
                ["XADD", "a stream", "*", "field", "value"], ["SET", "a[b]*", "x", "EX", "1000"],
                ["SET", "\ufeffmarked", "behind a mark"], ["SET", "long", "x" + new string('\u00e9', 10_000)],
            ];
            Assert.All(commands, command => Assert.False(client.Call([.. command.Select(static word => (RespArgument)word)]).IsError));
            for (var i = 0; i < 25; i++)
            {
                Assert.Equal("+OK", client.Text("SET", (byte[])[.. "raw:"u8, (byte)(0x80 + i)], $"number {i}"));
            }

            Assert.Equal("+OK", client.Text("SAVE"));
        }

        Browse(port, "page.js", $"127.0.0.1:{joining.Port}", $"{joining.Process.Pid}");
    }

    private static NodeProcess Join(NodeProcess leader, string data, int voters, params string[] flags)
    {
        var node = Nodes.Start(data, ["--join", $"127.0.0.1:{leader.Port}", .. flags]);
        WaitForInfo(leader, "raft", "voter=1", times: voters);
        return node;
    }

    private static void Browse(int httpPort, string script, params string[] arguments)
    {
        using var person = Libraries.Run(httpPort, "node", script, arguments);
        Assert.True(person.WaitForExit(Nodes.Patience) == 0, person.ErrorText + person.OutputText);
    }

    private static void WaitForInfo(NodeProcess node, string section, string text, int times)
    {
        using var client = node.Connect();
        ClusterOfThree.Until(() => client.Call("INFO", section).Text.Split(text).Length > times, $"INFO {section} does not have '{text}' {times} times");
    }

    private static void Visit(string script, string httpSettings, params string[] arguments)
    {
        Libraries.RequireInstalled();
        using var directory = new TempDirectory("page");
        var port = Ports.Free();
        var settings = Path.Combine(directory.Path, "webdis.json");
        File.WriteAllText(settings, httpSettings);
        using var node = Nodes.Start(directory.Sub("one"), "--http", $"127.0.0.1:{port}", "--http-config", settings);
        Browse(port, script, arguments);
    }
}
