using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>A collection whose items have names that clients give: fields or members.</summary>
internal interface IMemberValue : ICollectionValue, IDisposable
{
    long Count { get; }

    /// <returns>True when there was one of this name.</returns>
    bool Remove(scoped ReadOnlySpan<byte> member);

    /// <inheritdoc cref="MemberArguments.Fetch"/>
    void Fetch(scoped CommandArgs args, int first, int at, int step);
}

/// <summary>The commands that hashes, sets and sorted sets have in common. Each disposes the value that the caller has opened.</summary>
internal static class MemberHandlers
{
    /// <summary>HDEL, SREM and ZREM.</summary>
    public static void Remove<T>(T opened, scoped in WriteContext cx)
        where T : struct, IMemberValue, allows ref struct
    {
        using var value = opened;
        if (value.IsWrongType)
        {
            return;
        }

        var removed = 0;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            value.Fetch(cx.Args, first: 2, i, step: 1);
            removed += value.Remove(cx.Args[i]) ? 1 : 0;
        }

        cx.Db.NameChanges(removed);
        cx.Reply.Integer(removed);
    }

    /// <summary>HLEN, SCARD and ZCARD.</summary>
    public static void Count<T>(T opened, RespWriter reply)
        where T : struct, IMemberValue, allows ref struct
    {
        using var value = opened;
        if (!value.IsWrongType)
        {
            reply.Integer(value.Count);
        }
    }
}
