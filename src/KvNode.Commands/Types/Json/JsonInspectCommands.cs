using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The reads that answer one fact for each match, and a null for a match of another kind. A legacy path answers for its first match.</summary>
internal static class JsonInspectCommands
{
    private delegate void Fact(JsonText value, RespWriter reply);

    public static CommandSpec[] Table { get; } =
    [
        JsonRows.Read("JSON.TYPE", -2, "key [path]", "Returns the types of the values at a path.", Type),
        Row("JSON.STRLEN", "Returns the lengths of the strings at a path, in bytes.", JsonKind.String, static (value, reply) => reply.Integer(value.Unescape().Length)),
        Row("JSON.OBJKEYS", "Returns the names in the objects at a path.", JsonKind.Object, WriteNames),
        Row("JSON.OBJLEN", "Returns the sizes of the objects at a path.", JsonKind.Object, WriteCount),
        Row("JSON.ARRLEN", "Returns the lengths of the arrays at a path.", JsonKind.Array, WriteCount),
        JsonRows.Read("JSON.ARRINDEX", -4, "key path value [start [stop]]", "Returns the first index of a value in the arrays at a path, or -1.", Index),
        new ContainerCommand("JSON.DEBUG", JsonRows.Group, "Shows how a JSON document is stored.")
        {
            Level = Since.Json,
            Acl = AclCategories.Json,
            Subcommands =
            [
                JsonRows.Read("JSON.DEBUG|MEMORY", -3, "key [path]", "Returns the stored bytes of the values at a path.", Memory, KeySpec.At(2),
                    static (args, view) => JsonCost.OfOnePath(args.From(1), view)),
                CommandHelp.Row("JSON.DEBUG", JsonRows.Group, "1.0.0", Since.Json),
            ],
        },
    ];

    private static ReadCommand Row(string name, string summary, JsonKind kind, Fact fact) => JsonRows.Read(name, -2, "key [path]", summary,
        (ref cx, meter) => cx.Args.Count > 3 ? JsonRows.SyntaxError : Inspect(ref cx, meter, kind, fact, needsKey: !JsonPath.IsLegacy(JsonRows.PathOf(cx.Args))));

    private static string? Type(ref ReadContext cx, WorkMeter meter) => cx.Args.Count > 3 ? JsonRows.SyntaxError
        : Inspect(ref cx, meter, kind: null, static (value, reply) => reply.Bulk(Encoding.ASCII.GetBytes(value.TypeName)), needsKey: false);

    private static string? Memory(ref ReadContext cx, WorkMeter meter)
    {
        var value = cx.Json(cx.Args[2]);
        if (value.IsWrongType || cx.Args.Count > 4)
        {
            return value.IsWrongType ? null : JsonRows.SyntaxError;
        }

        var path = JsonRows.PathOf(cx.Args.From(1));
        var (reply, matches) = (cx.Reply, new List<JsonRange>());
        var error = value.Exists ? JsonPathWalk.Find(value.Find(), meter, path, out _, out matches) : null;
        if (JsonPath.IsLegacy(path))
        {
            reply.Integer(matches is [var first, ..] ? first.End - first.Start : 0);
            return error ?? (value.Exists && matches is [] ? JsonPath.Missing(path) : null);
        }

        reply.ArrayHeader(matches.Count);
        matches.ForEach(match => reply.Integer(match.End - match.Start));
        return error;
    }

    private static string? Index(ref ReadContext cx, WorkMeter meter)
    {
        var (start, stop) = (0L, 0L);
        return cx.Args.Count > 6 ? JsonRows.SyntaxError
            : !JsonRows.TryReadInteger(cx.Args, 4, ref start) || !JsonRows.TryReadInteger(cx.Args, 5, ref stop) ? JsonRows.NotInteger
            : JsonParser.Parse(cx.Args[3], meter, out var wanted)
                ?? Inspect(ref cx, meter, JsonKind.Array, (array, reply) => reply.Integer(IndexOf(array, new JsonText(wanted.Span, meter), start, stop)), needsKey: true);
    }

    /// <param name="kind">Null: any, for JSON.TYPE. In RESP3 that command has one more array around its reply.</param>
    /// <param name="needsKey">An absent key is an error, and not a null.</param>
    private static string? Inspect(ref ReadContext cx, WorkMeter meter, JsonKind? kind, Fact fact, bool needsKey)
    {
        var value = cx.Json(cx.Args[1]);
        if (value.IsWrongType || (needsKey && !value.Exists))
        {
            return value.IsWrongType ? null : JsonRows.NoKey;
        }

        if (kind is null && cx.Reply.Protocol == 3)
        {
            cx.Reply.ArrayHeader(1);
        }

        if (!value.Exists)
        {
            cx.Reply.Null();
            return null;
        }

        var path = JsonRows.PathOf(cx.Args);
        if (JsonPathWalk.Find(value.Find(), meter, path, out var document, out var matches) is { } error)
        {
            return error;
        }

        if (!JsonPath.IsLegacy(path))
        {
            cx.Reply.ArrayHeader(matches.Count);
            foreach (var match in matches)
            {
                _ = TryWrite(document.At(match), kind, fact, cx.Reply);
            }

            return null;
        }

        var first = document.At(matches.Count == 0 ? default : matches[0]);
        return TryWrite(first, kind, fact, cx.Reply) ? null
            : matches.Count > 0 ? $"WRONGTYPE wrong type of path value - expected {kind.ToString()!.ToLowerInvariant()} but found {first.TypeName}"
            : kind is null or JsonKind.Object ? null : JsonPath.Missing(path);
    }

    /// <returns>False: it has written a null.</returns>
    private static bool TryWrite(JsonText value, JsonKind? kind, Fact fact, RespWriter reply)
    {
        if (value.Bytes.IsEmpty || (kind is not null && value.Kind != kind))
        {
            reply.Null();
            return false;
        }

        fact(value, reply);
        return true;
    }

    private static void WriteCount(JsonText value, RespWriter reply) => reply.Integer(value.CountAt(0));

    private static void WriteNames(JsonText value, RespWriter reply)
    {
        reply.ArrayHeader(value.CountAt(0));
        foreach (var member in value.ChildrenAt(0))
        {
            value.Meter.Hold(member.Start - member.NameAt);
            reply.Bulk(value.NameOf(member).Unescape());
        }
    }

    /// <param name="stop">The first index that does not count; 0: the end.</param>
    private static int IndexOf(JsonText array, JsonText wanted, long start, long stop)
    {
        var (count, index) = (array.CountAt(0), 0);
        (start, stop) = (start < 0 ? start + count : Math.Min(start, count - 1), stop <= 0 ? stop + count : stop);
        for (var elements = array.ChildrenAt(0); index < stop && elements.MoveNext(); index++)
        {
            if (index >= start && JsonComparison.AreEqual(array.At(elements.Current), wanted, isStrict: true))
            {
                return index;
            }
        }

        return -1;
    }
}
