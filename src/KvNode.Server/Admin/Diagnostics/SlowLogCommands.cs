using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>SLOWLOG: commands that took long on this node.</summary>
internal static class SlowLogCommands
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
                new LocalCommand("SLOWLOG|GET", -2, Anytime, "server", "Returns the newest slow commands; -1 returns all.", Get)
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
                new LocalCommand("SLOWLOG|RESET", 2, Anytime, "server", "Forgets the slow commands.", Reset)
                {
                    Complexity = "O(N) where N is the number of entries in the slowlog",
                    Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
                },
                CommandHelp.Row("SLOWLOG", "server", "6.2.0"),
            ],
        },
    ];

    private static void Get(ref LocalContext cx)
    {
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "SLOWLOG"u8, cx.Args[1]);
            return;
        }

        long count = CountDefault;
        if (cx.Args.Count == 3 && (!CommandNumbers.TryParse(cx.Args[2], out count) || count < -1))
        {
            cx.Reply.Error("ERR count should be greater than or equal to -1"u8);
            return;
        }

        var entries = cx.Node.Stats.SlowLog.Newest(count == -1 ? long.MaxValue : count);
        cx.Reply.ArrayHeader(entries.Length);
        foreach (var entry in entries)
        {
            cx.Reply.ArrayHeader(6);
            cx.Reply.Integer(entry.Id);
            cx.Reply.Integer(entry.Time);
            cx.Reply.Integer(entry.Microseconds);
            cx.Reply.Bulks(entry.Words);
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(entry.Address));
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(entry.Name));
        }
    }

    private static void Reset(ref LocalContext cx)
    {
        cx.Node.Stats.SlowLog.Clear();
        cx.Reply.Ok();
    }
}
