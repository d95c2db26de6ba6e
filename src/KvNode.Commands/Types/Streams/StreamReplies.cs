using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Entries of streams as clients see them.</summary>
internal static class StreamReplies
{
    /// <summary>The id, and an array of fields and values.</summary>
    /// <param name="further">The caller adds so many elements.</param>
    public static void WriteEntry(RespWriter reply, StreamId id, ReadOnlySpan<byte> entry, int further = 0)
    {
        reply.ArrayHeader(2 + further);
        StreamIds.Write(reply, id);
        WriteFields(reply, entry);
    }

    public static void WriteFields(RespWriter reply, ReadOnlySpan<byte> entry)
    {
        var fields = new StreamFields(entry);
        reply.ArrayHeader(fields.Words);
        for (var i = fields.Words; i > 0; i--)
        {
            reply.Bulk(fields.Next());
        }
    }

    /// <summary>An array of all entries of a walk, up to a number of them.</summary>
    /// <returns>How many there were.</returns>
    public static long WriteEntries(RespWriter reply, in StreamCursor entries, long most)
    {
        var start = reply.Length;
        var written = 0L;
        for (; written < most && entries.MoveNext(); written++)
        {
            if (written == reply.ItemsMax)
            {
                throw new ReplyTooLargeException(reply.ItemsMax);
            }

            WriteEntry(reply, entries.Id, entries.Value);
        }

        reply.InsertArrayHeader(start, written);
        return written;
    }

    /// <summary>Writes so many entries of a walk, one at a step.</summary>
    public static IEnumerator<Pause> Write(RespWriter reply, StreamCursor entries, long count)
    {
        using (entries)
        {
            for (; count > 0 && entries.MoveNext(); count--)
            {
                WriteEntry(reply, entries.Id, entries.Value);
                yield return default;
            }
        }
    }

    /// <summary>The first or the last entry; null when there is none.</summary>
    public static void WriteEdge(RespWriter reply, in StreamCursor entries)
    {
        if (entries.MoveNext())
        {
            WriteEntry(reply, entries.Id, entries.Value);
        }
        else
        {
            reply.Null();
        }
    }

    /// <param name="after">The end of the text, behind the group's name.</param>
    public static void NoGroup(RespWriter reply, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> after = default) =>
        RespError.Naming(reply, "NOGROUP No such key '"u8, key, "' or consumer group '"u8, group, after.IsEmpty ? "'"u8 : after);
}
