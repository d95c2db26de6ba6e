using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>The string at a command's first key. Each of these is false after it has answered that the key holds another type.</summary>
internal static class StoredStrings
{
    /// <param name="text">Empty where there is no such key.</param>
    public static bool TryGet(ref WriteContext cx, out bool exists, out StringValue text)
    {
        exists = cx.Db.TryGet(cx.Args[1], out text, out var kind);
        return !exists || IsString(kind, cx.Reply);
    }

    /// <param name="expireAtMs">When the key expires; 0 = never.</param>
    public static bool TryGet(ref WriteContext cx, out bool exists, out StringValue text, out long expireAtMs)
    {
        exists = cx.Db.TryGetWithInfo(cx.Args[1], out text, out var info);
        expireAtMs = info.ExpireAtMs;
        return !exists || IsString(info.Kind, cx.Reply);
    }

    /// <summary>Counts the lookup too.</summary>
    public static bool TryGet(ref ReadContext cx, out bool exists, out StringValue text)
    {
        exists = cx.Db.TryGet(cx.Args[1], out text, out var kind);
        cx.CountLookup(exists);
        return !exists || IsString(kind, cx.Reply);
    }

    /// <summary>The length of the string at a command's first key: an estimate.</summary>
    public static long LengthOf(CommandArgs args, KeyspaceView view) => view.TryGet(args[1], out var value, out _) ? value.Length : 0;

    /// <summary>Answers with a whole string, or with null.</summary>
    public static void Answer(KeyspaceView db, RespWriter reply, bool exists, StringValue text)
    {
        db.Meter.Read(text.Length);
        reply.BulkOrNull(exists, text);
    }

    /// <summary>The same for a write, whose reply is in memory as a whole.</summary>
    /// <returns>False after it has answered that there is no room for that.</returns>
    public static bool TryAnswer(ref WriteContext cx, bool exists, StringValue text)
    {
        if (cx.State.EntryMemory.Bytes is var bytesMax && text.Length > bytesMax)
        {
            return cx.Reply.RefuseOverLimit(Encoding.ASCII.GetBytes(
                $"ERR the old value is longer than {MemoryBound.Describe(bytesMax)}, so nothing was changed; read it with GET, or give that member more memory"));
        }

        Answer(cx.Db, cx.Reply, exists, text);
        return true;
    }

    /// <summary>The bytes of a string; empty if it is longer than the caller can use.</summary>
    public static ReadOnlySpan<byte> Short(StringValue text, int lengthMax) => text.Length <= lengthMax ? text.Join() : default;

    private static bool IsString(ValueKind kind, RespWriter reply) =>
        kind == ValueKind.String || reply.Refuse(RespError.WrongType);
}
