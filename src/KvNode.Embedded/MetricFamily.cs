using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text;

namespace KvNode.Embedded;

/// <summary>The samples of <c>/metrics</c> that have one name. Each of <c>_bucket</c>, <c>_sum</c> and <c>_count</c> of a histogram is a family here.</summary>
/// <param name="Meaning">The text of its <c>HELP</c> line.</param>
/// <param name="IsGauge">False: its samples only grow.</param>
internal sealed record MetricFamily(string Meaning, bool IsGauge)
{
    public List<Measurement<double>> Samples { get; } = [];

    /// <summary>Adds the samples of a text that the program's <c>MetricsText</c> has written. It does not check the syntax.</summary>
    /// <param name="node">The tag that each sample gets beside its labels.</param>
    /// <remarks><code>
    /// # HELP name meaning
    /// # TYPE name gauge|counter|histogram|summary
    /// name[suffix][{label="value",...}] number
    /// </code></remarks>
    public static void Read(string text, KeyValuePair<string, object?> node, Dictionary<string, MetricFamily> families)
    {
        var meaning = "";
        var isGauge = false;
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.StartsWith("# HELP ", StringComparison.Ordinal))
            {
                meaning = line.Split(' ', 4)[3];
                continue;
            }

            if (line.StartsWith("# TYPE ", StringComparison.Ordinal))
            {
                isGauge = line.EndsWith(" gauge", StringComparison.Ordinal);
                continue;
            }

            var name = line[..line.AsSpan().IndexOfAny('{', ' ')];
            var lastBlank = line.LastIndexOf(' ');
            if (!families.TryGetValue(name, out var family))
            {
                family = new MetricFamily(meaning, isGauge);
                families.Add(name, family);
            }

            var tags = ReadLabels(line.AsSpan(name.Length..lastBlank));
            tags.Add(node);
            family.Samples.Add(new Measurement<double>(double.Parse(line.AsSpan(lastBlank + 1), CultureInfo.InvariantCulture), tags));
        }
    }

    /// <param name="rest">The labels in their braces, or nothing.</param>
    private static List<KeyValuePair<string, object?>> ReadLabels(ReadOnlySpan<char> rest)
    {
        var labels = new List<KeyValuePair<string, object?>>();
        while (rest.IndexOf('=') is > 0 and var equals)
        {
            var value = new StringBuilder();
            var at = equals + 2;
            for (; rest[at] != '"'; at++)
            {
                var isEscaped = rest[at] == '\\';
                at += isEscaped ? 1 : 0;
                _ = value.Append(isEscaped && rest[at] == 'n' ? '\n' : rest[at]);
            }

            // The name follows the brace or a comma.
            labels.Add(new(rest[1..equals].ToString(), value.ToString()));
            rest = rest[(at + 1)..];
        }

        return labels;
    }
}
