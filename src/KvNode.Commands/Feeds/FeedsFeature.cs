using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Commands.Feeds;

/// <summary>The change feeds of the cluster, and their share of <c>maxmemory</c>. Apply thread.</summary>
internal sealed class FeedsFeature : IFeature
{
    private ClusterState _state = null!;
    private Feed[] _feeds = [];
    private long _maxMemoryBytes;

    public static CommandSpec[] Commands => FeedCommands.Table;

    public InfoSection[] InfoSections { get; } = [new("Feeds", FeedReport.WriteInfo)];

    public ProjectionSet Projections => _state.Feature<ProjectionSet>();

    public FeedEntry Entry { get; } = new();

    public int Count => _feeds.Length;

    /// <summary>The list never changes.</summary>
    public IReadOnlyList<Feed> All => _feeds;

    /// <inheritdoc cref="ClusterState.EntryLevel"/>
    public int Level => _state.EntryLevel;

    public void Attach(ClusterState state) => _state = state;

    public void Load(KeyspaceView view)
    {
        _maxMemoryBytes = ClusterSettings.In(view).MaxMemoryBytes;
        Set(view, [.. FeedRecord.All(view).Select(stored => new Feed(this, stored.Name, stored.Prefix))]);
    }

    public void Undo(WriteView view) => Load(view);

    public void TakeSettings(ClusterSettings settings)
    {
        _maxMemoryBytes = settings.MaxMemoryBytes;
        TrimAll();
    }

    public void WriteMetrics(MetricsText text, IFeatureHost host) => FeedReport.WriteMetrics(text, host);

    /// <summary>The bound that is in force: each feed has an equal part of the feeds' share. Any thread.</summary>
    public long BytesMaxOf(in FeedRecord record) =>
        Math.Min(record.BytesMax, Volatile.Read(ref _maxMemoryBytes) is > 0 and var bytes ? bytes / CommandLimits.FeedsMemoryShare / Math.Max(1, Count) : long.MaxValue);

    public Feed? Find(int database, ReadOnlySpan<byte> key)
    {
        foreach (var feed in _feeds)
        {
            if (feed.Database == database && key.SequenceEqual(feed.Key))
            {
                return feed;
            }
        }

        return null;
    }

    public void Add(WriteView view, Feed feed)
    {
        Set(view, [.. _feeds, feed]);
        TrimAll();
    }

    public void Remove(WriteView view, Feed feed) => Set(view, Array.FindAll(_feeds, other => other != feed));

    private void TrimAll() => Array.ForEach(_feeds, static feed => feed.Wake());

    private void Set(KeyspaceView view, Feed[] feeds)
    {
        _feeds = feeds;
        _state.Guard = feeds.Length > 0 ? new FeedGuard(feeds) : null;
        Projections.Set(view, feeds);
    }
}
