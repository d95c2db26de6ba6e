using System.Text.RegularExpressions;

namespace KvNode.Tidy;

/// <summary>The headings and tables of a page.</summary>
internal static partial class Markdown
{
    /// <summary>The text from each heading to the next one, by the anchor that a link gives the heading.</summary>
    public static ILookup<string, string> Sections(string page) =>
        Section().Matches(Code().Replace(page, "")).ToLookup(
            static match => NotInAnchor().Replace(match.Groups["heading"].Value.ToLowerInvariant(), "").Replace(' ', '-'),
            static match => match.Groups["text"].Value,
            StringComparer.Ordinal);

    /// <summary>The cells of the one table in a text, without its head.</summary>
    public static List<string[]> Rows(string text) =>
    [
        .. text.Split('\n').Where(static line => line.StartsWith('|')).Skip(2)
            .Select(static line => line[1..^1].Split('|', StringSplitOptions.TrimEntries)),
    ];

    [GeneratedRegex(@"^```.*?^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Code();

    [GeneratedRegex(@"^\#+ (?<heading>.*)\n(?<text>((?!\#+ ).*\n)*)", RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex Section();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex NotInAnchor();
}
