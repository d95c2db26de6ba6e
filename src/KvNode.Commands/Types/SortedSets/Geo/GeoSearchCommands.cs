using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>Searches for the members around a place.</summary>
internal static class GeoSearchCommands
{
    private const string Units = "<M | KM | FT | MI>";
    private const string Options = "[WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC]";
    private const string Stores = "[STORE store-key | STOREDIST store-key]";
    private const string From = "<FROMMEMBER member | FROMLONLAT longitude latitude>";
    private const string By = $"<BYRADIUS radius {Units} | BYBOX width height {Units}>";
    private const string Area = $"<{From} {By} | BYPOLYGON num-vertices longitude latitude longitude latitude longitude latitude [longitude latitude ...]>";
    private const string Cost = "O(N+M*log(M)) where N is the number of members in the cells around the area and M that of members found.";

    // To look at a member costs as much as so many bytes of a value, and to compute its distance as well.
    private const int MemberCost = 256;
    private const int Level1MemberCost = 1024;

    // The estimate counts so many members one by one.
    private const int CountedMax = 4096;

    public static CommandSpec[] Table { get; } =
    [
        Write("GEORADIUS", -6, $"key longitude latitude radius {Units} {Options} {Stores}", "Returns or stores the members in a circle around a place.", GeoForm.Place),
        Write("GEORADIUSBYMEMBER", -5, $"key member radius {Units} {Options} {Stores}", "Returns or stores the members in a circle around a member.", GeoForm.Member),
        Read("GEORADIUS_RO", -6, $"key longitude latitude radius {Units} {Options}", "Returns the members in a circle around a place.", "3.2.10", GeoForm.Place),
        Read("GEORADIUSBYMEMBER_RO", -5, $"key member radius {Units} {Options}", "Returns the members in a circle around a member.", "3.2.10", GeoForm.Member),
        Read("GEOSEARCH", -7, $"key {Area} [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]",
            "Returns the members in a circle, a rectangle or a polygon.", "6.2.0", GeoForm.Search),
        new WriteCommand("GEOSEARCHSTORE", -8, new KeySpec(1, 2, 1), CommandFlags.DenyOutOfSpace, "geo",
            "Stores the members in a circle, a rectangle or a polygon; returns how many that are.", static (ref cx) => Store(ref cx, GeoForm.SearchAndStore))
        {
            Syntax = $"destination source {Area} [ASC | DESC] [COUNT count [ANY]] [STOREDIST]",
            Complexity = Cost,
            Since = "6.2.0",
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access },
            Cost = new() { LeavesItems = true, Work = static (args, db) => Estimate(args, db, GeoForm.SearchAndStore), Records = RecordsOf(GeoForm.SearchAndStore) },
            Level1 = new() { Work = static (args, db) => Estimate(args, db, GeoForm.SearchAndStore, ClusterLevel.First) },
            Event = KeyEvent.Plain("geosearchstore"),
        },
    ];

    private static ReadCommand Read(string name, int arity, string syntax, string summary, string since, GeoForm form) =>
        new(name, arity, KeySpec.At(1), CommandFlags.None, "geo", summary, (ref cx) => Return(ref cx, form))
        {
            Syntax = syntax,
            Complexity = Cost,
            Since = since,
            Cost = new() { LeavesItems = true, Work = (args, db) => Estimate(args, db, form) },
            Level1 = new() { Work = (args, db) => Estimate(args, db, form, ClusterLevel.First) },
        };

    /// <summary>The option STORE makes writes of them.</summary>
    private static WriteCommand Write(string name, int arity, string syntax, string summary, GeoForm form) =>
        new(name, arity, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.MovableKeys, "geo", summary, (ref cx) => Store(ref cx, form))
        {
            Syntax = syntax,
            Complexity = Cost,
            Since = "3.2.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { TargetWordFrom = 5 },
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = (args, db) => Estimate(args, db, form), Records = RecordsOf(form) },
            Level1 = new() { Work = (args, db) => Estimate(args, db, form, ClusterLevel.First) },
            Event = KeyEvent.Plain("georadiusstore"),
        };

    private static RecordFinder RecordsOf(GeoForm form) => (args, keyAt, db) =>
    {
        var request = new GeoRequest(form, mayStore: true, ClusterLevel.OfThisProgram);
        using var error = new RespWriter();
        using var set = db.SortedSet(args[keyAt]);
        if (keyAt == request.KeyAt && set.Exists && request.TryRead(args, set, error))
        {
            foreach (var cell in request.Area.FindCells())
            {
                set.Scan(cell.Scores).Warm(request.IsAny ? request.Count : long.MaxValue);
            }
        }
    };

    private static long Estimate(CommandArgs args, KeyspaceView db, GeoForm form, int level = ClusterLevel.OfThisProgram)
    {
        var request = new GeoRequest(form, mayStore: true, level);
        using var error = new RespWriter();
        using var set = db.SortedSet(args[request.KeyAt]);
        if (set.IsWrongType || !set.Exists || !request.TryRead(args, set, error))
        {
            return 0;
        }

        var count = 0L;
        foreach (var cell in request.Area.FindCells())
        {
            using var members = set.Scan(cell.Scores);
            while (count < CountedMax && members.MoveNext())
            {
                count++;
            }
        }

        return (count < CountedMax ? count : set.Count) * ((level == ClusterLevel.First ? Level1MemberCost : MemberCost) + request.Vertices);
    }

    private static IEnumerator<Pause>? Return(ref ReadContext cx, GeoForm form)
    {
        var request = new GeoRequest(form, mayStore: false, cx.Level);
        using var set = cx.SortedSet(cx.Args[request.KeyAt]);
        return set.IsWrongType || !request.TryRead(cx.Args, set, cx.Reply) ? null
            : Answer(cx.Reply, request, FoundPlaces.Find(set, request, cx.Reply.BytesMax, cx.Db.Meter));
    }

    private static void Store(ref WriteContext cx, GeoForm form)
    {
        var request = new GeoRequest(form, mayStore: true, cx.Level);
        using var source = cx.SortedSet(cx.Args[request.KeyAt]);
        if (source.IsWrongType || !request.TryRead(cx.Args, source, cx.Reply))
        {
            return;
        }

        FoundPlaces found;
        try
        {
            found = FoundPlaces.Find(source, request, ProtocolLimits.ReplyBytesMax, cx.Db.Meter);
        }
        catch (ReplyTooLargeException)
        {
            _ = cx.Reply.RefuseOverLimit("ERR the members are too long together"u8);
            return;
        }

        if (request.TargetAt == 0)
        {
            Answer(cx.Reply, request, found).WriteAll();
            return;
        }

        _ = cx.Db.Remove(cx.Args[request.TargetAt]);
        using var target = cx.Db.SortedSet(cx.Args[request.TargetAt]);
        using var fill = cx.Db.Fill();
        for (var i = 0; i < found.Count; i++)
        {
            target.Add(found[i], request.StoresDistance ? found.DistanceOf(i) / request.Unit : found.ScoreOf(i));
        }

        cx.Reply.Integer(target.Count);
    }

    private static IEnumerator<Pause> Answer(RespWriter reply, GeoRequest request, FoundPlaces found)
    {
        var parts = 1 + (request.WithDistance ? 1 : 0) + (request.WithHash ? 1 : 0) + (request.WithPlace ? 1 : 0);
        reply.ArrayHeader(found.Count);
        for (var i = 0; i < found.Count; i++)
        {
            if (parts > 1)
            {
                reply.ArrayHeader(parts);
            }

            reply.Bulk(found[i]);
            if (request.WithDistance)
            {
                GeoUnit.WriteDistance(reply, found.DistanceOf(i) / request.Unit);
            }

            if (request.WithHash)
            {
                reply.Integer((long)found.ScoreOf(i));
            }

            if (request.WithPlace)
            {
                GeoUnit.WritePoint(reply, GeoCell.PointOf(found.ScoreOf(i)));
            }

            yield return default;
        }
    }
}
