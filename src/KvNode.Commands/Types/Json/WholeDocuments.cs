using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The <see cref="LongReply"/> of JSON.GET and JSON.MGET at the root.</summary>
internal static class WholeDocuments
{
    public static long BytesOf(ReadCommand row, CommandArgs args, KeyspaceView view)
    {
        var bytes = 0L;
        foreach (var at in new KeyPositions(row, args))
        {
            bytes += view.Json(args[at]).Find().Length;
        }

        return bytes;
    }

    public static IEnumerator<Pause>? Begin(ref ReadContext cx, ReadCommand row, bool namesRoot)
    {
        var hasOneKey = row.Keys.First == row.Keys.Last;
        if (!namesRoot || (hasOneKey && !cx.Db.Json(cx.Args[1]).Exists))
        {
            row.Run(ref cx);
            return null;
        }

        var documents = new List<StringValue>();
        foreach (var at in new KeyPositions(row, cx.Args))
        {
            documents.Add(cx.Db.Json(cx.Args[at]).Find());
            cx.CountLookup(documents[^1].Length > 0);
        }

        if (!hasOneKey)
        {
            cx.Reply.ArrayHeader(documents.Count);
        }

        return Write(cx.Reply, documents, isLegacy: cx.Args.Count == 2 || JsonPath.IsLegacy(cx.Args[^1]));
    }

    private static IEnumerator<Pause> Write(RespWriter reply, List<StringValue> documents, bool isLegacy)
    {
        foreach (var document in documents)
        {
            if (document.Length == 0)
            {
                reply.Null();
                continue;
            }

            reply.BulkHeader(document.Length + (isLegacy ? 0 : 2));
            reply.Raw(isLegacy ? default : "["u8);
            for (var done = 0; done < document.Length; done += CommandLimits.StringPieceBytes)
            {
                reply.Raw(document, done, Math.Min(CommandLimits.StringPieceBytes, document.Length - done));
                yield return default;
            }

            reply.Raw(isLegacy ? "\r\n"u8 : "]\r\n"u8);
        }
    }
}
