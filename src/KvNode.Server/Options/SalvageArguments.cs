namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode salvage</c>.</summary>
internal static class SalvageArguments
{
    public static ToolCommand Describe(FlagTable flags)
    {
        var source = ToolCommand.Operand("DIR", "A stopped node's data directory.");
        var target = ToolCommand.Operand("BACKUP", "A new directory, which gets a backup for `kvnode restore`.");
        return new ToolCommand("salvage", "Save the sound keys of a stopped node whose store is damaged, and list the others.")
        {
            Arguments = { source, target },
            Inherited = [flags.Config],
            OtherEntries = [HelpEntry.Of(flags.LogDirectory) with { Meaning = "Directory of the node's Raft log, if it is not the data directory." }],
            Details = "It changes nothing of the node. The exit code is 65 if anything is lost. See docs/reference/operation.md.",
            Examples = ["salvage /var/lib/kvnode /var/tmp/salvaged"],
            Read = (result, _) => Read(result.GetRequiredValue(source), result.GetValue(flags.LogDirectory), result.GetRequiredValue(target)),
        };
    }

    private static Invocation Read(string source, string? logDirectory, string target) => source.Length == 0 || target.Length == 0
        ? new Invocation.Refuse("salvage: the name of a directory is empty")
        : new Invocation.Salvage(source, string.IsNullOrEmpty(logDirectory) ? source : logDirectory, target);
}
