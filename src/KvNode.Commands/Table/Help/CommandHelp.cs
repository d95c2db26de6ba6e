using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Help;

/// <summary>The HELP subcommand of a container, made from its rows.</summary>
internal static class CommandHelp
{
    /// <summary>The row of the subcommand. It stands behind the others.</summary>
    /// <param name="shardNote">The last line at the data port of a shard.</param>
    public static LocalCommand Row(string container, CommandGroup group, string since, int level = ClusterLevel.First, string? shardNote = null) =>
        new($"{container}|HELP", 2, CommandFlags.Loading | CommandFlags.Stale, group, "Prints this help.", (ref cx) => Answer(ref cx, container, shardNote))
        {
            Since = since,
            Level = level,
        };

    public static void Write(RespWriter reply, string container, string? lastLine = null)
    {
        CommandTable.Default.TryFind(Encoding.ASCII.GetBytes(container), out var spec);
        Write(reply, spec!.Name, Array.ConvertAll(spec.Subcommands, static row => ($"{CommandNames.KeyOf(row)} {row.Syntax}".TrimEnd(), row.Summary)), lastLine);
    }

    /// <summary>Redis's form: an array of lines, a head, then per subcommand its syntax and, indented, its summary.</summary>
    public static void Write(RespWriter reply, string command, (string Syntax, string Summary)[] subcommands, string? lastLine = null)
    {
        reply.ArrayHeader(1 + (2 * subcommands.Length) + (lastLine is null ? 0 : 1));
        Line(reply, $"{command} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
        foreach (var (syntax, summary) in subcommands)
        {
            Line(reply, syntax);
            Line(reply, $"    {summary}");
        }

        if (lastLine is not null)
        {
            Line(reply, lastLine);
        }
    }

    private static void Answer(ref LocalContext cx, string container, string? shardNote)
    {
        var needsNote = shardNote is not null && SlotTable.HidesOtherShards(SlotTable.Of(cx.Node.Store), cx.Client.Info);
        Write(cx.Reply, container, needsNote ? shardNote : null);
    }

    private static void Line(RespWriter reply, string text) => reply.SimpleString(Encoding.UTF8.GetBytes(text));
}
