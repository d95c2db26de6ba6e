using System.Globalization;

namespace KvNode.Conformance.Http;

/// <summary>The log and the metrics show that the data nears <c>maxmemory</c>, and that writes are refused.</summary>
public sealed class MaxMemoryMetricsTests
{
    private const int Limit = 1_000_000;

    [Theory]
    [InlineData("noeviction")]
    [InlineData("volatile-lru")]
    public void DataThatCannotBeEvictedIsReportedBeforeAndAtTheLimit(string policy)
    {
        using var http = new HttpNode(settings: null, "--maxmemory", $"{Limit}", "--maxmemory-policy", policy);
        using var client = http.Node.Connect();
        Assert.Equal("+OK", client.Text("SET", "large", new string('x', 950_000)));
        _ = http.Node.LogWith("The data nears maxmemory");
        Assert.InRange(Metric(http, "unevictable_bytes"), 950_000, 951_000);
        Assert.Equal((Limit, 0, 0), (Metric(http, "bytes"), Metric(http, "reached"), Metric(http, "refusals_total")));

        Assert.Equal("+OK", client.Text("SET", "last", new string('x', 100_000)));
        Assert.StartsWith("-OOM", client.Text("SET", "refused", "x"), StringComparison.Ordinal);
        _ = http.Node.LogWith($"Writes get -OOM: the data has reached maxmemory of {Limit} bytes, and the policy {policy} makes no room");
        Assert.Equal((1, 1), (Metric(http, "reached"), Metric(http, "refusals_total")));

        Assert.Equal(":1", client.Text("DEL", "large"));
        _ = http.Node.LogWith("Writes no longer get -OOM");
        Assert.Equal(0, Metric(http, "reached"));
    }

    [Fact]
    public void AFullCacheIsNoNews()
    {
        using var http = new HttpNode(settings: null, "--maxmemory", $"{Limit}", "--maxmemory-policy", "allkeys-lru");
        using var client = http.Node.Connect();
        Assert.All(Enumerable.Range(0, 60), i => Assert.Equal("+OK", client.Text("SET", $"key:{i}", new string('x', 20_000))));
        Assert.True(SpinWait.SpinUntil(() => client.Call("DBSIZE").Integer < 60, TimeSpan.FromSeconds(60)), "no key is evicted");
        Assert.InRange(Metric(http, "unevictable_bytes"), 0, Limit / 10);
        Assert.Equal((0, 0), (Metric(http, "reached"), Metric(http, "refusals_total")));
    }

    private static int Metric(HttpNode http, string name)
    {
        using var wire = http.Connect();
        return int.Parse(wire.Get("/metrics").Body.Split($"\nkvnode_maxmemory_{name} ")[1].Split('\n')[0], CultureInfo.InvariantCulture);
    }
}
