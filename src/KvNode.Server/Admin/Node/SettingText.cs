using System.Globalization;
using KvNode.Commands;

namespace KvNode.Server.Admin;

/// <summary>Reads the value of a node's setting. Each method throws a <see cref="FormatException"/> with the reason, in Redis's words.</summary>
internal static class SettingText
{
    public static int NumberOf(string text, Bounds bounds)
    {
        if (!long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
        {
            throw new FormatException("argument couldn't be parsed into an integer");
        }

        return bounds.Contain(number) ? (int)number : throw new FormatException($"argument must be between {bounds.Min} and {bounds.Max} inclusive");
    }

    public static bool IsYes(string text) => text.ToLowerInvariant() switch
    {
        "yes" => true,
        "no" => false,
        _ => throw new FormatException("argument must be 'yes' or 'no'"),
    };
}
