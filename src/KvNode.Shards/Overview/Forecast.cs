using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Shards.Overview;

/// <summary>CLUSTER REFUSALS: adds up the members' <see cref="RefusalForecast"/>, and says what would refuse the first MEET.</summary>
/// <remarks>ON THE WIRE: any member answers <see cref="ShardServer.Refusals"/> with an example, an error and a count for each kind.</remarks>
internal static class Forecast
{
    private const int KindWords = 3;

    public static CommandSpec Row { get; } = new AsyncCommand(
        "CLUSTER|REFUSALS", 2, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript, "cluster",
        "Returns the kinds of requests that this cluster has served and shards would refuse, and what keeps it from becoming a shard.", AnswerAsync)
    {
        Complexity = "O(N) where N is the number of members, and of series with labels.",
        Tips = ["nondeterministic_output"],
        Level = Since.Front,
        Routing = new() { CatchesUp = static _ => true },
    };

    private static async ValueTask AnswerAsync(AsyncContext cx)
    {
        var (host, reply) = (cx.Node, cx.Reply);
        await Task.Yield();
        if (host.State.Shards.HasOthers)
        {
            reply.Error("ERR this cluster has shards already; balancer_errors in INFO cluster counts what its balancer ports refuse"u8);
            return;
        }

        var members = host.Members.ToArray();
        var answers = await Task.WhenAll(members.Select(member => AskAsync(host, member.Id, member.Address, cx.Gone)));
        var kinds = answers.SelectMany(static words => words?.Chunk(KindWords) ?? [])
            .AggregateBy(static kind => (Example: kind[0], Error: kind[1]), 0L, static (sum, kind) => sum + long.Parse(kind[2], CultureInfo.InvariantCulture))
            .Select(static kind => new RefusedKind(kind.Key.Example, kind.Key.Error, kind.Value)).OrderByDescending(static kind => kind.Count);
        var flagsObstacle = host.ShardTransport is not null ? await Obstacles.OfMembersAsync(host, cx.Gone) : null;
        var rule = host.State.SpreadKeys;
        using var view = host.OpenView();
        var report = new ForecastReport(ByteText.Decode(rule.Text), ByteText.Decode(host.State.LooseKeys.Text), [.. kinds])
        {
            Obstacle = Obstacles.OfState(view, host.State, rule) ?? "",
            FlagsObstacle = flagsObstacle ?? "",
            Uncounted = [.. members.Where((_, i) => answers[i] is null).Select(static member => member.Address)],
            UnusedPrefixes = [.. rule.Prefixes.Prefixes.Where(prefix => rule.HasAnchor && !HasKey(view, prefix)).Select(static prefix => $"{Encoding.UTF8.GetString(prefix)}*")],
        };
        report.Write(reply);
    }

    private static bool HasKey(KeyspaceView view, byte[] prefix)
    {
        using var keys = view.Scan(new KeyRange { Start = prefix });
        return keys.MoveNext() && keys.Key.StartsWith(prefix);
    }

    /// <returns>Null: it does not answer, or counts nothing.</returns>
    private static async Task<string[]?> AskAsync(IFeatureHost host, ulong id, string address, CancellationToken gone)
    {
        try
        {
            if (!host.OtherMembers.Contains(id))
            {
                return host.ForecastWords;
            }

            using var member = await ShardConnection.CallAsync(host, address, gone);
            return [.. (await member.RequireAsync([ShardWords.Of(ShardServer.Refusals)], gone)).Texts().Select(ByteText.Decode)];
        }
        catch (IOException)
        {
            return null;
        }
    }
}
