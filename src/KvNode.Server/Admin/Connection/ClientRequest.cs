using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The words of CLIENT LIST, KILL or UNBLOCK. Their client may be at another member.</summary>
internal readonly ref struct ClientCall(CommandArgs args, RespWriter reply, INodeControl node, long caller)
{
    public CommandArgs Args { get; } = args;

    public RespWriter Reply { get; } = reply;

    public INodeControl Node { get; } = node;

    /// <summary>The <see cref="ClientInfo.IdInCluster"/> of its connection.</summary>
    public long Caller { get; } = caller;

    /// <summary>The ids in the words are those of the cluster.</summary>
    public bool IsClusterWide { get; init; }

    /// <summary>Another member has checked the words. This one may not know a new user yet.</summary>
    public bool IsForwarded { get; init; }
}

internal enum ClientAction
{
    List,
    Kill,

    /// <summary>The old form of KILL, which closes one connection.</summary>
    KillByAddress,
    Unblock,
    UnblockWithError,
}

/// <summary>CLIENT LIST, KILL or UNBLOCK, and its effect at one node.</summary>
internal sealed record ClientRequest(ClientAction Action, ClientFilter Filter)
{
    /// <summary>Runs it for this node's connections.</summary>
    public static void Run(ref LocalContext cx)
    {
        if (Read(new ClientCall(cx.Args, cx.Reply, cx.Control, cx.Client.Info.IdInCluster)) is not { } request)
        {
            return;
        }

        if (request.Action == ClientAction.List)
        {
            cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(string.Concat(request.ClientsAt(cx.Control).Select(static client => client.Describe() + "\n"))));
        }
        else
        {
            request.Answer(cx.Reply, request.Change(cx.Control, cx.Client));
        }
    }

    /// <returns>Null after the error has been written.</returns>
    public static ClientRequest? Read(in ClientCall cx)
    {
        if (Ascii.EqualsIgnoreCase(cx.Args[1], "UNBLOCK"u8))
        {
            return ReadUnblock(cx);
        }

        var isKill = Ascii.EqualsIgnoreCase(cx.Args[1], "KILL"u8);
        if (isKill && cx.Args.Count == 3)
        {
            return new ClientRequest(ClientAction.KillByAddress, ClientFilter.OfAddress(Encoding.UTF8.GetString(cx.Args[2])));
        }

        var action = isKill ? ClientAction.Kill : ClientAction.List;
        return ClientFilter.Read(cx, isKill) is { } filter ? new ClientRequest(action, filter) : null;
    }

    public IEnumerable<ClientInfo> ClientsAt(INodeControl node) => node.ListClients(Filter.Ids).Where(Filter.Includes);

    /// <summary>Closes or unblocks connections of this node, and returns their number.</summary>
    /// <param name="caller">Null: it is at another member.</param>
    public long Change(INodeControl node, IClientControl? caller)
    {
        var changed = 0;
        foreach (var client in ClientsAt(node))
        {
            changed += TryChange(node, client, caller) ? 1 : 0;
            if (changed > 0 && Action != ClientAction.Kill)
            {
                break;
            }
        }

        return changed;
    }

    public void Answer(RespWriter reply, long changed)
    {
        if (Action != ClientAction.KillByAddress)
        {
            reply.Integer(changed);
        }
        else if (changed > 0)
        {
            reply.Ok();
        }
        else
        {
            reply.Error(RespError.NoSuchClient);
        }
    }

    private static ClientRequest? ReadUnblock(in ClientCall cx)
    {
        var isError = cx.Args.Count == 4 && Ascii.EqualsIgnoreCase(cx.Args[3], "ERROR"u8);
        if (cx.Args.Count > 4)
        {
            RespError.WrongSubcommandArity(cx.Reply, "CLIENT"u8, cx.Args[1]);
            return null;
        }

        if (cx.Args.Count == 4 && !isError && !Ascii.EqualsIgnoreCase(cx.Args[3], "TIMEOUT"u8))
        {
            cx.Reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"u8);
            return null;
        }

        if (!CommandNumbers.TryParse(cx.Args[2], out var id))
        {
            cx.Reply.Error(RespError.NotInteger);
            return null;
        }

        return new ClientRequest(isError ? ClientAction.UnblockWithError : ClientAction.Unblock, ClientFilter.OfId(id, cx.IsClusterWide));
    }

    private bool TryChange(INodeControl node, ClientInfo client, IClientControl? caller)
    {
        if (Action is ClientAction.Unblock or ClientAction.UnblockWithError)
        {
            return client.Wait is { } wait && wait.TryUnblock(isError: Action == ClientAction.UnblockWithError);
        }

        if (caller is null || client.Id != caller.Info.Id)
        {
            return node.Kill(client.Id);
        }

        // A client that closes its own connection gets the reply first.
        caller.CloseAfterReply();
        return true;
    }
}
