using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Keys expire by the clock of the log, and clients cannot tell: nobody writes, and they are gone in time.</summary>
[Collection<Timing>]
public sealed class ExpiryTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    [Fact]
    public void KeyIsGoneInTimeThoughNobodyWrites()
    {
        using var client = fixture.ConnectEmptied();
        var clock = Stopwatch.StartNew();
        Assert.Equal("+OK", client.Text("SET", "k", "v", "PX", "300"));
        var acknowledged = clock.Elapsed;
        var gone = TimeSpan.Zero;
        while (gone == TimeSpan.Zero)
        {
            var asked = clock.Elapsed - acknowledged;
            gone = client.Text("GET", "k") == "nil" ? clock.Elapsed : TimeSpan.Zero;
            Assert.True(gone != TimeSpan.Zero || asked.TotalMilliseconds < 400, $"the key is there after {asked.TotalMilliseconds} ms");
        }

        Assert.True(gone.TotalMilliseconds >= 299, $"the key was gone after {gone.TotalMilliseconds} ms");
        Assert.Equal(":-2", client.Text("TTL", "k"));
        Assert.Equal(":0", client.Text("DBSIZE"));
    }

    /// <summary>Commands that walk over keys agree with those that name one.</summary>
    [Theory]
    [InlineData("KEYS", "*")]
    [InlineData("KEYS", "k*")]
    [InlineData("SCAN", "0")]
    [InlineData("RANDOMKEY")]
    public void NoWalkFindsAKeyThatHasExpired(params string[] words)
    {
        using var client = fixture.ConnectEmptied();
        var walk = Array.ConvertAll(words, static word => (RespArgument)word);
        var still = client.Text(walk);
        for (var round = 0; round < 5; round++)
        {
            Assert.Equal("+OK", client.Text("SET", "k", "v", "PX", "30"));
            Thread.Sleep(40);
            Assert.Equal(still, client.Text(walk));
        }
    }

    /// <summary>Long answers are made elsewhere, and must know the time there too.</summary>
    [Fact]
    public void LongValueIsGoneInTimeThoughNobodyWrites()
    {
        using var client = fixture.ConnectEmptied();
        Assert.Equal("+OK", client.Text("SET", "k", new string('v', 2_000_000), "PX", "300"));
        var clock = Stopwatch.StartNew();
        TimeSpan asked;
        do
        {
            asked = clock.Elapsed;
            Assert.True(asked.TotalMilliseconds < 400, $"the key is there after {asked.TotalMilliseconds} ms");
        }
        while (client.Text("GET", "k") != "nil");
    }

    [Fact]
    public void TimeThatIsLeftGoesDownThoughNobodyWrites()
    {
        using var client = fixture.ConnectEmptied();
        _ = client.Call("SET", "k", "v", "PX", "60000");
        var first = client.Call("PTTL", "k").Integer;
        Thread.Sleep(50);
        var second = client.Call("PTTL", "k").Integer;
        Assert.InRange(first, 1, 60_000);
        Assert.InRange(second, 1, first - 40);
    }

    /// <summary>DBSIZE and KEYS take the state's clock as it is; it moves by itself.</summary>
    [Fact]
    public void ExpiredKeysAreNoLongerCountedThoughNobodyAsksForThem()
    {
        using var client = fixture.ConnectEmptied();
        _ = client.Call("SET", "a", "v", "PX", "50");
        _ = client.Call("SET", "b", "v", "PX", "1200");
        _ = client.Call("SET", "c", "v");
        Assert.True(SpinWait.SpinUntil(() => client.Text("DBSIZE") == ":1", TimeSpan.FromSeconds(60)));
        Assert.Equal("[\"c\"]", client.Text("KEYS", "*"));
    }

    [Fact]
    public void MomentOfExpirySurvivesARestart()
    {
        using var directory = new TempDirectory("expiry");
        var node = NodeProcess.Start(directory.Sub("data"));
        using (var client = node.Connect())
        {
            _ = client.Call("SET", "short", "v", "PX", "500");
            _ = client.Call("HSET", "long", "f", "v");
            _ = client.Call("PEXPIREAT", "long", "33177117420123");
        }

        node.Kill9();
        node.Dispose();
        Thread.Sleep(500);
        using var again = NodeProcess.Start(directory.Sub("data"));
        using var reader = again.Connect();
        Assert.Equal("nil", reader.Text("GET", "short"));
        Assert.Equal(":33177117420123", reader.Text("PEXPIRETIME", "long"));
    }
}
