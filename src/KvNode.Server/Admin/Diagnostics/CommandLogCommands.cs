using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>SLOWLOG and COMMANDLOG: commands that took long on this node, or had a large request or reply.</summary>
/// <remarks>A client of the balancer port takes all shards for one server. So SLOWLOG there also covers one member of each other shard, which has all
/// slow writes of that shard.</remarks>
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
                new LocalCommand("SLOWLOG|GET", -2, Anytime, "server", "Returns the newest slow commands; -1 returns all. WITHUSER adds their nodes and users.",
                    static (ref cx) => GetSlow(cx.Control, cx.Args, cx.Reply))
                {
                    Syntax = "[count] [WITHUSER]",
                    AtBalancerPort = new(GetSlowOfAllShardsAsync),
                    Complexity = "O(N) where N is the number of entries returned",
                    Tips = ["request_policy:all_nodes", "nondeterministic_output"],
                },
                new LocalCommand("SLOWLOG|LEN", 2, Anytime, "server", "Returns the number of slow commands that are remembered.",
                    (ref LocalContext cx) => cx.Reply.Integer(cx.Node.Stats.SlowLog.Length))
                {
                    AtBalancerPort = new(CountSlowOfAllShardsAsync),
                    Tips = ["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"],
                },
                new LocalCommand("SLOWLOG|RESET", 2, Anytime, "server", "Forgets the slow commands.", static (ref cx) => Reset(ref cx, cx.Node.Stats.SlowLog))
                {
                    Complexity = "O(N) where N is the number of entries in the slowlog",
                    AtBalancerPort = new(ResetSlowOfAllShardsAsync),
                    Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
                },
                CommandHelp.Row("SLOWLOG", "server", "6.2.0"),
            ],
        },
        new ContainerCommand("COMMANDLOG", "server", "Tells which commands took long on this node, or had a large request or reply.")
        {
            Since = "8.1.0",
            Level = Since.Diagnostics,
            Subcommands =
            [
                OfKind("GET", 4, "count ", "Returns the newest commands of a log; -1 returns all.", Get, "nondeterministic_output"),
                OfKind("LEN", 3, "", "Returns the number of commands in a log.", static (ref cx, log) => cx.Reply.Integer(log.Length),
                    "response_policy:agg_sum", "nondeterministic_output"),
                OfKind("RESET", 3, "", "Empties a log.", Reset, "response_policy:all_succeeded"),
                CommandHelp.Row("COMMANDLOG", "server", "8.1.0", Since.Diagnostics),
            ],
        },
    ];

    private delegate void LogHandler(ref LocalContext cx, CommandLog log);

    /// <summary>Gives the entries of this node's clients its address.</summary>
    public static CommandLog.Entry[] WithNodes(INodeControl node, CommandLog.Entry[] entries)
    {
        var status = node.Status;
        var own = status.Members.FirstOrDefault(member => member.Id == status.NodeId).Address ?? CommandSource.NoAddress;
        return Array.ConvertAll(entries, entry => entry.Source.Node.Length > 0 ? entry : entry with { Source = entry.Source with { Node = own } });
    }

    /// <summary>The row of a subcommand whose last argument names a log.</summary>
    private static LocalCommand OfKind(string name, int arity, string operands, string summary, LogHandler run, params string[] tips) =>
        new($"COMMANDLOG|{name}", arity, Anytime, "server", summary, (ref cx) => RunOnLog(ref cx, run))
        {
            Syntax = $"{operands}<SLOW | LARGE-REQUEST | LARGE-REPLY>",
            Complexity = name == "LEN" ? "O(1)" : "O(N) where N is the number of entries.",
            Level = Since.Diagnostics,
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

    private static void GetSlow(INodeControl node, CommandArgs args, RespWriter reply)
    {
        if (ReadSlowQuery(args, reply) is var (count, withUser))
        {
            Write(reply, WithNodes(node, node.Stats.SlowLog.Newest(count)), withUser);
        }
    }

    private static async ValueTask GetSlowOfAllShardsAsync(AsyncContext cx)
    {
        if (ReadSlowQuery(CommandReader.Parse(CommandArgs.Encode(cx.Args)), cx.Reply) is not var (count, withUser))
        {
            return;
        }

        var shards = await ShardReports.AskAsync(cx.Control, ShardReports.SlowCommands, count);
        IEnumerable<CommandLog.Entry> entries = WithNodes(cx.Control, cx.Node.Stats.SlowLog.Newest(count));
        if (shards.Length > 0)
        {
            var ofOthers = shards.SelectMany(static shard => shard.Words?.Select(CommandLog.Entry.Decode) ?? [EntryForLack(shard)]);
            entries = ofOthers.Concat(entries).OrderByDescending(static entry => entry.TimeMs).Take((int)Math.Min(count, int.MaxValue));
        }

        Write(cx.Reply, [.. entries], withUser);
    }

    /// <summary>An error would hide the other shards' entries just when the operator needs them. So the newest entry says what is missing.</summary>
    private static CommandLog.Entry EntryForLack(ShardReply shard) => new(
        Id: 0, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), Amount: 0, [Encoding.ASCII.GetBytes($"({shard.Silence}, so its slow commands are missing)")],
        new CommandSource(CommandSource.NoAddress, Name: "", User: "", CommandSource.NoAddress));

    private static async ValueTask CountSlowOfAllShardsAsync(AsyncContext cx)
    {
        // A shard without a report has its EntryForLack.
        var shards = await ShardReports.AskAsync(cx.Control, ShardReports.SlowLogLength);
        cx.Reply.Integer(cx.Node.Stats.SlowLog.Length + shards.Sum(static shard => shard.Words is [var length] ? BitConverter.ToInt32(length) : 1L));
    }

    private static async ValueTask ResetSlowOfAllShardsAsync(AsyncContext cx)
    {
        cx.Node.Stats.SlowLog.Clear();
        if (await ShardReports.TryResetAsync(cx, ShardReports.SlowLogReset))
        {
            cx.Reply.Ok();
        }
    }

    /// <returns>Null after the reply has the error.</returns>
    private static (long Count, bool WithUser)? ReadSlowQuery(CommandArgs args, RespWriter reply)
    {
        var withUser = args.Count > 2 && Ascii.EqualsIgnoreCase(args[args.Count - 1], "WITHUSER"u8);
        var operands = args.Count - (withUser ? 3 : 2);
        if (operands > 1)
        {
            RespError.WrongSubcommandArity(reply, "SLOWLOG"u8, args[1]);
            return null;
        }

        var count = operands == 0 ? CountDefault : ReadCount(args[2], reply);
        return count is null ? null : (count.Value, withUser);
    }

    /// <inheritdoc cref="ReadSlowQuery"/>
    private static long? ReadCount(ReadOnlySpan<byte> word, RespWriter reply)
    {
        if (!CommandNumbers.TryParse(word, out long count) || count < -1)
        {
            reply.Error("ERR count should be greater than or equal to -1"u8);
            return null;
        }

        return count == -1 ? long.MaxValue : count;
    }

    private static void Get(ref LocalContext cx, CommandLog log)
    {
        if (ReadCount(cx.Args[2], cx.Reply) is { } count)
        {
            Write(cx.Reply, log.Newest(count), withUser: false);
        }
    }

    private static void Write(RespWriter reply, CommandLog.Entry[] entries, bool withUser)
    {
        reply.ArrayHeader(entries.Length);
        foreach (var entry in entries)
        {
            reply.ArrayHeader(withUser ? 8 : 6);
            reply.Integer(entry.Id);
            reply.Integer(entry.TimeMs / 1000);
            reply.Integer(entry.Amount);
            reply.Bulks(entry.Words);
            reply.Bulk(Encoding.UTF8.GetBytes(entry.Source.Address));
            reply.Bulk(Encoding.UTF8.GetBytes(entry.Source.Name));
            if (withUser)
            {
                reply.Bulk(Encoding.UTF8.GetBytes(entry.Source.Node));
                reply.Bulk(Encoding.Latin1.GetBytes(entry.Source.User));
            }
        }
    }

    private static void Reset(ref LocalContext cx, CommandLog log)
    {
        log.Clear();
        cx.Reply.Ok();
    }
}
