using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Json;

/// <summary>The reply for one match: an integer, a text or a null. An error ends the command.</summary>
internal readonly record struct JsonOutcome(int? Number = null, ReadOnlyMemory<byte> Text = default, string? Error = null);

/// <summary>Notes the edits for one match.</summary>
internal delegate JsonOutcome MatchChange(JsonText document, JsonRange match, JsonEdits edits);

/// <summary>Changes all matches of one kind, or none after an error. A legacy path answers for the last of them.</summary>
internal static class JsonChange
{
    // It is a part of the log's meaning.
    private const long OutcomeBytes = 64;

    /// <inheritdoc cref="JsonWrite"/>
    public static string? Run(ref WriteContext cx, scoped ReadOnlySpan<byte> path, JsonKind kind, MatchChange change)
    {
        var value = cx.Json(cx.Args[1]);
        if (!value.Exists)
        {
            return value.IsWrongType ? null : JsonRows.NoKey;
        }

        var document = value.Read(cx.Db.Meter);
        if (JsonPathWalk.Find(document, path, out var matches) is { } wrongPath)
        {
            return wrongPath;
        }

        document.Meter.Hold(matches.Count * OutcomeBytes);
        var (edits, outcomes, last) = (new JsonEdits(document.Meter), new JsonOutcome[matches.Count], -1);
        for (var i = 0; i < matches.Count; i++)
        {
            if (document.At(matches[i]).Kind == kind)
            {
                (outcomes[i], last) = (change(document, matches[i], edits), i);
                if (outcomes[i].Error is { } error)
                {
                    return error;
                }
            }
        }

        if (edits.Apply(document.Bytes, out var changed) is { } tooLarge)
        {
            return tooLarge;
        }

        if (!changed.IsEmpty)
        {
            value.Store(changed.Span);
        }

        return Answer(cx.Reply, path, kind, outcomes, last);
    }

    public static string Describe(JsonKind kind) =>
        kind switch { JsonKind.Number => "a number", JsonKind.Boolean => "a bool", JsonKind.String => "a string", _ => "an array" };

    /// <summary>Only the client's node knows the protocol, so nothing here is charged.</summary>
    private static string? Answer(RespWriter reply, ReadOnlySpan<byte> path, JsonKind kind, JsonOutcome[] outcomes, int last)
    {
        var hasNumbers = kind == JsonKind.Number && reply.Protocol == 3;
        if (JsonPath.IsLegacy(path) && !hasNumbers)
        {
            if (last < 0)
            {
                return $"{JsonPath.Missing(path)} or not {Describe(kind)}";
            }

            Write(reply, outcomes[last], isNumber: false);
        }
        else if (kind == JsonKind.Number && !hasNumbers)
        {
            WriteAsText(reply, outcomes);
        }
        else
        {
            reply.ArrayHeader(outcomes.Length);
            foreach (var outcome in outcomes)
            {
                Write(reply, outcome, hasNumbers);
            }
        }

        return null;
    }

    private static void Write(RespWriter reply, JsonOutcome outcome, bool isNumber)
    {
        var text = outcome.Text.Span;
        if ((isNumber && JsonNumbers.TryGetLong(text, out var integer) ? integer : (long?)outcome.Number) is { } number)
        {
            reply.Integer(number);
        }
        else if (isNumber && !text.IsEmpty && JsonNumbers.IsInteger(text))
        {
            // It is beyond the integers of RESP, but the text of a double can have all its digits.
            reply.Double(text);
        }
        else if (isNumber && !text.IsEmpty)
        {
            reply.Double(JsonNumbers.ToDouble(text));
        }
        else
        {
            reply.BulkOrNull(!text.IsEmpty, text);
        }
    }

    private static void WriteAsText(RespWriter reply, JsonOutcome[] outcomes)
    {
        using var text = new RespWriter { BytesMax = int.MaxValue };
        text.Raw("["u8);
        foreach (var outcome in outcomes)
        {
            text.Raw(text.Length > 1 ? ","u8 : default);
            text.Raw(outcome.Text.IsEmpty ? "null"u8 : outcome.Text.Span);
        }

        text.Raw("]"u8);
        reply.Bulk(text.Written);
    }
}
