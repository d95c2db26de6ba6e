using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>The user of a running write, for a handler whose rights depend on stored state. The log names that user, so all nodes decide alike.</summary>
internal static class CommandUser
{
    /// <returns>Null: no rights apply, because a node has given the command, or its entry is below cluster level 6.</returns>
    public static Caller? Of(in WriteContext cx)
    {
        if (cx.Level < ClusterLevel.Sixth)
        {
            return null;
        }

        return cx.User ?? (cx.State.FindSender?.Invoke() is { } name ? Find(cx.State, cx.Db, name) : null);
    }

    public static User Find(ClusterState state, KeyspaceView view, string name) => state.Users.In(view).GetValueOrDefault(name) ?? User.Nobody;

    /// <summary>The user could send the running command, which has one key, for this key too.</summary>
    public static bool MayRunOn(in WriteContext cx, byte[] key)
    {
        if (Of(cx) is not User { Rights: var rights } || rights.IsUnrestrictedAt(cx.Level))
        {
            return true;
        }

        cx.Db.Meter.Visit((long)rights.StepsPerKey * key.Length, rights.StepsPerKey);
        var args = CommandReader.Parse(CommandArgs.Encode(cx.Args[0].ToArray(), key));
        var isKnown = cx.State.Table.TryFindRow(args, out var command);
        Invariant.Check(isKnown, "a command that runs has a row");
        return rights.Check(command!, args, out _, cx.Level) == Denial.None;
    }
}
