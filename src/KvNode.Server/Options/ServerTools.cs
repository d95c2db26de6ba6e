using System.CommandLine;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary>The subcommands that call running servers.</summary>
internal sealed class ServerTools(Func<string, string?> environment)
{
    public const string AddressForms = "HOST:PORT or redis://USER:PASSWORD@HOST:PORT; rediss:// is TLS.";

    public ToolCommand Compare() => new("compare", "Find keys and functions that differ between two running servers.")
    {
        Arguments = { ToolCommand.Operand("A", $"One server: {AddressForms}"), ToolCommand.Operand("B", "The other server.") },
        Options = { ToolCommand.Switch("--one-master", "A node of a Redis Cluster stands for itself, and not for the whole cluster.") },
        Details = "REDISCLI_AUTH is the password if exactly one server asks for one that its address lacks. The exit code is 1 if they differ. See docs/reference/sync.md.",
        Examples = ["compare 10.0.0.9:6379 10.0.0.1:4920"],
        Read = (result, _) => new Invocation.Compare(
            result.GetRequiredValue<string>("A"), result.GetRequiredValue<string>("B"), result.GetValue<bool>("--one-master"), environment("REDISCLI_AUTH")),
    };

    public ToolCommand Backup() => new("backup", "Fetch the state of a running node into a file.")
    {
        Arguments = { ToolCommand.Operand("SERVER", AddressForms), ToolCommand.Operand("FILE", "It gets this name when it is complete and verified.") },
        Options =
        {
            ToolCommand.BareSwitch("--all-shards", "Fetches each shard of the server's cluster. FILE is then an existing directory."),
            ToolCommand.BareSwitch("--one-shard", "Accepts a file with only the keys of the server's shard. Otherwise its exit code is 1."),
        },
        Details = "REDISCLI_AUTH is the password. The exit code is 80 if the node may lack the newest writes. See docs/reference/backup.md.",
        Examples = ["backup 127.0.0.1:4920 state.bin", "backup 10.0.0.1:4920 /mnt/backups --all-shards"],
        Read = (result, _) => ReadBackup(result),
    };

    public ToolCommand MoveSlots() => new("move-slots", "Move all keys of a codis-server or a node to another one, while clients use them.")
    {
        Arguments = { ToolCommand.Operand("SOURCE", "HOST:PORT of the server that has the keys."), ToolCommand.Operand("TARGET", "HOST:PORT, as the source reaches it.") },
        Details = "REDISCLI_AUTH is the password of the source. See docs/reference/codis.md.",
        Examples = ["move-slots 10.0.0.9:6379 10.0.0.1:4920"],
        Read = (result, _) => ReadMoveSlots(result),
    };

    /// <summary>It shares its parser with the setting <c>sync-pairs</c>.</summary>
    public ToolCommand Sync() => new("sync", "Copy a Redis or its files to another server, and keep the copy up to date.")
    {
        TreatUnmatchedTokensAsErrors = false,
        Usage = "SOURCE TARGET [flags]",
        OtherEntries =
        [
            new("SOURCE", "", "A server, an RDB file, append-only files, or - for standard input."),
            new("TARGET", "", $"A server: {AddressForms}"),
            new("--only", "PREFIX", "Copies only keys with this prefix. It may be given more than once."),
            new("--except", "PREFIX", "Leaves out keys with this prefix. It may be given more than once."),
            new("--rename", "OLD=NEW", "Replaces the key prefix OLD."),
            new("--database", "FROM=TO", "Maps one database to another."),
            new("--flush", "", "Deletes all keys of the target before a full sync."),
            new("--delete-extra", "", "Deletes the keys that only the target has, in the databases and namespaces to which this sync copies."),
            new("--whole-target", "", "Lets --delete-extra and --flush delete in all databases and namespaces, also those of other applications."),
            new("--keep-extra", "", "Accepts the keys that only the target has."),
            new("--skip-unknown", "", "Skips and counts what the target does not support, instead of exiting."),
            new("--once", "", "Exits when the target has everything that the source had at the start."),
            new("--scan", "", "Copies once by SCAN, and does not try PSYNC."),
        ],
        Details = "KVNODE_SOURCE_USER, KVNODE_SOURCE_PASSWORD, KVNODE_TARGET_USER and KVNODE_TARGET_PASSWORD keep logins off the command line. See docs/sync.md.",
        Examples = ["sync 10.0.0.9:6379 10.0.0.1:4920", "sync 10.0.0.9:6379 10.0.0.1:4920 --only session: --once"],
        Read = (result, _) => new Invocation.Sync([.. result.UnmatchedTokens], environment),
    };

    private Invocation ReadBackup(ParseResult result)
    {
        var address = result.GetRequiredValue<string>("SERVER");
        if (ServerAddress.ProblemOf(address) is { } problem)
        {
            return new Invocation.Refuse(problem);
        }

        var (isOfAll, isOfOne) = (result.GetValue<bool>("--all-shards"), result.GetValue<bool>("--one-shard"));
        if (isOfAll && isOfOne)
        {
            return new Invocation.Refuse("--all-shards and --one-shard exclude each other");
        }

        var server = ServerAddress.Require(address);
        server = server.Password.Length > 0 ? server : server.WithLogin(user: null, environment("REDISCLI_AUTH"));
        return new Invocation.Backup(server, result.GetRequiredValue<string>("FILE"), isOfAll, isOfOne);
    }

    private Invocation ReadMoveSlots(ParseResult result)
    {
        var (source, target) = (result.GetRequiredValue<string>("SOURCE"), result.GetRequiredValue<string>("TARGET"));
        if ((ValueParsers.OptionalAddress(source, out _) ?? ValueParsers.OptionalAddress(target, out _)) is { } problem)
        {
            return new Invocation.Refuse(problem);
        }

        _ = ListenAddress.TryParse(source, out var from);
        _ = ListenAddress.TryParse(target, out var to);
        return new Invocation.MoveSlots(from, to, environment("REDISCLI_AUTH") ?? "");
    }
}
