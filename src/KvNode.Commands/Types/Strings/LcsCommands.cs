using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>The common part of two strings.</summary>
internal static class LcsCommands
{
    // Redis keeps four bytes for each pair of positions, in 512 MiB at most.
    private const long PairsMax = StoreLimits.ValueBytesMax / 4;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("LCS", -3, new KeySpec(1, 2, 1), CommandFlags.None, "string",
            "Returns the longest common subsequence of two strings, its length, or where it is.", Lcs)
        {
            Syntax = "key key [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]",
            Complexity = "O(N*M) where N and M are the lengths of the strings.",
            Since = "7.0.0",
            Cost = new() { Work = Pairs, MultipliesLengths = true },
        },
    ];

    /// <summary>The pairs of positions that LCS compares, and the positions themselves. It does not begin when there are too many.</summary>
    private static long Pairs(CommandArgs args, KeyspaceView view)
    {
        _ = view.TryGet(args[1], out var first, out _);
        _ = view.TryGet(args[2], out var second, out _);
        var pairs = (long)first.Length * second.Length;
        return pairs > PairsMax ? 0 : pairs + first.Length + second.Length;
    }

    private static void Lcs(ref ReadContext cx)
    {
        var firstExists = cx.Db.TryGet(cx.Args[1], out var first, out var firstKind);
        var secondExists = cx.Db.TryGet(cx.Args[2], out var second, out var secondKind);
        cx.CountLookup(firstExists);
        cx.CountLookup(secondExists);
        if ((firstExists && firstKind != ValueKind.String) || (secondExists && secondKind != ValueKind.String))
        {
            cx.Reply.Error("ERR The specified keys must contain string values"u8);
            return;
        }

        if (!LcsOptions.TryParse(cx.Args, cx.Reply, out var options))
        {
            return;
        }

        if ((first.Length + 1L) * (second.Length + 1L) > PairsMax)
        {
            cx.Reply.Error("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"u8);
        }
        else
        {
            // The table has a bit for each pair.
            var pairs = (long)first.Length * second.Length;
            cx.Db.Meter.Compute(pairs);
            cx.Db.Meter.Hold(pairs / 8);

            // Beside an empty string the other may be very long, and has nothing in common with it.
            var isEmpty = first.Length == 0 || second.Length == 0;
            Compare(cx.Reply, options, isEmpty ? default : first.Join(), isEmpty ? default : second.Join());
        }
    }

    private static void Compare(RespWriter reply, LcsOptions options, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        if (options.AnswersLength)
        {
            reply.Integer(LongestCommonSubsequence.Length(first, second));
        }
        else
        {
            Answer(reply, options, first, LongestCommonSubsequence.Find(first, second));
        }
    }

    private static void Answer(RespWriter reply, LcsOptions options, ReadOnlySpan<byte> first, List<CommonRange> ranges)
    {
        var length = ranges.Sum(static range => range.Length);
        if (!options.AnswersRanges)
        {
            AnswerText(reply, first, ranges, length);
            return;
        }

        var wanted = ranges.FindAll(range => range.Length >= options.RangeLengthMin);
        reply.MapHeader(2);
        reply.Bulk("matches"u8);
        reply.ArrayHeader(wanted.Count);
        foreach (var range in wanted)
        {
            reply.ArrayHeader(options.AnswersRangeLengths ? 3 : 2);
            AnswerRange(reply, range.First, range.Length);
            AnswerRange(reply, range.Second, range.Length);
            if (options.AnswersRangeLengths)
            {
                reply.Integer(range.Length);
            }
        }

        reply.Pair("len"u8, length);
    }

    private static void AnswerRange(RespWriter reply, int start, int length)
    {
        reply.ArrayHeader(2);
        reply.Integer(start);
        reply.Integer(start + length - 1);
    }

    private static void AnswerText(RespWriter reply, ReadOnlySpan<byte> first, List<CommonRange> ranges, int length)
    {
        var text = new byte[length];
        foreach (var range in ranges)
        {
            length -= range.Length;
            first.Slice(range.First, range.Length).CopyTo(text.AsSpan(length));
        }

        reply.Bulk(text);
    }
}
