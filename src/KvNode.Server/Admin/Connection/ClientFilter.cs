using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The connections that CLIENT LIST shows or CLIENT KILL closes.</summary>
internal sealed class ClientFilter
{
    private enum ClientType
    {
        Any,
        Normal,
        PubSub,
        Replica,

        /// <summary>One that no connection here has.</summary>
        None,
    }

    private ClientType _type;

    /// <summary>The connections asked for; null for all.</summary>
    private HashSet<long>? _ids;
    private string? _address;
    private string? _localAddress;
    private string? _user;

    /// <summary>CLIENT KILL leaves the connection out that says it.</summary>
    public bool SkipsCaller { get; private set; } = true;

    public bool Includes(ClientInfo client) =>
        (_type == ClientType.Any || _type == TypeOf(client))
        && (_ids is null || _ids.Contains(client.Id))
        && (_address is null || client.RemoteAddress == _address)
        && (_localAddress is null || client.LocalAddress == _localAddress)
        && (_user is null || client.User == _user);

    private static ClientType TypeOf(ClientInfo client) => client.Replica is { IsReplica: true } ? ClientType.Replica
        : client.Subscriptions is { Total: > 0 } ? ClientType.PubSub
        : ClientType.Normal;

    /// <summary>Reads <c>[TYPE type] [ID id ...]</c>; one of them, as in Redis.</summary>
    /// <returns>Null after the error has been written.</returns>
    public static ClientFilter? ReadList(ref LocalContext cx)
    {
        var filter = new ClientFilter();
        if (cx.Args.Count == 2)
        {
            return filter;
        }

        if (cx.Args.Count == 4 && Ascii.EqualsIgnoreCase(cx.Args[2], "TYPE"u8))
        {
            return filter.TryReadType(ref cx, cx.Args[3]) ? filter : null;
        }

        if (cx.Args.Count == 3 || !Ascii.EqualsIgnoreCase(cx.Args[2], "ID"u8))
        {
            cx.Reply.Error(RespError.Syntax);
            return null;
        }

        filter._ids = [];
        for (var i = 3; i < cx.Args.Count; i++)
        {
            if (!CommandNumbers.TryParse(cx.Args[i], out var id))
            {
                cx.Reply.Error(RespError.ClientId);
                return null;
            }

            _ = filter._ids.Add(id);
        }

        return filter;
    }

    /// <summary>Reads pairs of a name and a value.</summary>
    /// <inheritdoc cref="ReadList"/>
    public static ClientFilter? ReadKill(ref LocalContext cx)
    {
        var filter = new ClientFilter();
        for (var i = 2; i < cx.Args.Count; i += 2)
        {
            if (i + 1 == cx.Args.Count)
            {
                cx.Reply.Error(RespError.Syntax);
                return null;
            }

            if (!filter.TryRead(ref cx, cx.Args[i], cx.Args[i + 1]))
            {
                return null;
            }
        }

        return filter;
    }

    private bool TryRead(ref LocalContext cx, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (Ascii.EqualsIgnoreCase(name, "TYPE"u8))
        {
            return TryReadType(ref cx, value);
        }

        if (Ascii.EqualsIgnoreCase(name, "ID"u8))
        {
            if (!CommandNumbers.TryParse(value, out var id) || id < 1)
            {
                return cx.Reply.Refuse("ERR client-id should be greater than 0"u8);
            }

            _ids = [id];
        }
        else if (Ascii.EqualsIgnoreCase(name, "ADDR"u8))
        {
            _address = Encoding.UTF8.GetString(value);
        }
        else if (Ascii.EqualsIgnoreCase(name, "LADDR"u8))
        {
            _localAddress = Encoding.UTF8.GetString(value);
        }
        else if (Ascii.EqualsIgnoreCase(name, "USER"u8))
        {
            if (cx.Node.Users.Find(value) is null)
            {
                RespError.Quoting(cx.Reply, "ERR No such user '"u8, value);
                return false;
            }

            _user = Encoding.UTF8.GetString(value);
        }
        else if (Ascii.EqualsIgnoreCase(name, "SKIPME"u8) && (Ascii.EqualsIgnoreCase(value, "YES"u8) || Ascii.EqualsIgnoreCase(value, "NO"u8)))
        {
            SkipsCaller = Ascii.EqualsIgnoreCase(value, "YES"u8);
        }
        else
        {
            return cx.Reply.Refuse(RespError.Syntax);
        }

        return true;
    }

    private bool TryReadType(ref LocalContext cx, ReadOnlySpan<byte> name)
    {
        _type = Ascii.EqualsIgnoreCase(name, "NORMAL"u8) ? ClientType.Normal
            : Ascii.EqualsIgnoreCase(name, "PUBSUB"u8) ? ClientType.PubSub
            : Ascii.EqualsIgnoreCase(name, "REPLICA"u8) || Ascii.EqualsIgnoreCase(name, "SLAVE"u8) ? ClientType.Replica
            : Ascii.EqualsIgnoreCase(name, "MASTER"u8) ? ClientType.None
            : ClientType.Any;
        if (_type != ClientType.Any)
        {
            return true;
        }

        RespError.UnknownClientType(cx.Reply, name);
        return false;
    }
}
