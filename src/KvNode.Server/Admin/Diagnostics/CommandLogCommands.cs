using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>SLOWLOG and COMMANDLOG: commands that took long on this node, or had a large request or reply.</summary>
internal static class CommandLogCommands
{
    private const CommandFlags Anytime = CommandFlags.Admin | CommandFlags.Loading | CommandFlags.Stale;
    private const int CountDefault = 10;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("SLOWLOG", "server", "Tells which commands took long on this node.")
        {
            Since = "2.2.12",
            Subcommands =
            [
                new LocalCommand("SLOWLOG|GET", -2, Anytime, "server", "Returns the newest slow commands; -1 returns all.", GetSlow)
                {
                    Syntax = "[count]",
                    Complexity = "O(N) where N is the number of entries returned",
                    Tips = ["request_policy:all_nodes", "nondeterministic_output"],
                },
                new LocalCommand("SLOWLOG|LEN", 2, Anytime, "server", "Returns the number of slow commands that are remembered.",
                    (ref LocalContext cx) => cx.Reply.Integer(cx.Node.Stats.SlowLog.Length))
                {
                    Tips = ["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"],
                },
                new LocalCommand("SLOWLOG|RESET", 2, Anytime, "server", "Forgets the slow commands.", static (ref cx) => Reset(ref cx, cx.Node.Stats.SlowLog))
                {
                    Complexity = "O(N) where N is the number of entries in the slowlog",
                    Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
                },
                CommandHelp.Row("SLOWLOG", "server", "6.2.0"),
            ],
        },
        new ContainerCommand("COMMANDLOG", "server", "Tells which commands took long on this node, or had a large request or reply.")
        {
            Since = "8.1.0",
            Level = ClusterLevel.Second,
            Subcommands =
            [
                OfKind("GET", 4, "count ", "Returns the newest commands of a log; -1 returns all.", Get, "nondeterministic_output"),
                OfKind("LEN", 3, "", "Returns the number of commands in a log.", static (ref cx, log) => cx.Reply.Integer(log.Length),
                    "response_policy:agg_sum", "nondeterministic_output"),
                OfKind("RESET", 3, "", "Empties a log.", Reset, "response_policy:all_succeeded"),
                CommandHelp.Row("COMMANDLOG", "server", "8.1.0", ClusterLevel.Second),
            ],
        },
    ];

    private delegate void LogHandler(ref LocalContext cx, CommandLog log);

    /// <summary>The row of a subcommand whose last argument names a log.</summary>
    private static LocalCommand OfKind(string name, int arity, string operands, string summary, LogHandler run, params string[] tips) =>
        new($"COMMANDLOG|{name}", arity, Anytime, "server", summary, (ref cx) => RunOnLog(ref cx, run))
        {
            Syntax = $"{operands}<SLOW | LARGE-REQUEST | LARGE-REPLY>",
            Complexity = name == "LEN" ? "O(1)" : "O(N) where N is the number of entries.",
            Level = ClusterLevel.Second,
            Tips = ["request_policy:all_nodes", .. tips],
        };

    private static void RunOnLog(ref LocalContext cx, LogHandler run)
    {
        var kind = cx.Args[cx.Args.Count - 1];
        var log = Ascii.EqualsIgnoreCase(kind, "SLOW"u8) ? cx.Node.Stats.SlowLog
            : Ascii.EqualsIgnoreCase(kind, "LARGE-REQUEST"u8) ? cx.Node.Stats.LargeRequests
            : Ascii.EqualsIgnoreCase(kind, "LARGE-REPLY"u8) ? cx.Node.Stats.LargeReplies
            : null;
        if (log is null)
        {
            cx.Reply.Error("ERR type should be one of the following: slow, large-request, large-reply"u8);
            return;
        }

        run(ref cx, log);
    }

    private static void GetSlow(ref LocalContext cx)
    {
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "SLOWLOG"u8, cx.Args[1]);
            return;
        }

        Get(ref cx, cx.Node.Stats.SlowLog);
    }

    private static void Get(ref LocalContext cx, CommandLog log)
    {
        long count = CountDefault;
        if (cx.Args.Count > 2 && (!CommandNumbers.TryParse(cx.Args[2], out count) || count < -1))
        {
            cx.Reply.Error("ERR count should be greater than or equal to -1"u8);
            return;
        }

        var entries = log.Newest(count == -1 ? long.MaxValue : count);
        cx.Reply.ArrayHeader(entries.Length);
        foreach (var entry in entries)
        {
            cx.Reply.ArrayHeader(6);
            cx.Reply.Integer(entry.Id);
            cx.Reply.Integer(entry.Time);
            cx.Reply.Integer(entry.Amount);
            cx.Reply.Bulks(entry.Words);
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(entry.Address));
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(entry.Name));
        }
    }

    private static void Reset(ref LocalContext cx, CommandLog log)
    {
        log.Clear();
        cx.Reply.Ok();
    }
}
