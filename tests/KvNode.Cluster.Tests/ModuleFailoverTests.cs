using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A filter, a series and its rules equal a plain model after leaders were killed and a member was rebuilt.</summary>
public sealed class ModuleFailoverTests
{
    private const int Duration = 50;

    [Fact]
    public void NoItemAndNoSampleIsLost() => Seeds.Run(nameof(NoItemAndNoSampleIsLost), random =>
    {
        using var cluster = Harness.Cluster.Start(3);
        using var client = new RetryingClient(cluster);
        var model = new PlainSeries();
        _ = client.Require("TS.CREATE", "raw", "DUPLICATE_POLICY", "LAST", "LABELS", "kind", "raw");
        foreach (var kind in PlainSeries.Aggregators)
        {
            _ = client.Require("TS.CREATE", kind);
            _ = client.Require("TS.CREATERULE", "raw", kind, "AGGREGATION", kind, Duration);
        }

        for (var round = 1; round <= 3; round++)
        {
            // These writes may be repeated, so a retry changes nothing.
            var samples = Enumerable.Range(0, 400).Select(_ => (Time: random.Next(1000 * round), Value: random.Next(4) == 0 ? double.NaN : random.Next(100))).ToList();

            // A rule must keep a bucket of NaNs open through the failover.
            samples.Add((1000 * round, double.NaN));
            samples.ForEach(sample => model.Add(sample.Time, sample.Value));
            _ = client.Require(["TS.MADD", .. samples.SelectMany(static sample => (RespArgument[])["raw", sample.Time, sample.Value.ToString(CultureInfo.InvariantCulture)])]);
            _ = client.Require(["BF.MADD", "seen", .. samples.Select(static sample => (RespArgument)sample.Time)]);
            _ = client.Require("RAFTSHRINKLOG");
            var leader = cluster.WaitForLeader();
            leader.Kill9();
            if (round == 2)
            {
                leader.Wipe();
                leader.Start(cluster.List);
                _ = leader.Process.LogWith("is a voter of cluster");
            }
            else
            {
                leader.Start();
            }

            cluster.WaitForVoters(3);
        }

        Assert.All(client.Require(["BF.MEXISTS", "seen", .. model.Samples.Keys.Select(static time => (RespArgument)time)]).Items!,
            static found => Assert.Equal(1, found.Integer));
        Assert.Equal(["raw"], client.Require("TS.QUERYINDEX", "kind=raw").Texts());
        foreach (var kind in PlainSeries.Aggregators)
        {
            model.RequireBuckets(SamplesOf(client.Require("TS.RANGE", kind, "-", "+", "LATEST")), kind, Duration);
            model.RequireBuckets(SamplesOf(client.Require("TS.RANGE", "raw", "-", "+", "AGGREGATION", kind, Duration)), kind, Duration);
        }

        cluster.RequireEqualStates();
    });

    private static List<(long, double)> SamplesOf(RespValue reply) =>
        [.. reply.Items!.Select(static sample => (sample[0].Integer, double.Parse(sample[1].Text, CultureInfo.InvariantCulture)))];
}
