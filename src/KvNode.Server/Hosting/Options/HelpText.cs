using System.Text;
using KvNode.Commands;

namespace KvNode.Server.Hosting;

/// <summary>The text of <c>--help</c>: made from the tables, so that it cannot disagree with the code.</summary>
internal static class HelpText
{
    private const int MeaningIndent = 6;
    private const int WidthMax = 100;

    private const string Usage = """
            kvnode: a durable, ordered key/value server that speaks the Redis protocol.

            Usage:
              kvnode [flags]                    run a node until SHUTDOWN, SIGTERM or SIGINT
              kvnode [redis-server] [FILE] [--DIRECTIVE VALUE ...] [flags]
                                                the same with a redis.conf and its directives, such as --maxmemory 1gb;
                                                with the word redis-server it listens on port 6379 by default
              kvnode cli [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS] COMMAND [ARGUMENT ...]
                                                send one command; the node's own variables give the address, the
                                                password and the certificates; see docs/operation.md
              kvnode shards [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS]
                                                show the slots, members, sizes, backups and moves of all shards;
                                                the address and the login are as for cli
              kvnode --parse-snapshot FILE      write a snapshot as commands, for redis-cli --pipe
              kvnode check DIR [--log-dir DIR]  verify the files of a stopped node
              kvnode check ARCHIVE [--history NAME] [--backup-key-file FILE [--allow-unencrypted]]
                                                verify each object in the archive of --backup-to
              kvnode compare A B [--one-master] find keys and functions that differ between two running servers;
                                                A is HOST:PORT or redis://USER:PASSWORD@HOST:PORT; rediss is TLS
              kvnode restore FROM [--data DIR] [--log-dir DIR] [--advertise HOST:PORT] [--history NAME]
                          [--to-time 2026-12-25T10:00:00.5Z | --before-entry INDEX]
                          [--skip-entry INDEX@TERM [--skipped-by-nodes]]
                          [--backup-key-file FILE [--allow-unencrypted]] [--all-shards [--to-end]] [--detach]
                                                build a new cluster of one node from the archive of --backup-to,
                                                or from a state.bin (- is standard input); see docs/backup.md
              kvnode log FROM [--since TIME] [--until TIME] [--command NAME] [--key PATTERN] [--values] [--history NAME]
                          [--backup-key-file FILE]
                                                list the writes in an archive or in a node's directory
              kvnode backup HOST:PORT FILE      fetch a node's state.bin; REDISCLI_AUTH is the password, the address is
                                                as for compare; with --all-shards FILE is a directory for all shards
              kvnode recover --force-new-cluster [--data DIR] [--log-dir DIR] [--advertise HOST:PORT]
                                                make a stopped node a cluster of its own, when most of the others
                                                are gone for good; its flags are those of a node
              kvnode move-slots SOURCE TARGET   move all keys of a codis-server or a kvnode, HOST:PORT, to another one
                                                while clients use them; REDISCLI_AUTH is the password of the source
              kvnode sync SOURCE TARGET [--only PREFIX] [--except PREFIX] [--rename OLD=NEW] [--database FROM=TO]
                          [--flush] [--delete-extra | --keep-extra] [--skip-unknown] [--once] [--scan]
                                                copy a running Redis to another server and keep it up to date, or
                                                load an RDB or append-only file (- is standard input); see docs/sync.md

            Flags (a flag wins over its environment variable; -flag and --flag, space and = are the same):

            """;

    public static string Write(IReadOnlyList<ISetting> settings)
    {
        var text = new StringBuilder(Usage);
        foreach (var setting in settings)
        {
            _ = text.Append("  ").Append(setting.Flag).Append(' ').Append(setting.Value);
            _ = setting.Default.Length > 0 ? text.Append("  (default ").Append(setting.Default).Append(')') : text;
            _ = text.Append("  [").Append(setting.Variable).Append("]\n");
            AppendWrapped(text, setting.Meaning.Replace("`", "", StringComparison.Ordinal));
        }

        _ = text.Append(
            """
              --help, -h
                  This text.
              --version
                  Name and version.

            Each setting of the cluster also has a variable, such as KVNODE_MAXMEMORY; see docs/configuration.md.
            Sizes are bytes, or with kb, mb, gb (powers of 1024) or k, m, g (powers of 1000).

            Exit codes:

            """);
        foreach (var (code, meaning) in ExitCodes.Table)
        {
            _ = text.Append("  ").Append($"{code}".PadRight(4)).Append(meaning).Append('\n');
        }

        return text.ToString();
    }

    private static void AppendWrapped(StringBuilder text, string meaning)
    {
        var column = int.MaxValue / 2;
        foreach (var word in meaning.Split(' '))
        {
            if (column + 1 + word.Length > WidthMax)
            {
                _ = column > WidthMax ? text : text.Append('\n');
                _ = text.Append(' ', MeaningIndent).Append(word);
                column = MeaningIndent + word.Length;
            }
            else
            {
                _ = text.Append(' ').Append(word);
                column += 1 + word.Length;
            }
        }

        _ = text.Append('\n');
    }
}
