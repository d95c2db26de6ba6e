using KvNode.Protocol.Resp;

namespace KvNode.Search.Queries;

/// <summary>The frame around the results of FT.SEARCH and FT.AGGREGATE. RESP2 has one array that begins with the total, and RESP3 a map.</summary>
internal static class ResultReply
{
    /// <param name="parts">Of each result.</param>
    public static void Begin(RespWriter reply, long total, int results, int parts)
    {
        if (reply.Protocol == 2)
        {
            reply.ArrayHeader(1 + ((long)results * parts));
            reply.Integer(total);
            return;
        }

        reply.MapHeader(5);
        WriteEmpty(reply, "attributes"u8);
        Name(reply, "format"u8);
        Name(reply, "STRING"u8);
        Name(reply, "results"u8);
        reply.ArrayHeader(results);
    }

    public static void BeginResult(RespWriter reply, int parts)
    {
        if (reply.Protocol > 2)
        {
            reply.MapHeader(parts + 1);
        }
    }

    /// <summary>The name of a result's next part.</summary>
    public static void Name(RespWriter reply, ReadOnlySpan<byte> name)
    {
        if (reply.Protocol > 2)
        {
            reply.SimpleString(name);
        }
    }

    /// <param name="fields">Null: the client has asked for none.</param>
    public static void EndResult(RespWriter reply, List<(string Name, Value Value)>? fields)
    {
        if (fields is not null)
        {
            Name(reply, "extra_attributes"u8);
            WriteFields(reply, fields);
        }

        WriteEmpty(reply, "values"u8);
    }

    public static void WriteFields(RespWriter reply, List<(string Name, Value Value)> fields)
    {
        reply.MapHeader(fields.Count);
        foreach (var (name, value) in fields)
        {
            reply.Bulk(name);
            value.WriteTo(reply);
        }
    }

    public static void End(RespWriter reply, long total)
    {
        if (reply.Protocol > 2)
        {
            Name(reply, "total_results"u8);
            reply.Integer(total);
            WriteEmpty(reply, "warning"u8);
        }
    }

    private static void WriteEmpty(RespWriter reply, ReadOnlySpan<byte> name)
    {
        if (reply.Protocol > 2)
        {
            reply.SimpleString(name);
            reply.ArrayHeader(0);
        }
    }
}
