using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace KvNode.Embedded;

/// <summary>Publishes the text of <c>/metrics</c> as observable instruments. A node does no work for them until a listener collects.</summary>
/// <remarks>All nodes of the process share one meter, and a tag tells them apart. OpenTelemetry merges the equal instruments of several meters,
/// and would end them all when the first node stops. Any thread.</remarks>
internal static class NodeMeter
{
    private const string NodeTag = "node_address";

    // A collection asks the instruments one after another, and they share one reading of at most this age.
    private const int ReadingMillisecondsMax = 1000;

    private static readonly Meter Meter = new(KvNodeServer.MeterName, typeof(NodeMeter).Assembly.GetName().Version?.ToString(3));
    private static readonly ConcurrentDictionary<Func<string>, string> Nodes = new();
    private static readonly ConcurrentDictionary<string, bool> Published = new(StringComparer.Ordinal);
    private static volatile Reading? s_reading;

    /// <param name="readMetrics">Gives the node's text, and stands for the node in <see cref="Remove"/>.</param>
    public static void Add(Func<string> readMetrics, string address)
    {
        Nodes[readMetrics] = address;
        s_reading = null;

        // A listener can only choose among instruments that exist.
        _ = Read([new(readMetrics, address)]);
    }

    public static void Remove(Func<string> readMetrics)
    {
        _ = Nodes.TryRemove(readMetrics, out _);
        s_reading = null;
    }

    /// <summary>An instrument that is asked a second time belongs to the next collection, which gets a new reading.</summary>
    private static List<Measurement<double>> Observe(string name)
    {
        var reading = s_reading;
        if (reading is null || Environment.TickCount64 - reading.AtMs > ReadingMillisecondsMax || !reading.Observed.TryAdd(name, true))
        {
            reading = Read(Nodes);
            reading.Observed[name] = true;
            s_reading = reading;
        }

        return reading.Families.GetValueOrDefault(name)?.Samples ?? [];
    }

    /// <summary>Reads the nodes' metrics, and publishes an instrument for each new family, such as those of the first search index.</summary>
    private static Reading Read(IEnumerable<KeyValuePair<Func<string>, string>> nodes)
    {
        var families = new Dictionary<string, MetricFamily>(StringComparer.Ordinal);
        foreach (var (readMetrics, address) in nodes)
        {
            MetricFamily.Read(readMetrics(), new(NodeTag, address), families);
        }

        foreach (var (name, family) in families)
        {
            if (Published.TryAdd(name, true))
            {
                Publish(name, family);
            }
        }

        return new Reading(families, Environment.TickCount64);
    }

    /// <summary>The name has the unit already. With a unit of its own, an exporter for Prometheus would append that again.</summary>
    private static void Publish(string name, MetricFamily family)
    {
        if (family.IsGauge)
        {
            _ = Meter.CreateObservableGauge(name, () => Observe(name), unit: null, family.Meaning);
        }
        else
        {
            _ = Meter.CreateObservableCounter(name, () => Observe(name), unit: null, family.Meaning);
        }
    }

    private sealed record Reading(Dictionary<string, MetricFamily> Families, long AtMs)
    {
        public ConcurrentDictionary<string, bool> Observed { get; } = new(StringComparer.Ordinal);
    }
}
