namespace KvNode.Server.Options;

/// <summary>The command lines that ask about the program itself. They read no variable and no settings, so wrong ones cannot break them.</summary>
internal static class HelpRequests
{
    public const string HelpName = "help";
    public const string CompletionName = "completion";

    private const string ListNames = "--list-names";
    private const string Complete = "--complete";
    private const string ManPage = "--man-page";

    public static HelpEntry[] Entries =>
    [
        new(ListNames, "", "For scripts, as the only argument: lists the subcommands and the node's own flags, one a line."),
        new(Complete, "WORD ...", "For shells, as the first argument: lists the completions of the last word."),
        new(ManPage, "", "For packages, as the only argument: prints the source of the manual page."),
    ];

    public static ToolCommand DescribeHelp() => new(HelpName, "Show the help of a subcommand or of one flag.")
    {
        Usage = "[SUBCOMMAND | FLAG]",
        Details = "Without an argument it shows all subcommands, and the flags of a node.",
        Examples = ["help restore", "help --maxmemory"],
    };

    public static ToolCommand DescribeCompletion() => new(CompletionName, "Print the completion script for a shell.")
    {
        Usage = string.Join('|', CompletionScripts.Shells),
        Details = "The Debian package installs all three. For zsh, save the script as _kvnode in a directory of $fpath.",
        Examples = ["completion bash > ~/.local/share/bash-completion/completions/kvnode", "completion fish > ~/.config/fish/completions/kvnode.fish"],
    };

    /// <returns>Null: the line asks for something else.</returns>
    public static Invocation? Answer(string[] arguments, CommandLine line) => arguments switch
    {
        ["-v"] => Lines([CommandLine.VersionText]),
        [ListNames] => Lines(line.Tools.Select(static tool => tool.Name).Concat(line.Settings.Select(static setting => setting.Flag))),
        [ManPage] => new Invocation.Say(ManualPage.Write(line.Pages)),
        [Complete, .. var before, var word] => Lines(ShellCompletion.Of(before, word, line.Pages)),

        // A first word that names a file is a redis.conf.
        [HelpName or CompletionName] or [HelpName or CompletionName, ['-', ..], ..] when File.Exists(arguments[0]) => null,
        [HelpName or CompletionName, .., "--help" or "-help" or "-h" or "-?"] => Show(line.Pages.Of(arguments[0])),
        [HelpName] => Show(line.Pages.Node),
        [HelpName, var name] when RedisArguments.IsServerName(name) => Show(line.Pages.Node),
        [HelpName, var topic, ..] => Explain(topic, line.Pages),
        [CompletionName, var shell] when CompletionScripts.Of(shell) is { } script => new Invocation.Say(script + "\n"),
        [CompletionName, ..] =>
            new Invocation.Refuse($"completion takes one of {string.Join(", ", CompletionScripts.Shells)}{Typos.Hint(arguments[^1], CompletionScripts.Shells)}"),
        _ => null,
    };

    private static Invocation Explain(string topic, HelpPages pages)
    {
        if (pages.Of(topic) is { IsOfNode: false } tool)
        {
            return Show(tool);
        }

        var name = "-" + topic.TrimStart('-');
        HelpPage[] all = [pages.Node, .. pages.Tools];
        var text = string.Concat(all.GroupBy(page => page.FindFlag(name), static page => page.Command).Where(static users => users.Key is not null)
            .Select(static users => $"{string.Join(", ", users)}:\n{HelpText.Write(users.Key!)}"));
        var topics = pages.Subcommands.Concat(pages.Flags).Select(static entry => entry.Name);
        return text.Length > 0 ? new Invocation.Say(text) : new Invocation.Refuse($"the help has no such subcommand or flag{Typos.Hint(topic, topics)}");
    }

    private static Invocation.Say Show(HelpPage page) => new(HelpText.Write(page));

    private static Invocation.Say Lines(IEnumerable<string> lines) => new(string.Concat(lines.Select(static line => line + "\n")));
}
