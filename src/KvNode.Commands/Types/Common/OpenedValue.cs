using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>A command has opened a collection. On a key of another type the reply is WRONGTYPE, and the command ends when it
/// sees <see cref="ICollectionValue.IsWrongType"/>. The command disposes the value.</summary>
internal static class OpenedValue
{
    public static T Opened<T>(this scoped ref ReadContext cx, T value)
        where T : ICollectionValue, allows ref struct
    {
        cx.CountLookup(value.Exists);
        if (value.IsWrongType)
        {
            cx.Reply.Error(RespError.WrongType);
        }

        return value;
    }

    public static T Opened<T>(this scoped in WriteContext cx, T value)
        where T : ICollectionValue, allows ref struct
    {
        if (value.IsWrongType)
        {
            cx.Reply.Error(RespError.WrongType);
        }

        return value;
    }
}
