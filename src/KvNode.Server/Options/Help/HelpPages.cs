using KvNode.Commands;

namespace KvNode.Server.Options;

/// <summary>Makes the pages from the parser's own tables, so that they cannot disagree with it.</summary>
internal sealed class HelpPages
{
    private static readonly HelpEntry HelpFlag = new("--help", "", "Shows this text.");

    public HelpPages(IReadOnlyList<ISetting> settings, IReadOnlyList<ToolCommand> tools)
    {
        Tools = [.. tools.Select(PageOf)];
        Subcommands = [.. Tools.Select(static page => new HelpEntry(page.Name, "", page.Summary))];
        Node = PageOfNode(settings, Subcommands);
    }

    public HelpPage Node { get; }

    public HelpPage[] Tools { get; }

    public HelpEntry[] Subcommands { get; }

    /// <summary>Of all pages, each name once.</summary>
    public IEnumerable<HelpEntry> Flags => Tools.Prepend(Node).SelectMany(static page => page.Flags).DistinctBy(static flag => flag.Name, StringComparer.Ordinal);

    /// <returns>The node's page, if no subcommand has the name.</returns>
    public HelpPage Of(string? name) => Array.Find(Tools, page => page.Name == name) ?? Node;

    /// <summary>Flags of the node may stand before a subcommand.</summary>
    public HelpPage OfLine(string[] words) => Of(Node.WithoutValues(words).FirstOrDefault(static word => !word.StartsWith('-')));

    private static HelpPage PageOf(ToolCommand tool)
    {
        HelpEntry[] entries =
        [
            .. tool.Arguments.Select(static argument => new HelpEntry(argument.Name, "", argument.Description ?? "")),
            .. tool.OtherEntries,
            .. tool.Options.Where(static option => option is not ISetting).Select(static option => new HelpEntry(option.Name, option.HelpName ?? "", option.Description ?? "")),
            HelpFlag,
        ];
        HelpGroup[] groups =
        [
            new("Arguments", Array.FindAll(entries, static entry => !entry.IsFlag)),
            new("Flags", Array.FindAll(entries, static entry => entry.IsFlag)),
            new("Flags shared with the node", [.. tool.Inherited.Concat(tool.Options.OfType<ISetting>()).Select(HelpEntry.Of)]),
        ];
        var usage = tool.Usage ?? $"{string.Join(' ', tool.Arguments.Select(static argument => argument.Name))} [flags]";
        string[] usages = [.. tool.OtherUsages.Prepend(usage).Select(words => $"{tool.Name} {words}")];
        return new HelpPage(tool.Name, tool.Description ?? "", usages, tool.Examples, groups) { Details = tool.Details };
    }

    private static HelpPage PageOfNode(IReadOnlyList<ISetting> settings, HelpEntry[] subcommands)
    {
        string[] usage = ["[flags]", "[redis-server] [FILE] [--DIRECTIVE VALUE ...] [flags]", "SUBCOMMAND [arguments]", "help [SUBCOMMAND | FLAG]"];
        string[] examples =
        [
            "--data data --maxmemory 1gb",
            "--addr 127.0.0.1:4921 --data data2 --join 127.0.0.1:4920",
            "redis-server --port 7000",
            "--parse-snapshot state.bin | redis-cli --pipe",
        ];
        HelpGroup[] groups =
        [
            new("Subcommands", subcommands),
            .. settings.GroupBy(static setting => setting.Group, StringComparer.Ordinal).Select(static group => new HelpGroup(group.Key, [.. group.Select(HelpEntry.Of)])),
            new("Settings of the cluster", [.. ClusterLines.Rows.Select(HelpEntry.Of)])
            {
                Note = "All nodes share them. `CONFIG SET` changes most of them while the nodes run. Each namespace is a further one, `namespace-NAME`.",
            },
            RedisDirectives.Describe(),
            new("The program", [HelpFlag, new("--version", "", "Shows the name and the version."), .. HelpRequests.Entries]),
            new("Exit codes", [.. ExitCodes.Table.Select(static row => new HelpEntry($"{row.Code}", "", row.Meaning))]),
        ];
        return new HelpPage("", "A durable, ordered key/value server that speaks the Redis protocol.", usage, examples, groups)
        {
            Details = "Without a subcommand it runs a node until SHUTDOWN, SIGTERM or SIGINT. A flag wins over its [VARIABLE]; -flag and --flag, space and = are the same. "
                + "Sizes are bytes, or have kb, mb, gb (powers of 1024) or k, m, g (powers of 1000). See docs/configuration.md.",
        };
    }
}
