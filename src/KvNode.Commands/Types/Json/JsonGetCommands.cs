using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The commands that answer with JSON text.</summary>
internal static class JsonGetCommands
{
    private static readonly string TooLong = $"ERR the reply would be longer than {StoreLimits.ValueBytesMax} bytes";

    public static CommandSpec[] Table { get; } =
    [
        JsonRows.Read("JSON.GET", -2, "key [INDENT indent] [NEWLINE newline] [SPACE space] [path [path ...]]", "Returns the values at paths, as JSON.", Get,
            work: static (args, view) => JsonRows.NamesRoot(args) ? 0 : JsonCost.OfPaths(args, view), namesRoot: JsonRows.NamesRoot),
        JsonRows.Read("JSON.MGET", -3, "key [key ...] path", "Returns the values at a path in several documents.", GetMany, new KeySpec(1, -2, 1), JsonCost.OfKeys,
            static args => JsonPath.NamesRoot(args[^1])),
    ];

    private static string? Get(ref ReadContext cx, WorkMeter meter)
    {
        if (ReadOptions(cx.Args, out var format, out var paths) is { } refusal)
        {
            return refusal;
        }

        var value = cx.Json(cx.Args[1]);
        if (!value.Exists)
        {
            if (!value.IsWrongType)
            {
                cx.Reply.Null();
            }

            return null;
        }

        var stored = value.Find();
        var path = paths.Count == 0 ? "."u8 : cx.Args[paths[0]];
        if (paths.Count <= 1 && format.IsCompact && JsonPath.NamesRoot(path))
        {
            WriteWhole(cx.Reply, stored, JsonPath.IsLegacy(path));
            return null;
        }

        var text = NewReply(meter);
        return (paths.Count > 1 ? AddByPath(text, new JsonText(stored.Join(), meter), cx.Args, paths) : Add(text, stored, meter, path))
            ?? Write(cx.Reply, format.IsCompact || text.IsFull ? text : format.Apply(new JsonText(text.Written, meter), NewReply(meter)));
    }

    private static string? GetMany(ref ReadContext cx, WorkMeter meter)
    {
        var error = JsonPathParser.Parse(cx.Args[^1], meter, out var path);
        var (isLegacy, text) = (JsonPath.IsLegacy(cx.Args[^1]), NewReply(meter));
        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 1; i < cx.Args.Count - 1 && error is null; i++)
        {
            var value = cx.Db.Json(cx.Args[i]);
            cx.CountLookup(value.Exists);
            var stored = value.Find();
            text.Length = 0;
            if (value.Exists && (error = JsonPathWalk.Find(stored, meter, path, out var document, out var matches)) is null && TryAdd(text, document, matches, isLegacy))
            {
                meter.Hold(text.Length);
                error = Write(cx.Reply, text);
            }
            else
            {
                cx.Reply.Null();
            }
        }

        return error;
    }

    /// <summary>Options may stand anywhere. Clients still send NOESCAPE, which asks for what is done anyway.</summary>
    /// <param name="paths">The positions of the other arguments.</param>
    private static string? ReadOptions(CommandArgs args, out JsonFormat format, out List<int> paths)
    {
        format = default;
        paths = [];
        for (var i = 2; i < args.Count; i++)
        {
            if (JsonRows.Lacks(args[i], "FORMAT") is { } error && i + 1 < args.Count)
            {
                return error;
            }

            if (format.TrySet(args[i], i + 1 < args.Count ? args[i + 1] : default))
            {
                if (++i == args.Count)
                {
                    return JsonRows.SyntaxError;
                }
            }
            else if (!Ascii.EqualsIgnoreCase(args[i], "NOESCAPE"u8))
            {
                paths.Add(i);
            }
        }

        return null;
    }

    private static JsonBuffer NewReply(WorkMeter meter) => new(meter, expectedBytes: 64, StoreLimits.ValueBytesMax);

    private static string? Write(RespWriter reply, JsonBuffer text)
    {
        reply.Bulk(text.IsFull ? default : text.Written);
        return text.IsFull ? TooLong : null;
    }

    private static void WriteWhole(RespWriter reply, StringValue document, bool isLegacy)
    {
        reply.BulkHeader(document.Length + (isLegacy ? 0 : 2));
        reply.Raw(isLegacy ? default : "["u8);
        reply.Raw(document, 0, document.Length);
        reply.Raw(isLegacy ? "\r\n"u8 : "]\r\n"u8);
    }

    /// <summary>Adds an object with a member for each path. One path with <c>$</c> makes all of them answer arrays.</summary>
    private static string? AddByPath(JsonBuffer text, JsonText document, CommandArgs args, List<int> paths)
    {
        var areLegacy = true;
        foreach (var at in paths)
        {
            areLegacy &= JsonPath.IsLegacy(args[at]);
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        text.Add("{"u8);
        foreach (var at in paths)
        {
            document.Meter.Hold(2L * args[at].Length);
            if (seen.Add(Encoding.Latin1.GetString(args[at])))
            {
                text.Separate();
                text.Add("\""u8);
                text.AddEscaped(args[at][..Math.Min(args[at].Length, CommandLimits.JsonPathBytesMax)]);
                text.Add("\":"u8);
                if (Add(text, document, args[at], areLegacy) is { } error)
                {
                    return error;
                }
            }
        }

        text.Add("}"u8);
        return null;
    }

    private static string? Add(JsonBuffer text, JsonText document, ReadOnlySpan<byte> path, bool isLegacy) =>
        JsonPathWalk.Find(document, path, out var matches) ?? (TryAdd(text, document, matches, isLegacy) ? null : JsonPath.Missing(path));

    private static string? Add(JsonBuffer text, StringValue stored, WorkMeter meter, ReadOnlySpan<byte> path) =>
        JsonPathWalk.Find(stored, meter, path, out var document, out var matches) ?? (TryAdd(text, document, matches, JsonPath.IsLegacy(path)) ? null : JsonPath.Missing(path));

    /// <returns>False: a legacy path has no match.</returns>
    private static bool TryAdd(JsonBuffer text, JsonText document, List<JsonRange> matches, bool isLegacy)
    {
        if (isLegacy)
        {
            text.Add(matches.Count == 0 ? default : document.At(matches[0]).Bytes);
            return matches.Count > 0;
        }

        text.Add("["u8);
        foreach (var match in matches)
        {
            text.Separate();
            text.Add(document.At(match).Bytes);
        }

        text.Add("]"u8);
        return true;
    }
}
