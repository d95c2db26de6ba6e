using KvNode.Commands.Clients;
using KvNode.Commands.Table;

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
}
