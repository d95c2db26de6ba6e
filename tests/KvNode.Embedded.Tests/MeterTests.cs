using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using KvNode.Testing;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class MeterTests : IDisposable
{
    private readonly Nodes _nodes = new();

    public void Dispose() => _nodes.Dispose();

    [Fact]
    public async Task TheMeterHasEachSampleOfTheRouteButThoseOfTheProcess()
    {
        var port = Ports.Free();
        var node = await StartWithHttpAsync(port);
        Assert.Equal("OK", Ask(node, "FT.CREATE", "a\"b\\", "SCHEMA", "name", "TEXT"));
        Assert.Equal("1", Ask(node, "INCR", "n"));

        var served = Scrape(port).Where(static line => line[0] != '#').Select(static line => line[..line.LastIndexOf(' ')]).ToList();
        var observed = Collect(node).Keys;
        Assert.Contains("kvnode_search_documents{index=\"a\\\"b\\\\\"}", observed);
        Assert.Empty(observed.Except(served));
        Assert.Equal(["process_resident_memory_bytes", "kvnode_memory_anonymous_bytes", "kvnode_memory_heap_bytes", "process_cpu_seconds_total"], served.Except(observed));
    }

    [Fact]
    public async Task EachNodeHasItsOwnValuesUntilItStops()
    {
        const string Calls = "kvnode_command_duration_seconds_count{command=\"incr\"}";
        var a = await _nodes.StartAsync("a");
        var b = await _nodes.StartAsync("b");
        _ = (Ask(a, "INCR", "x"), Ask(b, "INCR", "x"), Ask(b, "INCR", "y"));
        Assert.Equal((1, typeof(ObservableGauge<double>)), Collect(a)["kvnode_keys{db=\"0\"}"]);
        Assert.Equal((2, typeof(ObservableCounter<double>)), Collect(b)[Calls]);

        _ = Ask(b, "INCR", "z");
        Assert.Equal(3, Collect(b)[Calls].Value);
        await a.DisposeAsync();
        Assert.Empty(Collect(a));
        Assert.Equal(3, Collect(b)["kvnode_keys{db=\"0\"}"].Value);
    }

    [Fact]
    public async Task TheNodesWebServerIsNotInTheMetersOfTheHost()
    {
        var published = new ConcurrentQueue<string>();
        using var listener = new MeterListener { InstrumentPublished = (instrument, _) => published.Enqueue(instrument.Meter.Name) };
        listener.Start();
        var port = Ports.Free();
        _ = await StartWithHttpAsync(port);
        Assert.Contains("kvnode_ready 1", Scrape(port));
        Assert.Contains("KvNode", published);
        Assert.DoesNotContain(published, static name => name.StartsWith("Microsoft.AspNetCore"));
    }

    [Fact]
    public async Task TheNodesRequestsToS3AreNotInTheMetersOfTheHost()
    {
        var measured = new ConcurrentQueue<string>();
        using var listener = new MeterListener { InstrumentPublished = static (instrument, listener) => listener.EnableMeasurementEvents(instrument) };
        listener.SetMeasurementEventCallback<double>((instrument, _, _, _) => measured.Enqueue(instrument.Name));
        listener.Start();
        using var s3 = new S3Mock();
        var before = s3.Environment().Keys.ToDictionary(static name => name, Environment.GetEnvironmentVariable);
        try
        {
            s3.Environment().ToList().ForEach(static variable => Environment.SetEnvironmentVariable(variable.Key, variable.Value));
            await using var node = await KvNodeServer.StartTemporaryAsync(static options => options.Flags["backup-to"] = S3Mock.Location);
            Assert.Equal("1", Ask(node, "INCR", "n"));
            Until(() => !s3.Objects.IsEmpty, "an upload");
        }
        finally
        {
            before.ToList().ForEach(static variable => Environment.SetEnvironmentVariable(variable.Key, variable.Value));
        }

        Assert.DoesNotContain("http.client.request.duration", measured);
    }

    private static string[] Scrape(int port)
    {
        using var client = new RespClient(port, Patience);
        client.SendRaw("GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n"u8);
        client.Flush();
        return System.Text.Encoding.UTF8.GetString(client.ReadToEnd()).Split("\r\n\r\n")[1].Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <returns>The samples of one node, by their names and labels as <c>/metrics</c> writes them.</returns>
    private static Dictionary<string, (double Value, Type Kind)> Collect(KvNodeServer node)
    {
        var samples = new Dictionary<string, (double, Type)>(StringComparer.Ordinal);
        using var listener = new MeterListener();
        listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Meter.Name == "KvNode")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((instrument, value, tags, _) =>
        {
            if (tags is [.. var labels, { Key: "node_address", Value: string address }] && address == $"{node.EndPoint}")
            {
                var text = string.Join(',', labels.ToArray().Select(static label => $"{label.Key}=\"{$"{label.Value}".Replace("\\", "\\\\").Replace("\"", "\\\"")}\""));
                samples.Add(text.Length == 0 ? instrument.Name : $"{instrument.Name}{{{text}}}", (value, instrument.GetType()));
            }
        });
        listener.Start();
        listener.RecordObservableInstruments();
        return samples;
    }

    private Task<KvNodeServer> StartWithHttpAsync(int port)
    {
        var options = _nodes.Options();
        options.Flags["http"] = $"127.0.0.1:{port}";
        return _nodes.StartAsync(options);
    }
}
