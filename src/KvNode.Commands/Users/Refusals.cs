using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Users.Level1;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>A refusal in the words that Redis has for it.</summary>
internal static class Refusals
{
    public const string OfDatabase = "No permissions to access database";

    public static void Write(RespWriter reply, Denial denial, CommandSpec command, string user) => reply.Error(
        Encoding.Latin1.GetBytes("NOPERM " + (reply.FollowsRedis70 ? NamelessRefusals.Reason(denial, command) : Reason(denial, command, user))));

    public static ReadOnlySpan<byte> InScript(Denial denial, CommandSpec command, string user, int level) => level < Since.Redis74Replies
        ? NamelessRefusals.InScript(denial)
        : Encoding.Latin1.GetBytes("ERR ACL failure in script: " + Reason(denial, command, user));

    /// <summary>The answer of ACL DRYRUN, which also names the database, the key or the channel.</summary>
    /// <param name="database">The selected one.</param>
    public static string OfDryRun(Denial denial, CommandSpec command, CommandArgs args, int at, string user, int database)
    {
        var name = Encoding.Latin1.GetString(CommandKeys.NameAt(command, args, at));
        return $"User {user} has no permissions to " + denial switch
        {
            Denial.Command => $"run the '{command.DisplayName}' command",
            Denial.Database when at > 0 => $"access database {name}",
            Denial.Database when command.Reach.HasAllDatabases => "access all databases",
            Denial.Database => $"access database {(command.Reach.HasFirstDatabase ? 0 : database)}",
            Denial.Key => $"access the '{name}' key",
            Denial.Keyspace => $"access the keys that '{command.DisplayName}' reaches, which acl-strict-keyspace demands",
            _ => $"access the '{name}' channel",
        };
    }

    /// <remarks>The writes have Valkey's words.</remarks>
    private static string Reason(Denial denial, CommandSpec command, string user) => denial switch
    {
        Denial.Command => $"User {user} has no permissions to run the '{command.DisplayName}' command",
        Denial.Database when command is not WriteCommand && command.Reach.HasAllDatabases => $"No permissions to access all databases, which '{command.DisplayName}' reaches",
        Denial.Database => OfDatabase,
        Denial.Key => "No permissions to access a key",
        Denial.Keyspace => $"No permissions to access the keys that '{command.DisplayName}' reaches, which acl-strict-keyspace demands"
            + (command.Reach.HeardPrefixes is null ? "" : ". BCAST needs a PREFIX whose keys the user may all read"),
        _ => "No permissions to access a channel",
    };
}
