using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Shards.Overview;

namespace KvNode.Shards.Tool;

/// <summary><c>kvnode shards check</c>: prints the obstacles that <c>add</c> would find in the present cluster. It needs no <c>--cluster-mode</c>.</summary>
internal static class CheckAction
{
    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">The named node does not answer, or is no data port.</exception>
    public static int Run(ShardsOrder order, TextWriter output)
    {
        var timeout = order.Patience == TimeSpan.Zero ? Timeout.InfiniteTimeSpan : order.Patience;
        var calls = new NodeCalls(order.Nodes[0]) { QuestionMilliseconds = (int)timeout.TotalMilliseconds, NeedsClusterMode = false };
        var (found, address) = Find(order, calls);
        if (found.Forecast is { } forecast)
        {
            output.WriteLine($"spread-keys: {forecast.SpreadKeys}");
            output.WriteLine($"loose-keys:  {forecast.LooseKeys}");
            if (forecast is { Kinds: [], Uncounted: [] })
            {
                output.WriteLine("Shards would have refused no request since these were set, or since each member's start.");
            }

            Propose(calls, address, forecast.SpreadKeys, output);
        }

        var refusal = found.Print(order.Accepted, mayRefuse: true, output, output);
        if (found.Forecast is { FlagsObstacle: [_, ..] flags })
        {
            output.WriteLine($"WARNING: the cluster cannot become a shard yet: {flags}");
        }

        output.WriteLine($"Result: {refusal ?? "no open obstacle"}.");
        return refusal is null ? ExitCodes.Ok : ExitCodes.NotServed;
    }

    /// <summary>The proposal is only advice, so its failure is no obstacle.</summary>
    private static void Propose(NodeCalls calls, string address, string spreadKeys, TextWriter output)
    {
        try
        {
            SpreadProposal.Print(PrefixSize.Parse(calls.Ask(address, "MEMORY", "PREFIXES", "COUNT", $"{int.MaxValue}")), spreadKeys, output);
        }
        catch (IOException e)
        {
            output.WriteLine($"No proposal for spread-keys: {e.Message}");
        }
    }

    /// <returns>Also the address of the named node.</returns>
    private static (ObstacleList Found, string Address) Find(ShardsOrder order, NodeCalls calls)
    {
        try
        {
            var contact = calls.Introduce(order.Nodes[0]);
            var members = contact.HasMet
                ? calls.Ask(contact.Self.Address, "CLUSTER", "OVERVIEW").Items.SelectMany(static shard => ShardStatus.Parse(shard).Members).Select(static member => member.Address)
                : contact.Members.Select(static member => member.Address);
            return (new ObstacleSurvey(calls, order.Accepted).Find([.. members], standalone: contact.HasMet ? null : contact.Self.Address), contact.Self.Address);
        }
        catch (UnfinishedException e)
        {
            throw new IOException(e.Message, e);
        }
    }
}
