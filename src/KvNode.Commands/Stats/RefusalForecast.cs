using System.Globalization;

namespace KvNode.Commands.Stats;

/// <summary>Counts the requests of a node's clients that the balancer port would refuse once the cluster has shards. Any thread.</summary>
/// <remarks>Requests of one kind have the same error and the same example.</remarks>
internal sealed class RefusalForecast
{
    /// <summary>The example of all kinds for which there is no room.</summary>
    private const string Others = "(other kinds)";

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Example, string Error), long> _counts = [];

    /// <summary>The address of the first client that has used a spread key at a data port; null: none has. Shards would answer it with <c>MOVED</c>.</summary>
    public string? DataPortClient { get; set; }

    public void Add(string example, string error)
    {
        lock (_lock)
        {
            var kind = _counts.Count < CommandLimits.ForecastKindsMax || _counts.ContainsKey((example, error)) ? (example, error) : (Others, "");
            _counts[kind] = _counts.GetValueOrDefault(kind) + 1;
        }
    }

    /// <summary>The example, the error and the count of each kind.</summary>
    public string[] Words()
    {
        lock (_lock)
        {
            return [.. _counts.SelectMany(static kind => (string[])[kind.Key.Example, kind.Key.Error, kind.Value.ToString(CultureInfo.InvariantCulture)])];
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _counts.Clear();
            DataPortClient = null;
        }
    }
}
