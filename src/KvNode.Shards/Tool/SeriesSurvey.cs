using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>Finds the rules of time series that shards would break. No index lists the rules, so it scans database 0.</summary>
/// <remarks>A rule works only while one shard has both its keys. So a rule with two slots stops at some later move, and its source goes on without an error.
/// <c>ts-compaction-policy</c> names a destination by adding to the source's key, so there only a hash tag gives a spread series one slot. The stored series
/// show how the application names them. Without any, the policy itself is the example.</remarks>
internal sealed class SeriesSurvey(RespClient client, string address, SpreadRule rule, bool hasPolicy)
{
    private const string PageKeys = "10000";

    private readonly List<string> _examples = [];
    private bool _hasSeenSeries;

    /// <param name="hasKeys">An empty cluster that waits for its first MEET would refuse SCAN.</param>
    /// <returns>A line for each of the first ones.</returns>
    /// <inheritdoc cref="NodeCalls.Ask" path="/exception"/>
    public static string[] Find(NodeCalls calls, string address, SpreadRule rule, bool hasKeys)
    {
        var policy = calls.Ask(address, "CONFIG", "GET", "ts-compaction-policy").ValueOf("ts-compaction-policy") ?? "";
        using var client = calls.Open(address);
        var survey = new SeriesSurvey(client, address, rule, hasPolicy: policy.Length > 0);
        if (hasKeys)
        {
            survey.Scan();
        }

        return policy.Length == 0 || survey._hasSeenSeries ? [.. survey._examples]
            : [$"ts-compaction-policy is {policy}, and there is no series yet. A spread one without a hash tag would get CROSSSLOT"];
    }

    private void Scan()
    {
        // A follower then answers by itself, and no node takes this tool for an application at its data port.
        _ = client.Ask("READONLY");
        var cursor = "0";
        do
        {
            client.Send("SCAN", cursor, "TYPE", "TSDB-TYPE", "COUNT", PageKeys);
            var page = Require(client.Read()).Items;
            cursor = page[0].ToString();
            _hasSeenSeries |= page[1].Items.Length > 0;
            Look([.. page[1].Items.Select(static key => key.Text!).Where(key => rule.IsSpread(0, key))]);
        }
        while (cursor != "0" && _examples.Count <= ObstacleSurvey.ExamplesMax);
    }

    /// <param name="keys">Spread series. A broken rule has such a key at one end at least.</param>
    private void Look(byte[][] keys)
    {
        Array.ForEach(keys, key => client.Send([.. "TS.INFO"u8], key));
        foreach (var key in keys)
        {
            // The series may have been deleted since the page was read.
            var info = client.Read();
            if (info is { IsError: true, IsUnavailable: true, IsForbidden: false })
            {
                continue;
            }

            var fields = Require(info).Items.Chunk(2).ToDictionary(static field => field[0].ToString(), static field => field[1], StringComparer.Ordinal);
            var examples = _examples.Count;
            Array.ForEach(fields["rules"].Items, one => NoteRule(key, one.Items[0].Text!));
            var source = fields["sourceKey"].Text;
            if (source is not null && !rule.IsSpread(0, source))
            {
                NoteRule(source, key);
            }

            if (hasPolicy && source is null && examples == _examples.Count && ClusterSlots.OfPrefix(key) is null)
            {
                _examples.Add($"{MetricsText.Show(key)} has no hash tag, so with ts-compaction-policy a new series of such a name would get CROSSSLOT");
            }
        }
    }

    private void NoteRule(byte[] source, byte[] destination)
    {
        if (rule.SlotOf(0, source) != rule.SlotOf(0, destination))
        {
            _examples.Add($"the rule from {MetricsText.Show(source)} to {MetricsText.Show(destination)}");
        }
    }

    private ServerReply Require(ServerReply reply) => reply switch
    {
        { IsUnavailable: true } => throw new RefusedException($"{address} refuses: {reply}"),
        { IsError: true } => throw new IOException($"{address} does not show its time series: {reply}"),
        _ => reply,
    };
}
