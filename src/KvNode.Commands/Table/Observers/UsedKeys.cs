using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Observers;

/// <summary>Decides which commands count as a use of their keys. A script uses the keys that it declares.</summary>
internal static class UsedKeys
{
    /// <summary>As in Redis, a question about a key is no use of it: EXISTS, TYPE, TTL and OBJECT.</summary>
    public static void NoteRead(this KeyUses uses, CommandSpec command, CommandArgs args, KeyspaceView view, ClientInfo? client)
    {
        var isQuestion = command.Acl.HasFlag(AclCategories.Keyspace) ? command.Name != "DUMP" : command.Name == "MEMORY|USAGE";
        if (command.Name == "TOUCH" || !(isQuestion || client is { NoTouch: true }))
        {
            foreach (var at in new KeyPositions(command, args))
            {
                uses.NoteLocal(view, args[at]);
            }
        }
    }

    /// <summary>A key's revision tells of its last write, so LRU only needs the keys that a command may have read.</summary>
    public static void NoteWrite(this KeyUses uses, CommandSpec command, CommandArgs args, KeyspaceView view)
    {
        if (uses.CountsFrequency ? command.Name != "EVICT" : CommandCost.ReadsValues(command, args) || command.Acl.HasFlag(AclCategories.Scripting))
        {
            foreach (var at in new KeyPositions(command, args))
            {
                uses.Note(view, args[at]);
            }
        }
    }
}
