using System.Globalization;
using System.Text;

namespace KvNode.Commands.Stats;

/// <summary>Writes the <c>name:value</c> lines of a section of INFO.</summary>
internal readonly struct InfoFields(StringBuilder text)
{
    /// <summary><c>1536</c> as <c>1.50K</c>, the way Redis writes it.</summary>
    public static string Human(long bytes)
    {
        ReadOnlySpan<char> units = "KMGT";
        if (bytes < 1024)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{bytes}B");
        }

        var value = bytes / 1024.0;
        var unit = 0;
        while (value >= 1024 && unit < units.Length - 1)
        {
            value /= 1024;
            unit++;
        }

        return string.Create(CultureInfo.InvariantCulture, $"{new FixedPoint(value, 2)}{units[unit]}");
    }

    /// <summary>Text from outside as a value in a list of <c>name=value,...</c>, to which it must add no member.</summary>
    public static string InList(string value) => value.Replace(',', '_').Replace('=', '_');

    /// <summary>One field is one line. So all characters at which some client splits lines become blanks.</summary>
    public void Add(string name, string value)
    {
        var plain = value.AsSpan().IndexOfAnyExceptInRange(' ', '~') is >= 0 and var other ? other : value.Length;
        _ = text.Append(name).Append(':').Append(value, 0, plain);
        foreach (var letter in value.AsSpan(plain))
        {
            _ = text.Append(char.IsControl(letter) || letter is '\u2028' or '\u2029' ? ' ' : letter);
        }

        _ = text.Append("\r\n");
    }

    public void Add(string name, long value) =>
        text.Append(CultureInfo.InvariantCulture, $"{name}:{value}\r\n");

    public void Add(string name, ulong value) =>
        text.Append(CultureInfo.InvariantCulture, $"{name}:{value}\r\n");

    public void Add(string name, double value) =>
        text.Append(CultureInfo.InvariantCulture, $"{name}:{new FixedPoint(value, 2)}\r\n");

    /// <param name="fields">With blanks between them.</param>
    public void AddConstants(string fields) => text.Append(fields).Replace(" ", "\r\n", text.Length - fields.Length, fields.Length).Append("\r\n");

    /// <summary>The number, and a second field with it in units, as Redis does.</summary>
    public void AddBytes(string name, long bytes)
    {
        Add(name, bytes);
        Add($"{name}_human", Human(bytes));
    }
}
