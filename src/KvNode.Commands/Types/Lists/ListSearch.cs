using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>LPOS.</summary>
internal static class ListSearch
{
    public static void Run(ref ReadContext cx)
    {
        if (!TryReadOptions(cx.Args, cx.Reply, out var options))
        {
            return;
        }

        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        var isFromEnd = options.Rank < 0;
        var looked = options.LengthMax == 0 ? list.Count : Math.Min(options.LengthMax, list.Count);
        var before = Math.Abs(options.Rank) - 1;
        var most = options.Count switch { < 0 => 1, 0 => long.MaxValue, var count => count };
        var found = new List<long>();
        using var elements = list.Scan(isFromEnd ? list.Count - looked : 0, looked, isFromEnd);
        for (var steps = 0L; found.Count < most && elements.MoveToValue(cx.Args[2], ref steps);)
        {
            if (--before < 0)
            {
                cx.Db.Meter.Hold(sizeof(long));
                found.Add(isFromEnd ? list.Count - steps : steps - 1);
            }
        }

        Write(cx.Reply, found, isArray: options.Count >= 0);
    }

    public static long Estimate(CommandArgs args, KeyspaceView view)
    {
        using var nobody = new RespWriter();
        return TryReadOptions(args, nobody, out var options) ? ListCost.OfSearch(view, args[1], options.LengthMax == 0 ? long.MaxValue : options.LengthMax) : 0;
    }

    private static void Write(RespWriter reply, List<long> found, bool isArray)
    {
        if (isArray)
        {
            reply.ArrayHeader(found.Count);
        }
        else if (found.Count == 0)
        {
            reply.Null();
        }

        foreach (var index in found)
        {
            reply.Integer(index);
        }
    }

    private static bool TryReadOptions(CommandArgs args, RespWriter reply, out Options options)
    {
        options = new Options(Rank: 1, Count: -1, LengthMax: 0);
        for (var i = 3; i < args.Count; i += 2)
        {
            if (i + 1 == args.Count)
            {
                return reply.Refuse(RespError.Syntax);
            }

            if (!TryReadOption(args[i], args[i + 1], reply, ref options))
            {
                return false;
            }
        }

        return true;
    }

    private static bool TryReadOption(ReadOnlySpan<byte> name, ReadOnlySpan<byte> text, RespWriter reply, ref Options options)
    {
        if (Ascii.EqualsIgnoreCase(name, "RANK"u8))
        {
            if (!CommandNumbers.TryParse(text, out var rank))
            {
                return reply.Refuse(RespError.NotInteger);
            }

            if (rank == 0)
            {
                return reply.Refuse("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "u8
                    + "or use negative to start from the end of the list"u8);
            }

            // Redis takes the least number, which has no positive form, for the last match.
            options = options with { Rank = rank == long.MinValue ? -1 : rank };
            return true;
        }

        var isCount = Ascii.EqualsIgnoreCase(name, "COUNT"u8);
        if (!isCount && !Ascii.EqualsIgnoreCase(name, "MAXLEN"u8))
        {
            return reply.Refuse(RespError.Syntax);
        }

        if (!CommandNumbers.TryParse(text, out var number) || number < 0)
        {
            return reply.Refuse(isCount ? "ERR COUNT can't be negative"u8 : "ERR MAXLEN can't be negative"u8);
        }

        options = isCount ? options with { Count = number } : options with { LengthMax = number };
        return true;
    }

    /// <param name="Rank">The first match that counts, from 1; negative ones count from the end.</param>
    /// <param name="Count">Most matches; 0 for all, -1 for one without an array.</param>
    /// <param name="LengthMax">So many elements are compared; 0 for all.</param>
    private readonly record struct Options(long Rank, long Count, long LengthMax);
}
