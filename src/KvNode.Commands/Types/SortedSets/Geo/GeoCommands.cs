using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>Places on earth: members of a sorted set whose scores are cells of a map.</summary>
internal static class GeoCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("GEOADD", -5, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "geo", "Adds places to a sorted set; returns how many are new.", Add)
        {
            Syntax = "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
            Complexity = "O(M*log(N)) where N is the number of members and M that of members named.",
            Since = "3.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Cost = new() { LeavesItems = true, Records = SortedSetRecords.Members(step: 3) },
            Event = KeyEvent.Plain("zadd"),
        },
        Read("GEODIST", -4, "key member1 member2 [M | KM | FT | MI]", "Returns the distance between two members.", Distance),
        Read("GEOHASH", -2, "key [member [member ...]]", "Returns the names of places by which other programs know them.",
            static (ref cx) => ReadEach(ref cx, static (reply, point) => reply.Bulk(GeoCell.StandardHashOf(point)), isArray: false)),
        Read("GEOPOS", -2, "key [member [member ...]]", "Returns the longitudes and latitudes of members.",
            static (ref cx) => ReadEach(ref cx, GeoUnit.WritePoint, isArray: true)),
    ];

    private static ReadCommand Read(string name, int arity, string syntax, string summary, ReadHandler run) =>
        new(name, arity, KeySpec.At(1), CommandFlags.None, "geo", summary, run)
        {
            Syntax = syntax,
            Complexity = "O(N) where N is the number of members named.",
            Since = "3.2.0",
            Cost = new() { LeavesItems = true, Records = RecordFinders.Members(first: 2) },
        };

    private static void Add(ref WriteContext cx)
    {
        var rules = MemberAdder.ReadRules(cx.Args, AddRules.OnlyNew | AddRules.OnlyOld | AddRules.CountsChanges, out var at);
        if (cx.Args.Count == at || (cx.Args.Count - at) % 3 != 0 || rules.HasFlag(AddRules.OnlyNew | AddRules.OnlyOld))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        for (var i = at; i < cx.Args.Count; i += 3)
        {
            if (!GeoUnit.TryReadPoint(cx.Args, i, cx.Reply, out _))
            {
                return;
            }
        }

        var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        var adder = new MemberAdder(rules);
        for (var i = at; i < cx.Args.Count; i += 3)
        {
            _ = GeoUnit.TryReadPoint(cx.Args, i, cx.Reply, out var point);
            _ = adder.TryAdd(ref set, cx.Args[i + 2], GeoCell.Of(point).Number);
        }

        cx.Db.NameChanges(adder.Changes);
        set.Dispose();
        cx.Reply.Integer(adder.Count);
    }

    private static void Distance(ref ReadContext cx)
    {
        var meters = 1.0;
        if (cx.Args.Count == 5 && !GeoUnit.TryRead(cx.Args[4], cx.Reply, out meters))
        {
            return;
        }

        if (cx.Args.Count > 5)
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        if (!set.TryGetScore(cx.Args[2], out var first) || !set.TryGetScore(cx.Args[3], out var second))
        {
            cx.Reply.Null();
            return;
        }

        GeoUnit.WriteDistance(cx.Reply, GeoCell.PointOf(first).DistanceTo(GeoCell.PointOf(second)) / meters);
    }

    private static void ReadEach(ref ReadContext cx, Action<RespWriter, GeoPoint> write, bool isArray)
    {
        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            if (set.TryGetScore(cx.Args[i], out var score))
            {
                write(cx.Reply, GeoCell.PointOf(score));
            }
            else if (isArray)
            {
                cx.Reply.NullArray();
            }
            else
            {
                cx.Reply.Null();
            }
        }
    }
}
