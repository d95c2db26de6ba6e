using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Users.Level1;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>A refusal in the words that Redis has for it.</summary>
internal static class Refusals
{
    public static void Write(RespWriter reply, Denial denial, CommandSpec command, string user) => reply.Error(
        Encoding.Latin1.GetBytes("NOPERM " + (reply.FollowsRedis70 ? NamelessRefusals.Reason(denial, command) : Reason(denial, command, user))));

    public static ReadOnlySpan<byte> InScript(Denial denial, CommandSpec command, string user, int level) => level < ClusterLevel.Second
        ? NamelessRefusals.InScript(denial)
        : Encoding.Latin1.GetBytes("ERR ACL failure in script: " + Reason(denial, command, user));

    private static string Reason(Denial denial, CommandSpec command, string user) => denial switch
    {
        Denial.Command => $"User {user} has no permissions to run the '{command.DisplayName}' command",
        Denial.Key => "No permissions to access a key",
        _ => "No permissions to access a channel",
    };
}
