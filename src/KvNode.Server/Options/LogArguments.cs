using System.CommandLine;
using System.Text;
using KvNode.Archive.Stores;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode log</c>.</summary>
internal sealed class LogArguments
{
    private readonly Argument<string> _from = ToolCommand.Operand("FROM", "The archive of `--backup-to`, or a node's directory.");
    private readonly Option<string> _history = ToolCommand.Flag("--history", "NAME", "Reads only this history of the archive.");
    private readonly Option<string> _since = ToolCommand.Flag("--since", "TIME", "Lists entries from this time on, such as 2026-12-25T10:00:00Z, or 15m for the last 15 minutes.");
    private readonly Option<string> _until = ToolCommand.Flag("--until", "TIME", "Lists entries up to this time.");
    private readonly Option<string[]> _commands = new("--command") { HelpName = "NAME,...", Description = "Lists only these commands." };
    private readonly Option<string> _key = ToolCommand.Flag(
        "--key", "PATTERN", "Lists only commands that name such a key, and each FLUSHALL, FLUSHDB, SWAPDB and PDEL. It cannot see a script's undeclared keys.");

    private readonly Option<string[]> _users = new("--user") { HelpName = "NAME", Description = "Lists only the commands of this user. Repeat it for several users." };
    private readonly Option<bool> _values = ToolCommand.Switch("--values", "Shows the values too, but never the arguments of admin commands.");
    private readonly FlagTable _flags;

    public LogArguments(FlagTable flags)
    {
        _flags = flags;
        Command = new ToolCommand("log", "List the writes in an archive or in a node's directory.")
        {
            Arguments = { _from },
            Options = { _history, _since, _until, _commands, _key, _users, _values, flags.BackupKey, flags.BackupAddressing },
            Inherited = [flags.Config],
            Details = "Use it to find the index for kvnode restore --before-entry. See docs/reference/backup.md.",
            Examples = ["log s3://backups/kvnode --command FLUSHALL,DEL --since 2026-12-25T10:00:00Z", "log /var/lib/kvnode --key user:42 --values"],
            Read = (result, _) => Read(result),
        };
    }

    public ToolCommand Command { get; }

    private Invocation Read(ParseResult result)
    {
        var from = result.GetRequiredValue(_from);
        var (sinceMs, untilMs) = (long.MinValue, long.MaxValue);
        var nowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        string[] commands = [.. (result.GetValue(_commands) ?? []).SelectMany(static names => names.Split(',', StringSplitOptions.TrimEntries))];
        var problem = ObjectStore.Problem(from) is { } noPlace ? $"'{from}': {noPlace}"
            : result.GetValue(_since) is { } since && TimeParser.ParseTimeOrAge(since, nowMs, out sinceMs) is { } noStart ? $"--since: {noStart}"
            : result.GetValue(_until) is { } until && TimeParser.ParseTimeOrAge(until, nowMs, out untilMs) is { } noEnd ? $"--until: {noEnd}"
            : sinceMs > untilMs ? "--since is later than --until"
            : Array.Find(commands, static name => !IsCommand(name)) is { } unknown ? $"--command: there is no command '{unknown}'"
            : null;
        if (problem is not null)
        {
            return new Invocation.Refuse(problem);
        }

        var query = new LogQuery(from)
        {
            History = result.GetValue(_history),
            KeyFile = result.GetValue(_flags.BackupKey) ?? "",
            Addressing = result.GetValue(_flags.BackupAddressing),
            SinceMs = sinceMs,
            UntilMs = untilMs,
            Commands = commands,
            Key = result.GetValue(_key),
            Users = Array.ConvertAll(result.GetValue(_users) ?? [], ByteText.Encode),
            ShowsValues = result.GetValue(_values),
        };
        return new Invocation.ListLog(query);
    }

    private static bool IsCommand(string name) => CommandTable.Default.TryFindRow(CommandReader.Parse(CommandArgs.Encode(Encoding.UTF8.GetBytes(name))), out _);
}
