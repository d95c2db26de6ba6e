namespace KvNode.Conformance.Front;

/// <summary>The tools of an on-call, at the ports of shards. The first shard has the key <c>b</c>, and the second <c>a</c>.</summary>
public sealed class FrontUsageTests
{
    [Fact]
    public void ADataPortSaysThatItCoversOneShard()
    {
        using var shards = new ShardSet(2);
        var (front, data) = (shards.Front(0), shards.Data(0));
        front.Until("MGET a b", "[nil, nil]");
        front.Expect("SET b 1", "+OK");
        Assert.All((string[])["LATENCY DOCTOR", "MEMORY HELP", "HOTKEYS HELP", "OBJECT FREQ b"], line =>
        {
            Assert.Contains("balancer port (--balancer-addr)", data.Ask(line), StringComparison.Ordinal);
            Assert.DoesNotContain("--balancer-addr", front.Ask(line), StringComparison.Ordinal);
        });
    }

    [Fact]
    public void AStarEndsAPrefixOnlyIfSomeShardHasSuchKeys()
    {
        using var shards = new ShardSet(2);
        var front = shards.Front(0);
        front.Until("MGET a b", "[nil, nil]");
        front.Expect("SET reports:{a} 1; SET reports:{b} 1", "+OK +OK");
        front.ExpectMatch("MEMORY PREFIXES reports:*", "^-ERR .*leave out the");
        front.Expect("SET reports:*:{a} 1", "+OK");
        front.ExpectMatch("MEMORY PREFIXES reports:*", @"'reports:\*:', 'keys', :1,");
        shards.Data(0).ExpectMatch("MEMORY PREFIXES reports:*", "^-ERR .*leave out the");
    }

    [Fact]
    public void ASlowWriteShowsThatAnotherShardHasForwardedIt()
    {
        const string Loop = "for i = 1, 2e7 do end return 1";
        using var shards = new ShardSet(2);
        var front = shards.Front(0);
        front.Until("MGET a b", "[nil, nil]");
        front.Expect("CLIENT SETNAME job-77", "+OK");
        Assert.Equal(":1", front.Text("EVAL", Loop, "1", "a"));
        Assert.Equal(":1", front.Text("EVAL", Loop, "1", "b"));

        var address = front.Call("CLIENT", "INFO").Text.Split(' ')[1]["addr=".Length..];
        var scripts = front.Call("SLOWLOG", "GET", "-1").Items!
            .Where(static entry => entry[3][0].Text == "EVAL" && !entry.ToString().Contains("(slow commit", StringComparison.Ordinal))
            .ToDictionary(static entry => entry[3][3].Text, StringComparer.Ordinal);
        Assert.EndsWith(", through another shard's balancer port)", scripts["a"][3][4].Text, StringComparison.Ordinal);
        Assert.Equal(address, scripts["a"][4].Text);
        Assert.Equal((4, address, "job-77"), (scripts["b"][3].Count, scripts["b"][4].Text, scripts["b"][5].Text));
    }
}
