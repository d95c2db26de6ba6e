using System.Globalization;
using KvNode.Commands.Projections;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;

namespace KvNode.Commands.Feeds;

/// <summary>A feed in INFO and in the metrics. Any thread.</summary>
internal sealed record FeedReport(int Database, string Key, string Prefix, FeedRecord Record, long BytesMax, bool IsWalking)
{
    public static void WriteInfo(InfoFields to, IFeatureHost host)
    {
        var feeds = All(host);
        to.Add("feeds", feeds.Count);
        foreach (var (i, (database, key, prefix, record, bytesMax, isWalking)) in feeds.Index())
        {
            var (lastId, length, bytes) = record.Extent;
            to.Add($"feed{i}", string.Create(CultureInfo.InvariantCulture,
                $"db={database},key={key},prefix={prefix},values={(record.HasValues ? 1 : 0)},length={length},bytes={bytes},maxlen={record.LengthMax},"
                + $"maxbytes={bytesMax},resets={record.Resets},walking={(isWalking ? 1 : 0)},last_id={lastId.Ms}-{lastId.Number}"));
        }
    }

    public static void WriteMetrics(MetricsText text, IFeatureHost host)
    {
        var feeds = All(host);
        if (feeds.Count > 0)
        {
            Write("kvnode_feed_entries", "gauge", "Entries in the stream of a change feed.", static record => record.Extent.Length);
            Write("kvnode_feed_bytes", "gauge", "Bytes of these entries on disk.", static record => record.Extent.Bytes);
            Write("kvnode_feed_resets_total", "counter", "Entries that told the readers to list the keys again.", static record => record.Resets);
        }

        void Write(string name, string type, string meaning, Func<FeedRecord, long> value)
        {
            text.Begin(name, type, meaning);
            feeds.ForEach(feed => text.Add($"db=\"{feed.Database}\",{MetricsText.Label("key", feed.Key)},{MetricsText.Label("prefix", feed.Prefix)}", value(feed.Record)));
        }
    }

    private static List<FeedReport> All(IFeatureHost host)
    {
        using var view = host.OpenView();
        return FeedRecord.All(view).ConvertAll(feed => new FeedReport(
            FeedKeys.DatabaseOf(feed.Name), MetricsText.Show(FeedKeys.KeyOf(feed.Name).ToArray()), MetricsText.Show(feed.Prefix),
            feed.Record, host.State.Feature<FeedsFeature>().BytesMaxOf(feed.Record), new ProjectionRecords(feed.Name).NextOfWalk(view) is not null));
    }
}
