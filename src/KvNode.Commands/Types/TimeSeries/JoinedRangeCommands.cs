using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The reads that join the ranges of named series by their times.</summary>
internal static class JoinedRangeCommands
{
    private const int KeysAt = 2;

    public static CommandSpec[] Table { get; } =
    [
        Row("TS.NRANGE", "Returns a range of several series, with one row of values for each time.", isReverse: false),
        Row("TS.NREVRANGE", "Returns the same as TS.NRANGE, from the newest to the oldest.", isReverse: true),
    ];

    private static ReadCommand Row(string name, string summary, bool isReverse) =>
        new(name, -5, KeySpec.None, CommandFlags.MovableKeys, SeriesRows.Group, summary, (ref ReadContext cx) => Range(ref cx, isReverse))
        {
            Syntax = $"numkeys key [key ...] from to {SeriesReadCommands.SampleOptions} [AGGREGATION aggregators [aggregators ...] duration] {SeriesReadCommands.BucketOptions}",
            Complexity = "O(K*M) where K is the number of keys, and M that of the different times in their ranges.",
            Level = Since.BloomsAndTimeSeries,
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { CountAt = 1 },
            Cost = new() { LeavesItems = true, Work = Estimate },
        };

    /// <summary>Each sample may make a row of its own, with a value for each key.</summary>
    private static long Estimate(CommandArgs args, KeyspaceView view)
    {
        if (!CommandNumbers.TryParse(args[1], out var keys) || keys > Math.Min(args.Count - KeysAt - 2, CommandLimits.SeriesJoinedKeysMax))
        {
            return 0;
        }

        var cost = 0L;
        for (var i = 0; i < keys && cost <= CommandLimits.PromptCostMax; i++)
        {
            cost += keys * SeriesReadCommands.EstimateRange(args, view, KeysAt + i, rangeAt: KeysAt + (int)keys);
        }

        return cost;
    }

    private static IEnumerator<Pause>? Range(ref ReadContext cx, bool isReverse)
    {
        if (!TryCountKeys(cx.Args, cx.Reply, out var keys))
        {
            return null;
        }

        var query = new SeriesQuery { IsReverse = isReverse, Keys = keys, Level = cx.Level };
        if (!query.TryParseRange(cx.Args, KeysAt + keys, cx.Reply))
        {
            return null;
        }

        var walks = new RangeWalk[keys];
        for (var i = 0; i < keys; i++)
        {
            if (!SeriesReadCommands.IsThere(ref cx, KeysAt + i))
            {
                return null;
            }

            walks[i] = new RangeWalk(cx.Db, cx.Args[KeysAt + i].ToArray(), query, i);
        }

        if (Array.Exists(walks, static walk => walk.HasTooManyBuckets()))
        {
            cx.Reply.Error(SeriesReadCommands.TooManyBuckets);
            return null;
        }

        return RangeReply.Begin(cx.Reply, Join(walks, query, cx.Db), nestsValues: true);
    }

    /// <returns>False after the error has been written.</returns>
    private static bool TryCountKeys(CommandArgs args, RespWriter reply, out int keys)
    {
        keys = 0;
        if (!CommandNumbers.TryParse(args[1], out var count) || count <= 0)
        {
            return reply.Refuse("ERR TSDB: numkeys must be a positive integer"u8);
        }

        if (count > args.Count - KeysAt - 2)
        {
            return RespError.WrongArity(reply, args[0]);
        }

        if (count > CommandLimits.SeriesJoinedKeysMax)
        {
            return reply.Refuse(RespError.Compose("ERR TSDB: numkeys must be at most "u8, CommandLimits.SeriesJoinedKeysMax, ""u8));
        }

        keys = (int)count;
        return true;
    }

    /// <summary>Merges the walks. A row has the values of all keys in their order, and NaNs for a key without a result at its time.</summary>
    private static IEnumerable<RangeResult> Join(RangeWalk[] walks, SeriesQuery query, KeyspaceView db)
    {
        var row = new double[walks.Sum(static walk => walk.Width)];
        var results = Array.ConvertAll(walks, static walk => walk.Results().GetEnumerator());
        try
        {
            var hasResult = Array.ConvertAll(results, static result => result.MoveNext());
            for (var left = query.Count; left > 0 && NextTime(results, hasResult, query.IsReverse) is { } time; left--)
            {
                db.Meter.Compute(row.Length);
                Array.Fill(row, Sample.NaN);
                var at = 0;
                for (var i = 0; i < walks.Length; i++)
                {
                    if (hasResult[i] && results[i].Current.Time == time)
                    {
                        results[i].Current.Values.CopyTo(row, at);
                        hasResult[i] = results[i].MoveNext();
                    }

                    at += walks[i].Width;
                }

                yield return new RangeResult(time, row);
            }
        }
        finally
        {
            Array.ForEach(results, static result => result.Dispose());
        }
    }

    /// <returns>Null when all walks have ended.</returns>
    private static long? NextTime(IEnumerator<RangeResult>[] results, bool[] hasResult, bool isReverse)
    {
        long? next = null;
        for (var i = 0; i < results.Length; i++)
        {
            if (hasResult[i])
            {
                var time = results[i].Current.Time;
                next = isReverse ? Math.Max(time, next ?? time) : Math.Min(time, next ?? time);
            }
        }

        return next;
    }
}
