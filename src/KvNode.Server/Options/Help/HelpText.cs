using System.Text;

namespace KvNode.Server.Options;

/// <summary>Lays a page out for a terminal.</summary>
internal static class HelpText
{
    public const int WidthMax = 100;

    private const string Indent = "  ";
    private const string MeaningIndent = "      ";

    public static string Write(HelpPage page)
    {
        var text = new StringBuilder(Wrap("", page.Summary));
        _ = text.Append("\nUsage:\n").AppendJoin("", page.Usage.Select(CommandOf));
        _ = text.Append('\n').Append(Wrap("", page.Details));
        _ = text.Append("\nExamples:\n").AppendJoin("", page.Examples.Select(CommandOf));
        foreach (var group in page.Groups.Where(static group => group.Entries.Length > 0))
        {
            _ = text.Append('\n').Append(group.Title).Append(":\n");
            if (group.Note.Length > 0)
            {
                _ = text.Append(Wrap(Indent, group.Note)).Append('\n');
            }

            var width = group.Entries.Max(static entry => entry.Name.Length);
            foreach (var entry in group.Entries)
            {
                _ = text.Append(entry.IsFlag ? Write(entry) : Wrap(Indent + entry.Name.PadRight(width) + Indent, entry.Meaning));
            }
        }

        return text.ToString();
    }

    public static string Write(HelpEntry flag)
    {
        flag = flag.WithShortValue();
        var head = $"{Indent}{flag.Name} {flag.Value}".TrimEnd();
        if (flag.Default.Length > 0)
        {
            head += $"  (default {flag.Default})";
        }

        if (flag.Variable.Length > 0)
        {
            var variable = $"[{flag.Variable}]";
            var fits = head.Length + Indent.Length + variable.Length <= WidthMax;
            head += fits ? Indent + variable : $"\n{MeaningIndent}{variable}";
        }

        return $"{head}\n{Wrap(MeaningIndent, flag.Meaning)}";
    }

    /// <summary>Drops the marks of code and the targets of links.</summary>
    public static string Plain(string markdown)
    {
        var text = markdown.Replace("`", "", StringComparison.Ordinal);
        while (text.IndexOf("](", StringComparison.Ordinal) is >= 0 and var middle)
        {
            text = text.Remove(middle, text.IndexOf(')', middle) + 1 - middle).Remove(text.LastIndexOf('[', middle), 1);
        }

        return text;
    }

    private static string CommandOf(string arguments) => $"{Indent}kvnode {arguments}\n";

    /// <param name="lead">Begins the first line. Further lines have as many blanks.</param>
    private static string Wrap(string lead, string markdown)
    {
        var words = Plain(markdown).Split(' ');
        var text = new StringBuilder(lead).Append(words[0]);
        var lineStart = 0;
        foreach (var word in words.Skip(1))
        {
            if (text.Length - lineStart + 1 + word.Length > WidthMax)
            {
                lineStart = text.Length + 1;
                _ = text.Append('\n').Append(' ', lead.Length).Append(word);
            }
            else
            {
                _ = text.Append(' ').Append(word);
            }
        }

        return text.Append('\n').ToString();
    }
}
