using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>TS.READ, by which a client follows the end of a series.</summary>
/// <remarks>With BLOCK and too few samples the read answers a null, which makes its client wait and which the client never sees.
/// When the time is over or the key goes, the same read without BLOCK gives the answer.</remarks>
internal static class SeriesTailCommand
{
    private const int CursorAt = 2;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("TS.READ", -3, KeySpec.At(1), CommandFlags.Blocking, SeriesRows.Group, "Returns the samples from a time on, and may wait for them.", Read)
        {
            Syntax = "key timestamp [BLOCK milliseconds min-count] [MAX_COUNT max-count]",
            Complexity = "O(log(N)+M) where N is the number of samples of the series, and M that of the reply.",
            Level = Since.BloomsAndTimeSeries,
            Cost = new() { LeavesItems = true, Work = Estimate },
            Wait = new(SeriesType.Tag, TryReadTime, CountAnswers)
            {
                ReadOfKey = static (args, _) => args,
                Fix = FixCursor,
                LastRead = WithoutBlock,
            },
        },
    ];

    private static IEnumerator<Pause>? Read(ref ReadContext cx)
    {
        if (Request.Parse(cx.Args, out var request) is { IsEmpty: false } error)
        {
            cx.Reply.Error(error);
            return null;
        }

        var series = cx.Db.Series(cx.Args[1]);
        cx.CountLookup(series.Exists);
        if (series.IsWrongType)
        {
            cx.Reply.Error(RespError.WrongType);
            return null;
        }

        var from = TimeOf(cx.Args[CursorAt], series.Head);
        if (!Has(ref series, from, request.CountMin))
        {
            if (cx.IsInScript || cx.ScriptBudget is not null)
            {
                cx.Reply.Error("TSDB: blocking TS.READ (with BLOCK) is not allowed inside MULTI, EVAL, or a deny-blocking context"u8);
            }
            else
            {
                cx.Reply.NullArray();
            }

            return null;
        }

        var results = from is { } time ? new RangeWalk(cx.Db, cx.Args[1].ToArray(), SeriesQuery.Since(time, request.CountMax)).Results() : [];
        return RangeReply.Begin(cx.Reply, results);
    }

    /// <summary>The first time that a cursor takes: <c>+</c> begins at the newest sample, and <c>$</c> behind it.</summary>
    /// <returns>Null: no time lies behind that of the newest sample.</returns>
    private static long? TimeOf(ReadOnlySpan<byte> cursor, in SeriesHead head) => cursor switch
    {
        [(byte)'+'] => head.Last.Time,
        [(byte)'$'] when head.Last.Time == long.MaxValue => null,
        [(byte)'$'] when head.Count > 0 => head.Last.Time + 1,
        _ => SeriesRows.TryParseTime(cursor, out var time) ? time : 0,
    };

    /// <summary>The series has at least so many samples from a time on.</summary>
    private static bool Has(ref SeriesValue series, long? from, long count)
    {
        if (count == 0)
        {
            return true;
        }

        // Most looks end here: too few samples exist, or too few milliseconds have passed.
        if (from is not { } first || series.Head.Count < count || series.Head.Last.Time - first < count - 1)
        {
            return false;
        }

        using var samples = series.Scan(first, long.MaxValue);
        while (count > 0 && samples.Next() is { Count: > 0 } run)
        {
            count -= run.Count;
        }

        return count <= 0;
    }

    /// <summary>A read that must wait counts as short, because a long read never waits.</summary>
    private static long Estimate(CommandArgs args, KeyspaceView view)
    {
        if (!Request.Parse(args, out var request).IsEmpty)
        {
            return 0;
        }

        var series = view.Series(args[1]);
        var from = TimeOf(args[CursorAt], series.Head);
        var ofReply = SeriesReadCommands.BlockCost + (Math.Min(request.CountMax, int.MaxValue) * SeriesReadCommands.SampleCost);
        var cost = Math.Min(ofReply, SeriesReadCommands.Estimate(view, args[1], from ?? long.MaxValue, long.MaxValue));
        return cost <= CommandLimits.PromptCostMax || Has(ref series, from, request.CountMin) ? cost : CommandLimits.PromptCostMax;
    }

    private static bool TryReadTime(CommandArgs args, out long milliseconds)
    {
        var isRight = Request.Parse(args, out var request).IsEmpty;
        milliseconds = request.BlockMs;
        return isRight && request.CountMin > 0;
    }

    /// <summary>A key of another type has an error to answer.</summary>
    private static long CountAnswers(KeyspaceView view, ReadOnlySpan<byte> key, byte[][] args)
    {
        var series = view.Series(key);
        return series.IsWrongType || Has(ref series, TimeOf(args[CursorAt], series.Head), CountMinOf(args)) ? 1 : 0;
    }

    /// <summary>The cursors <c>+</c> and <c>$</c> mean the newest sample at the moment when the command came.</summary>
    private static byte[][] FixCursor(byte[][] args, KeyspaceView view)
    {
        byte[][] words = [.. args];
        if (TimeOf(args[CursorAt], view.Series(args[1]).Head) is { } time)
        {
            words[CursorAt] = TextOf(time);
        }

        return words;
    }

    /// <summary>The count keeps the reply short if many samples come at the last moment.</summary>
    private static byte[][] WithoutBlock(byte[][] args) => [args[0], args[1], args[CursorAt], "MAX_COUNT"u8.ToArray(), TextOf(CountMinOf(args))];

    private static byte[] TextOf(long number) => CommandNumbers.Text(number, stackalloc byte[CommandNumbers.TextBytesMax]).ToArray();

    /// <summary>The arguments are right, and have BLOCK: the command waits.</summary>
    private static long CountMinOf(byte[][] args)
    {
        var blockAt = Array.FindIndex(args, CursorAt + 1, static word => Ascii.EqualsIgnoreCase(word, "BLOCK"u8));
        _ = CommandNumbers.TryParse(args[blockAt + 2], out var count);
        return count;
    }

    /// <param name="CountMin">0 without BLOCK.</param>
    private readonly record struct Request(long BlockMs, long CountMin, long CountMax)
    {
        /// <returns>The error; empty when the arguments are right.</returns>
        public static ReadOnlySpan<byte> Parse(CommandArgs args, out Request request)
        {
            request = default;
            if (!TryFindOptions(args, out var blockAt, out var countAt))
            {
                return "ERR wrong number of arguments for 'ts.read' command"u8;
            }

            var (blockMs, countMin, countMax) = (0L, 0L, long.MaxValue);
            if (blockAt > 0 && (!SeriesRows.TryParseTime(args[blockAt + 1], out blockMs) || !CommandNumbers.TryParse(args[blockAt + 2], out countMin)))
            {
                return "TSDB: BLOCK milliseconds must be a non-negative integer"u8;
            }

            if (blockAt > 0 && countMin <= 0)
            {
                return "TSDB: BLOCK min_count must be a positive integer"u8;
            }

            if (countAt > 0 && (!CommandNumbers.TryParse(args[countAt + 1], out countMax) || countMax <= 0))
            {
                return "TSDB: MAX_COUNT must be a positive integer"u8;
            }

            if (countMin > countMax)
            {
                return "TSDB: BLOCK min_count must be <= MAX_COUNT"u8;
            }

            if (countMin > CommandLimits.SeriesAwaitedSamplesMax)
            {
                return RespError.Compose("TSDB: BLOCK min_count must be at most "u8, CommandLimits.SeriesAwaitedSamplesMax, ""u8);
            }

            request = new Request(blockMs, countMin, countMax);
            var isCursor = args[CursorAt] is [(byte)'-' or (byte)'+' or (byte)'$'] || SeriesRows.TryParseTime(args[CursorAt], out _);
            return isCursor ? default : "TSDB: invalid timestamp"u8;
        }

        /// <summary>Finds the position of each option; 0: it is absent.</summary>
        /// <returns>False if a word is no option, or an option is repeated or incomplete.</returns>
        private static bool TryFindOptions(CommandArgs args, out int blockAt, out int countAt)
        {
            (blockAt, countAt) = (0, 0);
            var at = CursorAt + 1;
            while (at < args.Count)
            {
                if (blockAt == 0 && Ascii.EqualsIgnoreCase(args[at], "BLOCK"u8))
                {
                    blockAt = at;
                    at += 3;
                }
                else if (countAt == 0 && Ascii.EqualsIgnoreCase(args[at], "MAX_COUNT"u8))
                {
                    countAt = at;
                    at += 2;
                }
                else
                {
                    return false;
                }
            }

            return at == args.Count;
        }
    }
}
