using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>
/// A command in the path of a POST, as Upstash's REST API has it. The body follows the path's arguments, and the query follows the body:
/// <c>/set/k?EX=100</c> with the body <c>v</c> is <c>SET k v EX 100</c>.
/// </summary>
internal static class UpstashCommand
{
    /// <summary>A command that only Redis has counts too. The body of <c>/cf.add/k</c> is a value, although the answer is an error.</summary>
    public static bool IsNamedBy(CommandPath path) =>
        CommandTable.Default.TryFind(path.Word.Span, out _)
        || (path.Count > 1 && ForeignCommands.Contains(Encoding.Latin1.GetString(path.Word.Span), isAllowed: false));

    /// <summary>Writes the command as RESP. An empty body is no argument.</summary>
    /// <param name="query">With its question mark, or empty.</param>
    public static void Write(RespWriter command, CommandPath path, ReadOnlySpan<byte> body, string? query)
    {
        // An option must not take the place of a missing value: /set/k?NX would store "NX".
        var isValueMissing = body.IsEmpty && CommandTable.Default.TryFind(path.Word.Span, out var row) && path.Count < Math.Abs(row.Arity);
        var options = isValueMissing ? [] : WordsOf(query);
        path.WriteTo(command, further: (body.IsEmpty ? 0 : 1) + options.Length);
        if (!body.IsEmpty)
        {
            command.Bulk(body);
        }

        foreach (var option in options)
        {
            CommandPath.WriteArgument(command, Encoding.UTF8.GetBytes(option), isPlusSpace: true);
        }
    }

    /// <summary>Names and values in their order, still encoded. <c>_token</c> is a password, and must not be stored.</summary>
    private static string[] WordsOf(string? query) => string.IsNullOrEmpty(query) ? [] :
    [
        .. query[1..].Split('&', StringSplitOptions.RemoveEmptyEntries)
            .Where(static part => !part.StartsWith("_token=", StringComparison.Ordinal))
            .SelectMany(static part => part.Split('=', 2)),
    ];
}
