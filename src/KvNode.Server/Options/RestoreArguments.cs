using System.CommandLine;
using System.Globalization;
using KvNode.Archive.Stores;

namespace KvNode.Server.Options;

/// <summary>The arguments that only <c>kvnode restore</c> has. No variable and no file sets them: they choose which writes are lost.</summary>
internal sealed class RestoreArguments
{
    private readonly Argument<string> _from = ToolCommand.Operand("FROM", "The archive of `--backup-to`, a `state.bin`, or - for standard input.");
    private readonly Option<string> _toTime = ToolCommand.Flag("--to-time", "TIME", "Stops after the last entry up to this time, such as 2026-12-25T10:00:00.5Z.");
    private readonly Option<string> _occurrence = ToolCommand.Flag("--occurrence", "N", "Chooses a moment if the clocks have shown `--to-time` twice. 1 is the earlier.");
    private readonly Option<string> _beforeEntry = ToolCommand.Flag("--before-entry", "INDEX", "Stops before this entry. `kvnode log` shows the indexes.");
    private readonly Option<string> _skipEntry = ToolCommand.Flag("--skip-entry", "INDEX@TERM", "Leaves out this entry, and replays the later ones.");
    private readonly Option<bool> _skippedByNodes = ToolCommand.BareSwitch("--skipped-by-nodes", "Says that the nodes ran with the same `--skip-entry`.");
    private readonly Option<string> _history = ToolCommand.Flag("--history", "NAME", "Chooses a history of the archive, by its name or its shard's id.");
    private readonly Option<bool> _allowUnencrypted = ToolCommand.Switch("--allow-unencrypted", "With `--backup-key-file`: also accepts objects that are not encrypted.");
    private readonly Option<bool> _allShards = ToolCommand.BareSwitch("--all-shards", "Restores all shards to one point in time, each into a directory in `--data`.");
    private readonly Option<bool> _toEnd = ToolCommand.BareSwitch("--to-end", "With `--all-shards` or `--into`: restores each shard to its own last entry.");
    private readonly Option<bool> _detach = ToolCommand.BareSwitch("--detach", "Makes a shard a standalone cluster, for a drill or for staging.");
    private readonly PutBackArguments _putBack;
    private readonly FlagTable _flags;

    public RestoreArguments(FlagTable flags, Func<string, string?> environment)
    {
        _flags = flags;
        _putBack = new PutBackArguments(environment);
        Command = new ToolCommand("restore", "Build a new cluster from a backup, or put keys back into a running one.")
        {
            Arguments = { _from },
            Options =
            {
                _toTime, _occurrence, _beforeEntry, _skipEntry, _skippedByNodes, _history, _allowUnencrypted, _allShards, _toEnd, _detach,
                _putBack.Into, _putBack.Only, _putBack.Except, _putBack.Rename, _putBack.Database, _putBack.Replace, _putBack.DryRun, _putBack.List,
                _putBack.AllowEarly, _putBack.OneShard, flags.BackupKey, flags.BackupAddressing,
            },
            Inherited = [flags.Config, flags.Data, flags.LogDirectory, flags.Address, flags.Advertise, flags.Memory, flags.WriteBuffer, flags.Compression],
            Details = "It refuses a damaged source, and a directory with a node's data. The default is the newest state. "
                + "`--into` needs space for the whole store in `--data` or TMPDIR, and reads a login from "
                + "KVNODE_TARGET_USER and KVNODE_TARGET_PASSWORD, or REDISCLI_AUTH. See docs/backup.md.",
            Examples =
            [
                "restore state.bin --data restored",
                "restore s3://backups/kvnode --data restored --to-time 2026-12-25T10:00:00Z",
                "restore /mnt/backups --to-time 2026-12-25T09:58:14.249Z --only shop: --into 10.0.0.1:6379",
            ],
            Read = Read,
        };
    }

    public ToolCommand Command { get; }

    private Invocation Read(ParseResult result, FlagValues node)
    {
        var (toTime, beforeEntry) = (result.GetValue(_toTime), result.GetValue(_beforeEntry));
        var (timeMs, index) = (0L, 0UL);
        var problem = ValueParsers.Entry(result.GetValue(_skipEntry) ?? "", out var skipped) is { } noEntry ? $"--skip-entry: {noEntry}"
            : ObjectStore.Problem(result.GetRequiredValue(_from)) is { } noSource ? $"restore: {noSource}"
            : toTime is not null && beforeEntry is not null ? "--to-time and --before-entry each name the end of the restore: give one of them"
            : result.GetValue(_toEnd) && (toTime ?? beforeEntry) is not null ? "--to-end leaves nothing out: give it without --to-time and --before-entry"
            : result.GetValue(_allShards) && (beforeEntry is not null || skipped != default)
                ? "--before-entry and --skip-entry name an entry of one shard. --all-shards takes --to-time"
            : toTime is not null && TimeParser.Parse(toTime, out timeMs) is { } noTime ? $"--to-time: {noTime}"
            : beforeEntry is not null && !(ulong.TryParse(beforeEntry, NumberStyles.None, CultureInfo.InvariantCulture, out index) && index > 0)
                ? $"--before-entry: '{beforeEntry}' is no index of an entry, such as 120"
            : null;
        if (result.GetValue(_skippedByNodes) && skipped == default)
        {
            problem ??= "--skipped-by-nodes needs --skip-entry";
        }

        var occurrence = 0;
        if (result.GetValue(_occurrence) is { } text
            && !(toTime is not null && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out occurrence) && occurrence > 0))
        {
            problem ??= toTime is null ? "--occurrence needs --to-time" : $"--occurrence: '{text}' is no number from 1 on";
        }

        var ofPutBack = _putBack.Read(result, out var order);
        if (order is not null && result.GetValue(_detach))
        {
            problem ??= "--detach is for a new cluster, and --into builds none";
        }

        if ((problem ?? ofPutBack) is { } wrong)
        {
            return new Invocation.Refuse(wrong);
        }

        // A variable or a file names the directory of a running node, whose disk a scratch copy must not fill unasked.
        var data = order is not null && result.GetResult(_flags.Data) is not { Implicit: false } ? Path.GetTempPath() : node.DataDirectory;
        return new Invocation.Restore(new RestoreOptions(result.GetRequiredValue(_from), data, node.LogDirectory, node.Advertise)
        {
            PutBack = order,
            IsOfOneShard = result.GetValue(_putBack.OneShard),
            WriteBufferBytes = node.WriteBufferBytes,
            Compresses = result.GetValue(_flags.Compression),
            ToTimeMs = toTime is null ? null : timeMs,
            Occurrence = occurrence > 0 ? occurrence : null,
            BeforeEntry = beforeEntry is null ? null : index,
            History = result.GetValue(_history),
            SkippedEntry = skipped,
            IsSkippedByNodes = result.GetValue(_skippedByNodes),
            KeyFile = result.GetValue(_flags.BackupKey) ?? "",
            Addressing = result.GetValue(_flags.BackupAddressing),
            AllowsUnencrypted = result.GetValue(_allowUnencrypted),
            IsOfAllShards = result.GetValue(_allShards),
            IsToEnd = result.GetValue(_toEnd),
            Detaches = result.GetValue(_detach),
        });
    }
}
