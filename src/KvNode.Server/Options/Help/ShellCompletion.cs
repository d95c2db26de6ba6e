namespace KvNode.Server.Options;

/// <summary>Answers the <see cref="CompletionScripts"/>.</summary>
internal static class ShellCompletion
{
    /// <param name="before">The words between the program's name and the one at the cursor.</param>
    /// <returns>Each candidate, perhaps with a tab and a description. Without any, the shell completes file names.</returns>
    public static IEnumerable<string> Of(string[] before, string word, HelpPages pages) =>
        Candidates(before, word, pages).Where(line => line.StartsWith(word, StringComparison.Ordinal));

    private static IEnumerable<string> Candidates(string[] before, string word, HelpPages pages)
    {
        var page = pages.OfLine(before);
        var isFlag = word.StartsWith('-');
        if (before is [.., var last] && page.FindFlag(last) is { } flag && (flag.NeedsValue || !isFlag))
        {
            return flag.Choices;
        }

        if (word.Split('=', 2) is [var name, _])
        {
            return page.FindFlag(name)?.Choices.Select(choice => $"{name}={choice}") ?? [];
        }

        return before switch
        {
            [HelpRequests.HelpName] when isFlag => pages.Flags.Select(Describe),
            _ when isFlag => page.Flags.Select(Describe),
            [] or [HelpRequests.HelpName] => pages.Subcommands.Select(Describe),
            [HelpRequests.CompletionName] => CompletionScripts.Shells,
            [CliArguments.ShardsName] => ShardsArguments.Actions.Select(Describe),
            _ => [],
        };
    }

    private static string Describe(HelpEntry entry) => $"{entry.Name}\t{HelpText.Plain(entry.Meaning).Split(". ")[0].TrimEnd('.')}";
}
