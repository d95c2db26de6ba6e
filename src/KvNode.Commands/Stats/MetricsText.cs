using System.Globalization;
using System.Text;

namespace KvNode.Commands.Stats;

/// <summary>Writes figures in the text form of Prometheus, each family with its meaning and its type.</summary>
internal sealed class MetricsText
{
    private readonly StringBuilder _text = new();
    private string _family = "";

    /// <summary>A figure that goes up and down.</summary>
    public void Gauge(string name, string meaning, double value)
    {
        Begin(name, "gauge", meaning);
        Add("", value);
    }

    /// <summary>A figure that only grows. Its name ends in <c>_total</c>.</summary>
    public void Counter(string name, string meaning, double value)
    {
        Begin(name, "counter", meaning);
        Add("", value);
    }

    /// <summary>Begins a family of samples with labels.</summary>
    public void Begin(string name, string type, string meaning)
    {
        _family = name;
        _ = _text.Append("# HELP ").Append(name).Append(' ').Append(meaning).Append("\n# TYPE ").Append(name).Append(' ').Append(type).Append('\n');
    }

    /// <summary>A label whose value is any text.</summary>
    public static string Label(string name, string value) =>
        $"{name}=\"{new StringBuilder(value).Replace("\\", "\\\\").Replace("\"", "\\\"").Replace("\n", "\\n").Replace('\r', ' ')}\"";

    /// <summary>Two keys never get the same text, because Prometheus refuses two samples with the same labels.</summary>
    public static string Show(byte[] key) =>
        string.Concat(key.Select(static octet => octet is > 32 and < 127 && !"%,="u8.Contains(octet) ? $"{(char)octet}" : $"%{octet:X2}"));

    /// <param name="labels">As <c>name="value",...</c>; empty for none. Text from outside the program needs <see cref="Label"/>.</param>
    /// <param name="suffix">Behind the family's name, as histograms have them.</param>
    public void Add(string labels, double value, string suffix = "")
    {
        _ = _text.Append(_family).Append(suffix);
        _ = labels.Length == 0 ? _text : _text.Append('{').Append(labels).Append('}');
        _ = _text.Append(' ').Append(value.ToString(CultureInfo.InvariantCulture)).Append('\n');
    }

    public override string ToString() => _text.ToString();
}
