using System.Globalization;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Shards.Records;

namespace KvNode.Shards.Overview;

/// <summary>A kind of request that shards would have refused.</summary>
internal readonly record struct RefusedKind(string Example, string Error, long Count);

/// <summary>The reply to CLUSTER REFUSALS, from which <c>kvnode shards</c> takes some of its obstacles.</summary>
/// <param name="Kinds">The most frequent one is the first.</param>
internal sealed record ForecastReport(string SpreadKeys, string LooseKeys, RefusedKind[] Kinds)
{
    /// <summary>The data for which MEET would refuse the cluster, as a sentence about "it"; empty: there is none.</summary>
    public string Obstacle { get; init; } = "";

    /// <summary>The same for the flags of a member.</summary>
    public string FlagsObstacle { get; init; } = "";

    /// <summary>The members whose clients are not counted.</summary>
    public string[] Uncounted { get; init; } = [];

    /// <summary>The prefixes of <c>spread-keys</c> that no key has.</summary>
    public string[] UnusedPrefixes { get; init; } = [];

    public static ForecastReport Parse(ServerReply reply)
    {
        var fields = reply.Items.Chunk(2).ToDictionary(static field => field[0].ToString(), static field => field[1], StringComparer.Ordinal);
        var kinds = Array.ConvertAll(
            fields["refusals"].Items,
            static kind => new RefusedKind(
                ByteText.Decode(kind.ValueOf("example")!), ByteText.Decode(kind.ValueOf("error")!), long.Parse(kind.ValueOf("count")!, CultureInfo.InvariantCulture)));
        return new ForecastReport(TextOf("spread-keys"), TextOf("loose-keys"), kinds)
        {
            Obstacle = TextOf("obstacle"),
            FlagsObstacle = fields["flags-obstacle"].ToString(),
            Uncounted = [.. fields["uncounted-members"].Texts()],
            UnusedPrefixes = [.. fields["unused-prefixes"].Texts().Select(ByteText.Decode)],
        };

        string TextOf(string field) => ByteText.Decode(fields[field].ToString());
    }

    public void Write(RespWriter reply)
    {
        reply.MapHeader(7);
        reply.Pair("spread-keys"u8, SpreadKeys);
        reply.Pair("loose-keys"u8, LooseKeys);
        reply.Pair("obstacle"u8, Obstacle);
        reply.Pair("flags-obstacle"u8, FlagsObstacle);
        reply.Bulk("uncounted-members"u8);
        reply.Bulks(Array.ConvertAll(Uncounted, ShardWords.Of));
        reply.Bulk("unused-prefixes"u8);
        reply.Bulks(Array.ConvertAll(UnusedPrefixes, ShardWords.Of));
        reply.Bulk("refusals"u8);
        reply.ArrayHeader(Kinds.Length);
        foreach (var kind in Kinds)
        {
            reply.MapHeader(3);
            reply.Pair("count"u8, kind.Count);
            reply.Pair("example"u8, kind.Example);
            reply.Pair("error"u8, kind.Error);
        }
    }
}
