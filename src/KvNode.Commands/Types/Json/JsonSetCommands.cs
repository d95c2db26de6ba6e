using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The commands that put values of any kind into a document, or take them out.</summary>
internal static class JsonSetCommands
{
    private const int TripleWords = 3;

    private enum Mode
    {
        Always,
        IfAbsent,
        IfPresent,
        Merge,
    }

    public static CommandSpec[] Table { get; } =
    [
        JsonRows.Write("JSON.SET", -4, "key path value [NX | XX]", "Sets a JSON document, or the values at a path.", Set),
        JsonRows.Write("JSON.MSET", -4, "key path value [key path value ...]", "Sets values in several JSON documents, in one step.", SetMany,
            keys: KeySpec.From(1, TripleWords), work: JsonCost.OfTriples),
        JsonRows.Write("JSON.MERGE", -4, "key path value", "Applies a merge patch to the values at a path.",
            static (ref cx) => cx.Args.Count > 4 ? RefuseOption(cx.Args[4]) : Set(ref cx, Mode.Merge)),
        DeleteRow("JSON.DEL", "Deletes the values at a path; returns how many."),
        DeleteRow("JSON.FORGET", "The same as JSON.DEL."),
        JsonRows.Write("JSON.CLEAR", -2, "key [path]", "Empties arrays and objects, and sets numbers to 0; returns how many.",
            static (ref cx) => Remove(ref cx, clears: true), removes: true),
    ];

    private static WriteCommand DeleteRow(string name, string summary) =>
        JsonRows.Write(name, -2, "key [path]", summary, static (ref cx) => Remove(ref cx, clears: false), removes: true, events: KeyEvent.Emptying("json.del"));

    private static string RefuseOption(ReadOnlySpan<byte> word) => JsonRows.Lacks(word, "FORMAT") ?? JsonRows.Lacks(word, "FPHA") ?? JsonRows.SyntaxError;

    private static string? Set(ref WriteContext cx)
    {
        var word = cx.Args.Count > 4 ? cx.Args[4] : default;
        var mode = Ascii.EqualsIgnoreCase(word, "NX"u8) ? Mode.IfAbsent : Ascii.EqualsIgnoreCase(word, "XX"u8) ? Mode.IfPresent : Mode.Always;
        var words = mode == Mode.Always ? 4 : 5;
        return cx.Args.Count > words ? RefuseOption(cx.Args[words]) : Set(ref cx, mode);
    }

    private static string? Set(ref WriteContext cx, Mode mode)
    {
        var value = cx.Json(cx.Args[1]);
        if (value.IsWrongType)
        {
            return null;
        }

        if (Put(ReadOld(value.Find(), cx.Db.Meter, cx.Args[2], mode), cx.Args[2], cx.Args[3], mode, out var changed) is { } error)
        {
            return error;
        }

        if (!changed.IsEmpty)
        {
            value.Store(changed.Span);
        }

        Answer(cx.Reply, isSet: !changed.IsEmpty);
        return null;
    }

    /// <summary>Makes all documents before it stores one, so that an error changes nothing. As in RedisJSON, an absent parent skips only its own value.</summary>
    private static string? SetMany(ref WriteContext cx)
    {
        if (cx.Args.Count % TripleWords != 1)
        {
            _ = RespError.WrongArity(cx.Reply, cx.Args[0]);
            return null;
        }

        var drafts = new OrderedDictionary<string, (int KeyAt, ReadOnlyMemory<byte> Text)>(StringComparer.Ordinal);
        var areAllSet = true;
        for (var i = 1; i < cx.Args.Count; i += TripleWords)
        {
            var value = cx.Json(cx.Args[i]);
            if (value.IsWrongType)
            {
                return null;
            }

            var key = Encoding.Latin1.GetString(cx.Args[i]);
            var document = drafts.TryGetValue(key, out var draft) ? new JsonText(draft.Text.Span, cx.Db.Meter) : ReadOld(value.Find(), cx.Db.Meter, cx.Args[i + 1], Mode.Always);
            if (Put(document, cx.Args[i + 1], cx.Args[i + 2], Mode.Always, out var changed) is { } error)
            {
                return error;
            }

            if (changed.IsEmpty)
            {
                areAllSet = false;
                continue;
            }

            cx.Db.Meter.Release(draft.Text.Length);
            drafts[key] = (i, changed);
        }

        foreach (var (keyAt, text) in drafts.Values)
        {
            cx.Db.Json(cx.Args[keyAt]).Store(text.Span);
        }

        Answer(cx.Reply, areAllSet);
        return null;
    }

    /// <summary>A new root needs to know only that there is a document, so a compressed one is not decoded.</summary>
    private static JsonText ReadOld(StringValue stored, WorkMeter meter, ReadOnlySpan<byte> path, Mode mode) =>
        new(stored.Length > 0 && mode != Mode.Merge && JsonPath.NamesRoot(path) ? "null"u8 : stored.Join(), meter);

    private static void Answer(RespWriter reply, bool isSet)
    {
        if (isSet)
        {
            reply.Ok();
        }
        else
        {
            reply.Null();
        }
    }

    /// <param name="document">Empty: the key is absent.</param>
    /// <param name="changed">Empty: the condition fails, or the parent is absent.</param>
    private static string? Put(JsonText document, ReadOnlySpan<byte> pathText, ReadOnlySpan<byte> source, Mode mode, out ReadOnlyMemory<byte> changed)
    {
        changed = default;
        ReadOnlyMemory<byte> text = default;
        if ((JsonPathParser.Parse(pathText, document.Meter, out var path) ?? JsonParser.Parse(source, document.Meter, out text)) is { } error)
        {
            return error;
        }

        if (document.Bytes.IsEmpty || (path.IsRoot && mode != Mode.Merge))
        {
            changed = mode == (document.Bytes.IsEmpty ? Mode.IfPresent : Mode.IfAbsent) ? default : text;
            return path.IsRoot || changed.IsEmpty ? null : "ERR new objects must be created at the root";
        }

        var edits = new JsonEdits(document.Meter);
        return JsonPathWalk.Find(document, path, out var matches)
            ?? (mode == (matches.Count == 0 ? Mode.IfPresent : Mode.IfAbsent) ? null
                : matches.Count == 0 ? AddMember(document, path, text.Span, edits)
                : ReplaceAll(document, matches, text, mode, edits))
            ?? edits.Apply(document.Bytes, out changed);
    }

    private static string? AddMember(JsonText document, JsonPath path, ReadOnlySpan<byte> text, JsonEdits edits)
    {
        if (!path.IsSingular || path.Segments[^1].Selectors[0] is not PathSelector.Name name)
        {
            return path.IsSingular ? "ERR array index out of range" : "ERR wrong static path";
        }

        _ = JsonPathWalk.Find(document, new JsonPath(path.Segments[..^1]), out var parents);
        if (parents is [var parent] && document.At(parent).Kind == JsonKind.Object)
        {
            document.Meter.Hold(text.Length);
            edits.Insert(parent.End - 1, (byte[])[.. name.Text, (byte)':', .. text]);
        }

        return null;
    }

    private static string? ReplaceAll(JsonText document, List<JsonRange> matches, ReadOnlyMemory<byte> text, Mode mode, JsonEdits edits)
    {
        foreach (var match in matches)
        {
            var merged = mode == Mode.Merge ? new JsonBuffer(document.Meter, match.End - match.Start + text.Length) : null;
            if (merged is not null)
            {
                Merge(document.At(match), new JsonText(text.Span, document.Meter), merged);
                if (merged.IsFull)
                {
                    return JsonBuffer.TooLong;
                }
            }

            edits.Replace(match.Start, match.End, merged?.Memory ?? text);
        }

        return null;
    }

    /// <summary>Applies a patch of RFC 7396.</summary>
    /// <param name="old">Empty: there is no such member.</param>
    private static void Merge(JsonText old, JsonText patch, JsonBuffer target)
    {
        if (patch.Kind != JsonKind.Object)
        {
            target.Add(patch.Bytes);
            return;
        }

        var changes = patch.MembersByName();
        var members = (old.Bytes is [(byte)'{', ..] ? old : new JsonText("{}"u8, old.Meter)).MembersByName();
        foreach (var name in changes.Keys)
        {
            _ = members.TryAdd(name, default);
        }

        target.Add("{"u8);
        foreach (var (name, member) in members)
        {
            if (!changes.TryGetValue(name, out var change))
            {
                target.Separate();
                target.Add(old.Bytes[member.NameAt..member.End]);
            }
            else if (patch.At(change).Kind != JsonKind.Null)
            {
                target.Separate();
                target.Add(patch.Bytes[change.NameAt..change.Start]);
                Merge(old.At(member), patch.At(change), target);
            }
        }

        target.Add("}"u8);
    }

    private static string? Remove(ref WriteContext cx, bool clears)
    {
        if ((JsonPathParser.Parse(JsonRows.PathOf(cx.Args), cx.Db.Meter, out var path) ?? (cx.Args.Count > 3 ? JsonRows.SyntaxError : null)) is { } error)
        {
            return error;
        }

        var value = cx.Json(cx.Args[1]);
        if (value.IsWrongType || (clears && !value.Exists))
        {
            return value.IsWrongType ? null : JsonRows.NoKey;
        }

        if (!clears && (path.IsRoot || !value.Exists))
        {
            cx.Reply.Integer(value.Exists && cx.Db.Remove(cx.Args[1]) ? 1 : 0);
            return null;
        }

        var document = value.Read(cx.Db.Meter);
        if (JsonPathWalk.Find(document, path, out var matches) is { } tooMany)
        {
            return tooMany;
        }

        var edits = new JsonEdits(document.Meter);
        foreach (var match in matches)
        {
            var old = document.At(match);
            if (!clears)
            {
                edits.Remove(match.NameAt, match.End);
            }
            else if (old.Kind is JsonKind.Array or JsonKind.Object && old.Bytes.Length > 2)
            {
                edits.Remove(match.Start + 1, match.End - 1);
            }
            else if (old.Kind == JsonKind.Number && old.Bytes.ContainsAnyExcept("-0."u8))
            {
                edits.Replace(match.Start, match.End, "0"u8.ToArray());
            }
        }

        // The document only shrinks, so it stays within the limits.
        _ = edits.Apply(document.Bytes, out var changed);
        if (!clears && changed.Span is [(byte)'[' or (byte)'{', _])
        {
            _ = cx.Db.Remove(cx.Args[1]);
        }
        else if (!changed.IsEmpty)
        {
            value.Store(changed.Span);
        }

        cx.Reply.Integer(edits.Applied);
        return null;
    }
}
