using System.Globalization;
using System.Text;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Keys;

/// <summary>A row of MEMORY PREFIXES. The row of the prefix that was asked for is the <em>rest</em>: it counts the keys that belong to no other row.</summary>
/// <param name="Prefix">One character for each byte.</param>
internal sealed record PrefixSize(string Prefix, long Keys, long Bytes, bool IsExact)
{
    /// <summary>Smaller prefixes count in the rest.</summary>
    public const int ListedMax = 1000;

    /// <summary>Adds up the rows of each prefix, and sorts them, the largest first.</summary>
    public static PrefixSize[] Rank(IEnumerable<PrefixSize> rows, string asked)
    {
        var sums = Sum(rows);
        var smaller = sums.Where(row => row.Prefix != asked).Skip(ListedMax).Select(static row => row.Prefix).ToHashSet(StringComparer.Ordinal);
        return Sum(sums.Select(row => smaller.Contains(row.Prefix) ? row with { Prefix = asked } : row));
    }

    /// <summary>Ranks the whole lists of several shards.</summary>
    public static PrefixSize[] Merge(PrefixSize[][] lists, string asked)
    {
        // A shard that does not list a prefix may have counted it in its rest.
        var doubtful = lists.Where(list => list.Length > ListedMax || Array.Exists(list, row => row.Prefix == asked && !row.IsExact))
            .Select(static list => list.Select(static row => row.Prefix).ToHashSet(StringComparer.Ordinal)).ToList();
        return Rank(lists.SelectMany(static list => list).Select(row => doubtful.TrueForAll(listed => listed.Contains(row.Prefix)) ? row : row with { IsExact = false }), asked);
    }

    public static PrefixSize[] Parse(ServerReply reply) => Array.ConvertAll(reply.Items, static row => new PrefixSize(
        row.Items[1].ToString(),
        long.Parse(row.Items[3].Text, CultureInfo.InvariantCulture),
        long.Parse(row.Items[5].Text, CultureInfo.InvariantCulture),
        row.Items[7].Text is [(byte)'1']));

    public static void Write(RespWriter reply, PrefixSize[] rows, long count)
    {
        var shown = rows.AsSpan(0, (int)Math.Min(rows.Length, count));
        reply.ArrayHeader(shown.Length);
        foreach (var row in shown)
        {
            reply.MapHeader(4);
            reply.Pair("prefix"u8, Encoding.Latin1.GetBytes(row.Prefix));
            reply.Pair("keys"u8, row.Keys);
            reply.Pair("bytes"u8, row.Bytes);
            reply.Pair("exact"u8, row.IsExact ? 1 : 0);
        }
    }

    public PrefixSize Add(PrefixSize other) => new(Prefix, Keys + other.Keys, Bytes + other.Bytes, IsExact && other.IsExact);

    private static PrefixSize[] Sum(IEnumerable<PrefixSize> rows) =>
    [
        .. rows.GroupBy(static row => row.Prefix, StringComparer.Ordinal).Select(static parts => parts.Aggregate(static (sum, row) => sum.Add(row)))
            .OrderByDescending(static row => row.Bytes).ThenBy(static row => row.Prefix, StringComparer.Ordinal),
    ];
}
