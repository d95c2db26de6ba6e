using KvNode.Commands;
using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Search.Aggregates;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Indexes;

/// <summary>The search indexes of the cluster.</summary>
internal sealed class SearchFeature : IFeature
{
    public static readonly CommandGroup Group = new("search", AclCategories.Search);

    private ClusterState _state = null!;

    // The apply thread replaces it; any thread reads.
    private volatile Dictionary<string, Indexer> _indexers = new(StringComparer.Ordinal);

    public static CommandSpec[] Commands => [.. IndexCommands.Table, .. QueryCommands.Table];

    public static CommandSpec[] NodeCommands => IndexChange.OfNodes;

    public ProjectionSet Projections => _state.Feature<ProjectionSet>();

    /// <summary>The apply thread's.</summary>
    public DocumentRecords Document { get; } = new();

    /// <inheritdoc cref="Document"/>
    public JsonDifference Difference { get; } = new();

    /// <summary>The present entry indexes only the fields that it changes. Below cluster level 4 the charge for all fields decides outcomes.</summary>
    public bool KeepsFields => _state.EntryLevel >= Since.CheapRewrites;

    /// <summary>The present entry stores the positions of words, and blocks of postings.</summary>
    public bool HasTextRecords => _state.EntryLevel >= Since.TextPositions;

    public Cursors Cursors { get; } = new();

    public CursorPages Pages => LazyInitializer.EnsureInitialized(ref field, () => new CursorPages(Cursors));

    public RecentDrops RecentDrops { get; } = new();

    public Indexer this[string name] => _indexers[name];

    public static bool MayHaveSpreadKeys(Schema schema, SpreadRule rule) => Array.Exists(schema.Prefixes, prefix => !rule.SlotsOfPrefix(0, prefix).Equals(SlotSet.Anchor));

    public void Attach(ClusterState state) => _state = state;

    public string? ObjectToSpread(KeyspaceView view, SpreadRule rule) =>
        IndexCatalog.Names(view).Find(name => Find(view, name) is { } schema && MayHaveSpreadKeys(schema, rule)) is { } index
            ? $"its search index {index} would have spread keys: drop it, or keep its prefixes out of spread-keys"
            : null;

    /// <summary>An index whose definition is the same keeps its indexer, which may have work left in this step.</summary>
    public void Load(KeyspaceView view)
    {
        _indexers = SystemDatabase.ReadAll(view, [IndexCatalog.DefinitionLetter])
            .Select(stored => Loaded(stored.Key.AsSpan(1).ToText(), stored.Value) ?? new Indexer(this, Parse(stored.Value)))
            .ToDictionary(static indexer => indexer.Schema.Name, StringComparer.Ordinal);
        foreach (var indexer in _indexers.Values)
        {
            indexer.NoteChange(view);
        }

        _state.HasIndexes = _indexers.Count > 0;
        Projections.Set(view, _indexers.Values.ToArray());
    }

    public void Undo(WriteView view)
    {
        foreach (var indexer in _indexers.Values)
        {
            indexer.ForgetCommand();
        }

        // The first step of a backfill may have met damage, and taken the index's definition with it.
        Load(view);
    }

    public void Open(string dataDirectory) => Cursors.Disk.Directory = dataDirectory;

    public void Stop() => Cursors.DropAll();

    public void Poll(IFeatureHost host)
    {
        Cursors.DropIdle();
        Pages.DropOld();
        RecentDrops.RemoveOld();
    }

    public void WriteMetrics(MetricsText text, IFeatureHost host) => IndexReport.WriteMetrics(text, host);

    /// <summary>Finds an index by its name or an alias. The view's moment may be older than the node's memory. Any thread.</summary>
    /// <returns>Null: there is none, or it is being dropped.</returns>
    public Schema? Find(KeyspaceView view, string name)
    {
        var definition = IndexCatalog.DefinitionOf(view, name);
        if (definition.IsEmpty && IndexCatalog.TargetOf(view, name) is { } target)
        {
            definition = IndexCatalog.DefinitionOf(view, name = target);
        }

        return definition.IsEmpty || new IndexItems(view, name).State!.Value.IsDropping ? null : Loaded(name, definition)?.Schema ?? Parse(definition);
    }

    private static Schema Parse(ReadOnlySpan<byte> definition) => new(CommandReader.Parse(definition).CopyFrom(0));

    private Indexer? Loaded(string name, ReadOnlySpan<byte> definition) =>
        _indexers.GetValueOrDefault(name) is { } indexer && definition.SequenceEqual(indexer.Schema.Definition) ? indexer : null;
}
