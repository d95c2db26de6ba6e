using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;

namespace KvNode.Commands.Keys;

/// <summary>Reports a command that has deleted many keys, on the node of its client. An operator needs its entry for a restore.</summary>
internal static class MassDeletion
{
    /// <param name="what">The command and its effect, for people.</param>
    public static void Report(ref WriteContext cx, string what)
    {
        if ((cx.ScriptClient ?? ClientInfo.Behind(cx.Reply)) is { } client)
        {
            cx.State.MassDeleted?.Invoke(client, what);
        }
    }

    /// <summary>Tells a restore that replays the command, however many keys it deletes.</summary>
    /// <param name="hasPattern">The command's first argument chooses the keys.</param>
    public static void Announce(ref WriteContext cx, string command, bool hasPattern = false) =>
        cx.State.Wiping?.Invoke(new Wipe(command, cx.Db.Database, hasPattern ? cx.Args[1].ToArray() : null, cx.Db.ClockOffset.ToWall(cx.NowMs)));
}
