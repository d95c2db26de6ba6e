using System.Net;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Overview;

namespace KvNode.Shards.Tool;

/// <summary>Finds the obstacles to new shards. It changes nothing, and an instance serves one search.</summary>
/// <remarks>It sends only commands that the last release has too, because shards upgrade node by node. A question without an answer is never taken for a
/// good one: it becomes the obstacle <c>unchecked</c>.</remarks>
/// <param name="accepted">The search for rules reads all keys, so it is left out if its result would not count.</param>
internal sealed class ObstacleSurvey(NodeCalls calls, ObstacleName[] accepted)
{
    /// <summary>Of one obstacle. Each kind of refused request is shown, because each needs its own remedy.</summary>
    public const int ExamplesMax = 5;

    private readonly List<Obstacle> _found = [];
    private readonly List<string> _unchecked = [];

    /// <param name="members">The addresses of all present and new members.</param>
    /// <param name="standalone">A member of the cluster that gets its first shards. Null: it has shards, so its requests, feeds and rules live with them already.</param>
    /// <exception cref="IOException">That member does not answer.</exception>
    public ObstacleList Find(string[] members, string? standalone)
    {
        var forecast = standalone is null ? null : FindInCluster(standalone);
        NodeFlags[] nodes = [.. members.Select(member => Try($"the flags of {member}", () => NodeFlags.Read(calls, member))).OfType<NodeFlags>()];
        FindInFlags(nodes);
        if (standalone is not null)
        {
            FindClients(nodes);
        }

        // A member that is down must not keep a full cluster from getting one more shard.
        Add(ObstacleName.Unchecked, "there may be further obstacles", _unchecked,
            "run this again when each member answers at its --advertise address, as a user who may run all commands", onlyWarns: standalone is null);
        return new ObstacleList([.. _found], forecast);
    }

    /// <summary>Reads a key as INFO shows it, where <c>%2C</c> is a comma and a plus is no blank.</summary>
    private static byte[] Unescape(string shown)
    {
        var bytes = Encoding.ASCII.GetBytes(shown.Replace("+", "%2B", StringComparison.Ordinal));
        return WebUtility.UrlDecodeToBytes(bytes, 0, bytes.Length);
    }

    /// <summary>A feed hears only of the keys of its own shard, and only one slot is sure to stay with the stream.</summary>
    private static bool IsSplit(Dictionary<string, string> feed, SpreadRule rule)
    {
        var database = feed["db"] == "0" ? 0 : 1;
        return !rule.HaveOneSlot(database, Unescape(feed["key"]), Unescape(feed["prefix"]));
    }

    private ForecastReport? FindInCluster(string address)
    {
        var forecast = Try("the requests and the data", () => ForecastReport.Parse(calls.Ask(address, "CLUSTER", "REFUSALS")), mustAnswer: true);
        if (forecast is not null)
        {
            FindInForecast(forecast);
        }

        if (Try("the feeds and the rules", () => calls.Ask(address, "CONFIG", "GET", "spread-keys"), mustAnswer: true) is not { Items: [_, var setting] })
        {
            return forecast;
        }

        var rule = SpreadRule.Parse(Encoding.Latin1.GetString(setting.Text!))!;
        var info = calls.Ask(address, "INFO", "feeds", "keyspace");
        Add(ObstacleName.Feeds, "a feed would miss the changes at other shards, without an error",
            NodeFacts.Rows(info, "feed").Where(feed => IsSplit(feed, rule)).Select(static feed => $"the feed {feed["key"]} watches {feed["prefix"]}*"),
            "leave the feed's key and its prefix out of spread-keys, or give both one hash tag. Or end it with FEED DROP");
        if (!accepted.Contains(ObstacleName.Rules))
        {
            var hasKeys = info.Field("db0") is not null;
            Add(ObstacleName.Rules, "a rule of a time series would store no more samples, because its two keys need one slot",
                Try("the rules of time series", () => SeriesSurvey.Find(calls, address, rule, hasKeys), mustAnswer: true) ?? [],
                "leave the series out of spread-keys, or RENAME them to one hash tag, as in {heat} and {heat}:hourly. "
                + "Or end the rules with TS.DELETERULE, and empty ts-compaction-policy. These commands count as requests, so send CONFIG RESETSTAT afterwards");
        }

        return forecast;
    }

    private void FindInForecast(ForecastReport forecast)
    {
        if (forecast.Obstacle.Length > 0)
        {
            _found.Add(new Obstacle(ObstacleName.Data, $"the cluster cannot become a shard: {forecast.Obstacle}", [], "change that first, because CLUSTER MEET refuses it too"));
        }

        if (forecast.Kinds.Length > 0)
        {
            _found.Add(new Obstacle(
                ObstacleName.Requests,
                "shards would have refused these requests, and spread-keys cannot take a prefix back later",
                [.. forecast.Kinds.SelectMany(static kind => (string[])[$"{kind.Count,7}  {kind.Example}", $"{"",7}  {kind.Error}"])],
                "change spread-keys or loose-keys. Or change the clients, and send CONFIG RESETSTAT to each member. Either begins a new count"));
        }

        _unchecked.AddRange(forecast.Uncounted.Select(static member =>
            $"the clients of {member} are not counted. It must answer, and needs --cluster-mode while spread-keys is *"));
    }

    private void FindInFlags(NodeFlags[] nodes)
    {
        if (nodes.Where(static node => node.Archive.Length > 0).MaxBy(static node => node.HasKey) is { } model)
        {
            Add(ObstacleName.Backup, "some keys would have no backup in the archive, or an unencrypted one",
                nodes.Select(node => node.BackupDifferenceTo(model)).OfType<string>(),
                "restart these nodes with the same --backup-to and --backup-key-file as the others");
        }

        // An empty node also waits if its archive has the history of a shard. One without --cluster-mode needs a restart anyway, and MEET says so.
        Add(ObstacleName.Meet, "a node that loses its disk would serve all slots as a new, empty cluster",
            nodes.Where(static node => node is { IsClusterMode: true, HasMeet: false, Archive: "" }).Select(static node => $"{node.Address} has no --meet"),
            "restart these nodes one by one with --meet wait");
    }

    private void FindClients(NodeFlags[] nodes)
    {
        var examples = nodes.Where(static node => node is { IsClusterMode: true, DataPortClient: not "" })
            .Select(static node => $"{node.DataPortClient} has used a spread key at {node.Address}");
        Add(ObstacleName.Clients, "at a data port, a client that is not made for Redis Cluster would get MOVED, and the keys of only one shard", examples,
            "send such clients to --balancer-addr. CONFIG RESETSTAT makes a member forget them", onlyWarns: true);
    }

    /// <summary>Without an example there is no obstacle.</summary>
    private void Add(ObstacleName name, string effect, IEnumerable<string> examples, string remedy, bool onlyWarns = false)
    {
        string[] shown = [.. examples.Take(ExamplesMax + 1).Select(static (example, at) => at < ExamplesMax ? example : "and more")];
        if (shown.Length > 0)
        {
            _found.Add(new Obstacle(name, effect, shown, remedy) { OnlyWarns = onlyWarns });
        }
    }

    /// <param name="mustAnswer">Only a refusal counts as unchecked. Any other failure is the caller's, who may try again.</param>
    /// <returns>Null: the subject is unchecked.</returns>
    private T? Try<T>(string subject, Func<T> ask, bool mustAnswer = false)
        where T : class
    {
        try
        {
            return ask();
        }
        catch (IOException e) when (e is RefusedException || !mustAnswer)
        {
            _unchecked.Add($"{subject}: {e.Message}");
            return null;
        }
    }
}
