using System.CommandLine;
using KvNode.Archive.Stores;

namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode check</c>.</summary>
internal sealed class CheckArguments
{
    private readonly Argument<string> _directory =
        ToolCommand.Operand("DIR", "A stopped node's data directory, or the archive of `--backup-to`: a directory or `s3://bucket/prefix`.");
    private readonly Option<string> _history = ToolCommand.Flag("--history", "NAME", "Verifies only this history of the archive.");
    private readonly Option<bool> _allowUnencrypted = ToolCommand.Switch("--allow-unencrypted", "With `--backup-key-file`: also accepts objects that are not encrypted.");
    private readonly FlagTable _flags;

    public CheckArguments(FlagTable flags)
    {
        _flags = flags;
        Command = new ToolCommand("check", "Verify the files of a stopped node, or each object of an archive.")
        {
            Arguments = { _directory },
            Options = { _history, _allowUnencrypted, flags.BackupKey, flags.BackupAddressing },
            Inherited = [flags.Config],
            OtherEntries = [HelpEntry.Of(flags.LogDirectory) with { Meaning = "Directory of the node's Raft log, if it is not the data directory." }],
            Details = "It changes no data. The exit code is 65 if it finds damage, and 66 if a shard has no history. See docs/operation.md and docs/backup.md.",
            Examples = ["check /var/lib/kvnode", "check s3://backups/kvnode --backup-key-file backup.key"],
            Read = (result, _) => Read(result, result.GetValue(flags.LogDirectory)),
        };
    }

    public ToolCommand Command { get; }

    private Invocation Read(ParseResult result, string? logDirectory)
    {
        var directory = result.GetRequiredValue(_directory);
        return ObjectStore.Problem(directory) is { } problem && directory.Length > 0 && !Directory.Exists(directory)
            ? new Invocation.Refuse($"check: {problem}")
            : new Invocation.Check(directory, string.IsNullOrEmpty(logDirectory) ? directory : logDirectory)
            {
                History = result.GetValue(_history),
                KeyFile = result.GetValue(_flags.BackupKey) ?? "",
                Addressing = result.GetValue(_flags.BackupAddressing),
                AllowsUnencrypted = result.GetValue(_allowUnencrypted),
            };
    }
}
