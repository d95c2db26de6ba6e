using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Help;

/// <summary>The HELP subcommand of a container, made from its rows.</summary>
internal static class CommandHelp
{
    /// <summary>The row of the subcommand. It stands behind the others.</summary>
    public static LocalCommand Row(string container, CommandGroup group, string since, int level = ClusterLevel.First) =>
        new($"{container}|HELP", 2, CommandFlags.Loading | CommandFlags.Stale, group, "Prints this help.", (ref cx) => Write(cx.Reply, container))
        {
            Since = since,
            Level = level,
        };

    public static void Write(RespWriter reply, string container)
    {
        CommandTable.Default.TryFind(Encoding.ASCII.GetBytes(container), out var spec);
        Write(reply, spec!.Name, Array.ConvertAll(spec.Subcommands, static row => ($"{CommandNames.KeyOf(row)} {row.Syntax}".TrimEnd(), row.Summary)));
    }

    /// <summary>Redis's form: an array of lines, a head, then per subcommand its syntax and, indented, its summary.</summary>
    public static void Write(RespWriter reply, string command, (string Syntax, string Summary)[] subcommands)
    {
        reply.ArrayHeader(1 + (2 * subcommands.Length));
        Line(reply, $"{command} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
        foreach (var (syntax, summary) in subcommands)
        {
            Line(reply, syntax);
            Line(reply, $"    {summary}");
        }
    }

    private static void Line(RespWriter reply, string text) => reply.SimpleString(Encoding.UTF8.GetBytes(text));
}
