using System.Globalization;
using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Shards.Records;

namespace KvNode.Shards.Overview;

/// <summary>A kind of request that shards would have refused.</summary>
internal readonly record struct RefusedKind(string Example, string Error, long Count);

/// <summary>The reply to CLUSTER REFUSALS, which <c>kvnode shards check</c> prints.</summary>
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

    /// <summary>A mistyped prefix refuses nothing, and spreads nothing.</summary>
    public IEnumerable<string> PrefixWarnings => UnusedPrefixes.Select(static prefix => $"no key has the prefix {prefix} of spread-keys");

    public static ForecastReport Parse(ServerReply reply)
    {
        var fields = reply.Items.Chunk(2).ToDictionary(static field => field[0].ToString(), static field => field[1], StringComparer.Ordinal);
        var kinds = Array.ConvertAll(
            fields["refusals"].Items,
            static kind => new RefusedKind(kind.ValueOf("example")!, kind.ValueOf("error")!, long.Parse(kind.ValueOf("count")!, CultureInfo.InvariantCulture)));
        return new ForecastReport(fields["spread-keys"].ToString(), fields["loose-keys"].ToString(), kinds)
        {
            Obstacle = fields["obstacle"].ToString(),
            FlagsObstacle = fields["flags-obstacle"].ToString(),
            Uncounted = [.. fields["uncounted-members"].Texts()],
            UnusedPrefixes = [.. fields["unused-prefixes"].Texts()],
        };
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

    /// <returns>The process's exit code.</returns>
    public int Print(TextWriter output)
    {
        output.WriteLine($"spread-keys: {SpreadKeys}");
        output.WriteLine($"loose-keys:  {LooseKeys}");
        if (Kinds.Length > 0)
        {
            output.WriteLine("Shards would have refused:");
        }
        else if (Uncounted.Length == 0)
        {
            output.WriteLine("Shards would have refused no request since these were set, or since each member's start.");
        }

        foreach (var kind in Kinds)
        {
            output.WriteLine($"{kind.Count,9}  {kind.Example}");
            output.WriteLine($"{"",9}  {kind.Error}");
        }

        foreach (var warning in ListWarnings())
        {
            output.WriteLine($"WARNING: {warning}");
        }

        return Kinds.Length + Uncounted.Length + Obstacle.Length == 0 ? ExitCodes.Ok : ExitCodes.NotServed;
    }

    private IEnumerable<string> ListWarnings() =>
    [
        .. Uncounted.Select(static member => $"the clients of {member} are not counted. It must answer, and needs --cluster-mode while spread-keys is *"),
        .. PrefixWarnings,
        .. ((string[])[Obstacle, FlagsObstacle]).Where(static obstacle => obstacle.Length > 0).Select(static obstacle => $"the cluster cannot become a shard yet: {obstacle}"),
    ];
}
