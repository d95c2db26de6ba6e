using System.Runtime.CompilerServices;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>The part of the replicated state that a node also has in memory, beside its store: its features. Entries of the log change both.</summary>
internal sealed class ClusterState
{
    private static int s_slots;

    private readonly List<IFeature> _features = [];
    private IFeature?[] _slots = [];
    private volatile string? _primary;
    private volatile IChangeSink? _sink;

    // Null: no replay runs.
    private Action<WriteView, bool>? _endReplay;

    public ClusterState(CommandTable table)
    {
        Table = table;
        foreach (var feature in table.Features)
        {
            feature.AddTo?.Invoke(this);
        }

        OtherShards = _features.OfType<IOtherShards>().SingleOrDefault();
        Indexes = new KeyIndexes([.. _features.Select(static feature => feature.KeyIndex).OfType<IKeyIndex>()]);
        foreach (var feature in _features)
        {
            feature.Attach(this);
        }
    }

    public CommandTable Table { get; }

    public KeyIndexes Indexes { get; }

    /// <summary>Null in a program without shards.</summary>
    public IOtherShards? OtherShards { get; }

    public SpaceTally Space { get; } = new();

    /// <summary>In the order of the program's list.</summary>
    public IReadOnlyList<IFeature> Features => _features;

    /// <summary>The address of the Redis that the cluster follows; null: it has its own data. The apply thread sets it; any thread reads.</summary>
    public string? Primary
    {
        get => _primary;
        set => _primary = value;
    }

    /// <summary>The full sync from the <see cref="Primary"/> is complete. The apply thread sets it; any thread reads.</summary>
    public bool HasSourceKeys { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>This node gets the stream of the <see cref="Primary"/> now. Not replicated; any thread.</summary>
    public bool IsSourceLinked { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Only the primary's commands may write.</summary>
    public bool IsReadOnly => _primary is not null;

    /// <summary>The state's clock stands still, because the primary decides when its keys expire.</summary>
    public bool IsClockHeld => _primary is not null;

    /// <summary>The commands that run are the primary's own. The apply thread's.</summary>
    public bool IsReplaying => _endReplay is not null;

    /// <summary>The smallest member had no memory for one of these commands, or it has met damage. The cluster must not go on without its effect.</summary>
    public bool ReplayLacksWrite { get; set; }

    /// <summary>A budget or a lack of space has undone the present write. Only the slow log reads it, so it changes no result.</summary>
    public bool HasRolledBack { get; set; }

    /// <summary>At cluster level 1, a primary that trims so many entries of a stream at once makes the cluster copy all again. Only
    /// tests change it.</summary>
    public long Level1ReplayTrimMax { get; set; } = 4_000_000;

    /// <summary>Null while there is no stream for replicas. The apply thread sets it; any thread reads.</summary>
    public IChangeSink? Sink
    {
        get => _sink;
        set => _sink = value;
    }

    /// <summary>Null: no feature has one. A feature sets it in <see cref="IFeature.Attach"/>.</summary>
    public IChangeFilter? Filter { get; set; }

    /// <summary>False: no key is one of the <see cref="FeedKeys"/>. The apply thread's.</summary>
    public bool HasFeeds => Guard is not null;

    /// <summary>Null while there is no feed. The apply thread's.</summary>
    public IWriteGuard? Guard { get; set; }

    /// <inheritdoc cref="LiveSize.HasIndexes"/>
    public bool HasIndexes { get; set; }

    /// <summary>Of this node alone. Null without <c>--meet</c>, and once the cluster serves keys.</summary>
    public INewShard? NewShard { get; set; }

    /// <summary>Of this node alone. Tells whether it has begun its cluster with Redis's <c>cluster-enabled yes</c>, or still may. Any thread.</summary>
    public Func<bool> AwaitsSlots { get; set; } = static () => false;

    /// <summary>Of this node alone. Null without <c>--cluster-mode</c>, and once it has passed.</summary>
    public IStartCheck? StartCheck { get; set; }

    /// <summary>Of this node alone. Null while the cluster is known to be no copy of another one.</summary>
    public ICopyCheck? CopyCheck { get; set; }

    /// <summary>The present entry's time in the log. It goes on while the state's clock is held. The apply thread's.</summary>
    public long EntryTimeMs { get; set; }

    /// <summary>The cluster level of that entry.</summary>
    public int EntryLevel { get; set; }

    /// <summary>Finds the name of the user who has sent the present write of that entry, or null for a node's own. The apply thread's.</summary>
    public Func<string?>? FindSender { get; set; }

    /// <summary>The bound that the present entry carries. The apply thread's.</summary>
    public MemoryBound EntryMemory { get; set; }

    /// <summary>This node's own, for reads. It is set before the node starts.</summary>
    public MemoryBound OwnMemory { get; set; }

    /// <summary>Hears that a client of this node has deleted many keys, and how. Apply thread.</summary>
    public Action<ClientInfo, string>? MassDeleted { get; set; }

    /// <summary>Hears of each PDEL and flush. Only a restore listens.</summary>
    public Action<Wipe>? Wiping { get; set; }

    /// <summary>Null, except in a restore.</summary>
    public WriteJournal? Journal { get; set; }

    /// <summary>Hears the name of a key that <c>ts-compaction-policy</c> could not create, because it exists. Apply thread.</summary>
    public Action<byte[]>? PolicyRuleSkipped { get; set; }

    /// <summary>The setting as it was read last; null: it may have changed since. The apply thread's.</summary>
    public WorkBudget? Budget { get; set; }

    /// <summary>The applied setting. The apply thread sets it; any thread reads.</summary>
    public CommandRenames? Renames { get; private set; }

    /// <inheritdoc cref="Renames"/>
    public int Databases { get; private set; } = StoreLimits.Databases;

    /// <inheritdoc cref="Renames"/>
    public Version ReportedVersion { get; private set; } = RedisVersion.Current;

    /// <inheritdoc cref="Renames"/>
    public PrefixList LooseKeys { get; private set; } = PrefixList.None;

    /// <inheritdoc cref="Renames"/>
    public SpreadRule SpreadKeys { get; private set; } = SpreadRule.Everything;

    /// <summary>The settings as of the present write. The apply thread's.</summary>
    public ClusterSettings Settings { get; private set; } = ClusterSettings.Default;

    /// <summary>Null unless the present script's entry names some. The apply thread's.</summary>
    public FullNamespaces? FullNamespaces { get; set; }

    /// <summary>The names that this node's flags ask for, until it knows that the cluster has them or others. Not replicated.</summary>
    public CommandRenames? PendingRenames { get; set; }

    /// <summary>The names by which this node's clients call commands.</summary>
    public CommandRenames? ClientRenames => PendingRenames ?? Renames;

    /// <summary>The feature of exactly this class, at the cost of an array index. The program's list must have it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public T Feature<T>()
        where T : class, IFeature => Unsafe.As<T>(_slots[Slot<T>.Index])!;

    /// <inheritdoc cref="IFeature.Load"/>
    public void Load(KeyspaceView view)
    {
        Budget = null;
        var settings = ClusterSettings.In(view);
        Settings = settings;
        Renames = settings.Renames;
        Databases = settings.Databases;
        ReportedVersion = settings.ReportedVersion;
        LooseKeys = settings.LooseKeys;
        SpreadKeys = new SpreadRule(settings.SpreadKeys);
        foreach (var feature in _features)
        {
            feature.Load(view);
        }
    }

    /// <summary>The view has other settings now. The apply thread's.</summary>
    public void TakeSettings(ClusterSettings settings, WriteView view, Channels channels, ServerStats? stats)
    {
        Budget = null;
        Settings = settings;
        Renames = settings.Renames;
        Databases = settings.Databases;
        ReportedVersion = settings.ReportedVersion;
        if (LooseKeys.Text != settings.LooseKeys.Text || SpreadKeys.Text != settings.SpreadKeys.Text)
        {
            stats?.Forecast.Clear();
        }

        LooseKeys = settings.LooseKeys;
        SpreadKeys = new SpreadRule(settings.SpreadKeys);
        stats?.Apply(settings);
        channels.Tracking.Limit(settings.TrackedKeysMax);
        channels.Events.Kinds = settings.KeyEvents;
        _features.ForEach(feature => feature.TakeSettings(settings));
        Indexes.Watch(view, channels.Events);
    }

    /// <summary>Sets the view's value watcher: at the beginning of a batch, and when the <see cref="Sink"/> has come or gone.</summary>
    public void WatchValues(WriteView view) => view.ValueWatcher = Filter is { } filter ? filter.Beside(Sink?.Watcher) : Sink?.Watcher;

    /// <summary>The data is the primary's, and the command would change it for a client. The apply thread's.</summary>
    public bool Refuses(CommandSpec command) => IsReadOnly && !IsReplaying && command.ShownFlags.HasFlag(CommandFlags.Write);

    /// <summary>The rest of the present transaction consists of the primary's commands.</summary>
    /// <param name="end">Called at its end, and told whether a write was refused.</param>
    public void BeginReplay(Action<WriteView, bool> end) => _endReplay = end;

    /// <summary>A transaction of the log has ended, perhaps one of the primary's.</summary>
    public void EndTransaction(WriteView view, bool hasRefused)
    {
        _endReplay?.Invoke(view, hasRefused);
        (_endReplay, ReplayLacksWrite) = (null, false);
    }

    /// <summary>Only the lines of the program's list call it, while the state is being created.</summary>
    public void Add<T>(T feature)
        where T : class, IFeature
    {
        Array.Resize(ref _slots, Math.Max(_slots.Length, Slot<T>.Index + 1));
        _slots[Slot<T>.Index] = feature;
        _features.Add(feature);
    }

    /// <summary>A class has the same slot in every state of the process.</summary>
    private static class Slot<T>
    {
        public static readonly int Index = Interlocked.Increment(ref s_slots) - 1;
    }
}
