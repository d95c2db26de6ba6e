namespace KvNode.Conformance.Http;

public sealed class SearchMetricsTests
{
    [Fact]
    public void AMetricNamesADocumentThatIsTooLargeUntilItIsMended()
    {
        const string Sample = "\nkvnode_search_last_failure{";
        using var node = new HttpNode();
        using var client = node.Node.Connect(TimeSpan.FromSeconds(60));
        using var http = node.Connect();
        Assert.Equal("+OK", client.Text("FT.CREATE", "i", "SCHEMA", "t", "TEXT"));

        _ = client.Text("HSET", "doc:fits", "t", new string('a', (4 << 20) - 100));
        Assert.DoesNotContain(Sample, http.Get("/metrics").Body, StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("HSET", "doc:large", "t", new string('a', (4 << 20) + 1)));
        Assert.Contains($"{Sample}index=\"i\",key=\"doc:large\"}} 1\n", http.Get("/metrics").Body, StringComparison.Ordinal);

        _ = client.Text("HSET", "doc:large", "t", "short");
        Assert.DoesNotContain(Sample, http.Get("/metrics").Body, StringComparison.Ordinal);
    }
}
