using System.Text;

namespace KvNode.Server.Options;

/// <summary>Lays all pages of the help out as kvnode(1), in the macros of man(7).</summary>
internal static class ManualPage
{
    // The formatter must not hyphenate a flag, nor stretch the blanks of a command line.
    private const string Layout = ".nh\n.ad l\n";

    private const string SeeAlso = "The pages in docs are the full manual. The Debian package installs them in /usr/share/doc/kvnode.";

    public static string Write(HelpPages pages)
    {
        var node = pages.Node;
        var text = new StringBuilder($".TH KVNODE 1 \"\" \"{CommandLine.VersionText}\" \"KvNode Manual\"\n{Layout}");
        _ = text.Append(".SH NAME\nkvnode \\- ").Append(Line(node.Summary));
        _ = text.Append(".SH SYNOPSIS\n").Append(Commands(node.Usage));
        _ = text.Append(".SH DESCRIPTION\n").Append(Line(node.Details));
        _ = text.Append(".SH EXAMPLES\n").Append(Commands(node.Examples));
        _ = text.Append(Groups(node, static title => Heading(".SH", title.ToUpperInvariant())));
        foreach (var tool in pages.Tools)
        {
            _ = text.Append(Heading(".SH", tool.Command.ToUpperInvariant())).Append(Line(tool.Summary));
            _ = text.Append(".PP\n").Append(Commands(tool.Usage));
            _ = text.Append(".PP\n").Append(Line(tool.Details));
            _ = text.Append(".SS Examples\n").Append(Commands(tool.Examples));
            _ = text.Append(Groups(tool, static title => Heading(".SS", title)));
        }

        return text.Append(".SH SEE ALSO\n.BR redis\\-cli (1)\n.PP\n").Append(Line(SeeAlso)).ToString();
    }

    /// <summary>Makes text that the formatter prints as it is. It would give dashes, quotes, tildes and carets a typographic form, which no shell accepts.</summary>
    internal static string Escape(string text) => string.Concat(text.EnumerateRunes().Select(static rune => rune.Value switch
    {
        '\\' => @"\e",
        '-' => @"\-",
        '\'' => @"\(aq",
        '"' => @"\(dq",
        '~' => @"\(ti",
        '^' => @"\(ha",
        _ when rune.IsAscii => rune.ToString(),
        _ => $@"\[u{rune.Value:X4}]",
    }));

    private static string Groups(HelpPage page, Func<string, string> heading)
    {
        var text = new StringBuilder();
        foreach (var group in page.Groups.Where(static group => group.Entries.Length > 0))
        {
            _ = text.Append(heading(group.Title));
            if (group.Note.Length > 0)
            {
                _ = text.Append(Line(group.Note));
            }

            _ = text.AppendJoin("", group.Entries.Select(static entry => Entry(entry.WithShortValue())));
        }

        return text.ToString();
    }

    private static string Entry(HelpEntry entry)
    {
        var head = $@"\fB{Escape(entry.Name)}\fR";
        if (entry.Value.Length > 0)
        {
            head += $@" \fI{Escape(entry.Value)}\fR";
        }

        if (entry.Default.Length > 0)
        {
            head += $" (default {Escape(entry.Default)})";
        }

        if (entry.Variable.Length > 0)
        {
            head += $" [{entry.Variable}]";
        }

        return $".TP\n{head}\n{Line(entry.Meaning)}";
    }

    private static string Heading(string macro, string title) => $"{macro} {Escape(title)}\n";

    private static string Commands(string[] lines) => string.Join(".br\n", lines.Select(static arguments => $"\\fBkvnode\\fR {Escape(arguments)}\n"));

    /// <summary>A line that begins with a period would be a macro.</summary>
    private static string Line(string markdown)
    {
        var line = Escape(HelpText.Plain(markdown)) + "\n";
        return line.StartsWith('.') ? @"\&" + line : line;
    }
}
