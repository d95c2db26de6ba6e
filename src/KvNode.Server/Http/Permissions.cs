using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>The answer of <c>/permissions</c>: which commands of a list the caller may run. The page offers only those.</summary>
/// <remarks>ACL DRYRUN is for administrators, and knows nothing of the settings for HTTP. An attempt would add a line to ACL LOG, or run the command.</remarks>
internal static class Permissions
{
    /// <summary>A single command runs at any path, also at this one. A list of commands is an unknown command to a node that lacks this route.</summary>
    public static bool AreAskedFor(string path, ReadOnlySpan<byte> body) =>
        path.EndsWith("/permissions", StringComparison.Ordinal) && body.TrimStart(" \t\r\n"u8)[1..].TrimStart(" \t\r\n"u8).StartsWith("["u8);

    // {"user":"app","is_shard":false,"allowed":[true,false]}
    /// <param name="commands">As RESP.</param>
    public static void Write(RespWriter json, ReadOnlySpan<byte> commands, HttpCaller caller, Func<CommandArgs, bool> isAllowedOverHttp)
    {
        var user = caller.Client.Login;
        json.Raw("{\"user\":"u8);
        JsonText.Write(json, Encoding.Latin1.GetBytes(user.Name));
        json.Raw(SlotTable.Of(caller.Services.Store) is null ? ",\"is_shard\":false"u8 : ",\"is_shard\":true"u8);
        json.Raw(",\"allowed\":["u8);
        ArgRange[] ranges = [];
        for (var isFirst = true; CommandReader.TryParse(commands, ref ranges, out var args, out var length); isFirst = false)
        {
            json.Raw(isFirst ? [] : ","u8);

            // No request can have a SELECT. It stands for the number of a database in the path, which needs that permission.
            var isSendable = Ascii.EqualsIgnoreCase(args[0], "SELECT"u8) || isAllowedOverHttp(args);
            json.Raw(isSendable && MayRun(caller, user, args) ? "true"u8 : "false"u8);
            commands = commands[length..];
        }

        json.Raw("]}"u8);
    }

    private static bool MayRun(HttpCaller caller, User user, CommandArgs args)
    {
        if (caller.Services.Executor.State.ClientRenames is { } renames && (!renames.TryTranslate(ref args) || renames.RefusalOfTwin(args) is not null))
        {
            return false;
        }

        if (!CommandTable.Default.TryFindForClients(args, out var spec) || !spec.ArityFits(args.Count))
        {
            return false;
        }

        // The page asks before a database is chosen, so any database of the user counts.
        foreach (var selector in user.Rights.Selectors)
        {
            if (selector.Check(spec, args, caller.Client.ScopeOf(selector.Databases.First), out _) == Denial.None)
            {
                return true;
            }
        }

        return spec.Name == "SELECT" && user.Rights.MayRun(spec, args);
    }
}
