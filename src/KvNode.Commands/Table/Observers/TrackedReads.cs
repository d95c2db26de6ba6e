using KvNode.Commands.Clients;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Observers;

/// <summary>The keys that a client caches because it has read them.</summary>
internal static class TrackedReads
{
    /// <summary>The client that gets the reply, if it caches what is read now.</summary>
    public static TrackingClient? CallerOf(RespWriter reply) => reply.Client is ClientInfo { Tracking: { WantsReads: true } client } ? client : null;

    /// <summary>Notes the keys of a command, as it finds them in the view.</summary>
    public static void Note(TrackingClient client, ReadCommand command, CommandArgs args, KeyspaceView view)
    {
        if (command.Acl.HasFlag(AclCategories.Scripting))
        {
            // The runner of scripts has noted its keys.
            return;
        }

        foreach (var at in new KeyPositions(command, args))
        {
            client.Note(view, args[at]);
        }
    }

    /// <summary>The same for a read within a script. Only the client's node does it, so the meter must not see it.</summary>
    public static void NoteInScript(TrackingClient client, CommandSpec command, CommandArgs args, KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        foreach (var at in new KeyPositions(command, args))
        {
            client.NoteInScript(view, args[at]);
        }
    }
}
