using System.Text;
using KvNode.Commands.Table;

namespace KvNode.Server.Options;

/// <summary>Looks for a mistyped subcommand or flag in a line that was refused.</summary>
/// <remarks>The parser's own error may name another word: it takes an unknown flag for a missing argument.</remarks>
internal static class Suggestions
{
    public static Invocation.Refuse Refuse(string reason, string[] arguments, HelpPages pages)
    {
        var hint = reason.EndsWith('?') ? "" : FindHint(reason, arguments, pages);
        return new Invocation.Refuse(hint.Length == 0 ? reason : reason.TrimEnd('.') + hint);
    }

    private static string FindHint(string reason, string[] arguments, HelpPages pages)
    {
        var page = pages.OfLine(arguments);
        if (page.IsOfNode && page.WithoutValues(arguments).Contains("-p", StringComparer.Ordinal))
        {
            return ". A node takes --port or --addr, and 'kvnode cli -p' talks to one";
        }

        if (page.IsOfNode && arguments is [[not '-', ..] and var first, ..] && !RedisArguments.IsServerName(first) && !File.Exists(first))
        {
            var hint = Typos.Hint(first, [.. pages.Subcommands.Select(static entry => entry.Name), "redis-server", "--version"]);
            return hint.Length == 0 && CommandTable.Default.TryFind(Encoding.UTF8.GetBytes(first), out _) ? $". Did you mean 'kvnode cli {first}'?" : hint;
        }

        if (page.Name is CliArguments.Name or CliArguments.ShardsName && arguments[0] != page.Name)
        {
            return $". Write '{page.Command}' first, and its flags behind it";
        }

        var words = page.WithoutValues(arguments);
        if (page.Name == CliArguments.Name)
        {
            // The command's arguments follow the flags, and may be passwords.
            words = words.Skip(1).TakeWhile(static word => word.StartsWith('-'));
        }

        return words.Where(static word => word is ['-', _, _, ..])
            .Select(word => HintForFlag(reason, word.Split('=', ' ')[0], page, pages)).FirstOrDefault(static hint => hint.Length > 0, "");
    }

    private static string HintForFlag(string reason, string word, HelpPage page, HelpPages pages)
    {
        var isKnown = page.Flags.Any(flag => flag.Name == word) || pages.Node.FindFlag(word) is not null;
        if (isKnown || (page.IsOfNode && RedisSettings.Knows(word.TrimStart('-').ToLowerInvariant())))
        {
            return "";
        }

        if (Array.FindAll(pages.Tools, tool => tool.Flags.Any(flag => flag.Name == word)) is [_, ..] owners)
        {
            return $". {word} belongs to {string.Join(", ", owners.Select(static tool => tool.Command))}";
        }

        var directives = page.IsOfNode ? RedisSettings.AllNames : [];
        var hint = Typos.Hint(word, page.Flags.Select(static flag => flag.Name).Concat(directives.Select(static name => $"--{name}")));
        return hint.Length == 0 || reason.Contains(word, StringComparison.Ordinal) ? hint : $". There is no flag {word}{hint}";
    }
}
