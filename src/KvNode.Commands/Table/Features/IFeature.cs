using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Table.Features;

/// <summary>
/// A part of the server that plugs in with one line of the program's list. It implements only the members that it needs.
/// Each node has its own instance, which holds the feature's part of the <see cref="ClusterState"/>.
/// </summary>
internal interface IFeature
{
    /// <summary>The rows for clients, in the order in which COMMAND lists them. A row such as <c>RAFT|MIRROR</c> joins another feature's container.</summary>
    static virtual CommandSpec[] Commands => [];

    /// <summary>The rows that only nodes write to the log. They trust their arguments.</summary>
    static virtual CommandSpec[] NodeCommands => [];

    /// <summary>Follows the changes of keys; null: the feature does not.</summary>
    IKeyIndex? KeyIndex => null;

    /// <summary>Its sections of INFO at this moment. One with a name that the server has takes that section's place. Any thread.</summary>
    InfoSection[] InfoSections => [];

    /// <summary>Removes the passwords for other servers from its records, for a backup file; null: they have none.</summary>
    RecordRewrite? BackupRewrite => null;

    /// <summary>Called once, when all features of the node exist.</summary>
    void Attach(ClusterState state)
    {
    }

    /// <summary>Reads its state from a store whose entries this node has not applied: at the start, and after a snapshot.</summary>
    void Load(KeyspaceView view)
    {
    }

    /// <summary>A write or a transaction was beyond its budget or has met damage, and the view is as it was before. A feature whose memory
    /// such a write can change takes that back.</summary>
    void Undo(WriteView view)
    {
    }

    /// <summary>A write has changed the settings of the cluster.</summary>
    void TakeSettings(ClusterSettings settings)
    {
    }

    /// <summary>The apply thread has reached the first entry of a new leader.</summary>
    void BeginTerm(WriteView view)
    {
    }

    /// <summary>The view has another <see cref="ClockOffset"/> from this entry on. A feature that is in the middle of a transfer of absolute times
    /// begins it again.</summary>
    void StepClock(WriteView view)
    {
    }

    /// <summary>The state was restored or recovered, and belongs to a new cluster from this write on. The feature changes its records and its memory,
    /// as a command does.</summary>
    void BeginCluster(WriteView view, NewCluster cluster)
    {
    }

    /// <summary>Reads its own files: after the first <see cref="Load"/>, before the log is replayed.</summary>
    void Open(string dataDirectory)
    {
    }

    /// <summary>The node has recovered, and is about to take clients. The feature starts its <see cref="LeaderJobs{TOrder, TJob}"/> here.</summary>
    void Start(IFeatureHost host, TimeProvider time)
    {
    }

    /// <summary>Read once after <see cref="Start"/>. Commands wait until it completes; health checks and peers do not.
    /// It never fails, and takes a few seconds at most.</summary>
    Task Admission => Task.CompletedTask;

    /// <summary>Whether it may keep keys of slots that the view's shard does not have. Any thread.</summary>
    bool KeepsHiddenKeys(KeyspaceView view) => false;

    /// <summary>Says in a sentence about "it" why the cluster's keys cannot be spread by this rule; null: they can. Any thread.</summary>
    string? ObjectToSpread(KeyspaceView view, SpreadRule rule) => null;

    /// <summary>Names a setting that CONFIG SET must not change in this way, and says why; null: it may. The answer is a part of the log's meaning
    /// from cluster level 7 on, so it may depend only on the view.</summary>
    (string Name, string Reason)? ObjectToSettings(KeyspaceView view, ClusterSettings before, ClusterSettings after) => null;

    /// <summary>Says why this empty node must not begin a cluster with its <c>--join</c> list; null: it may. Any thread.</summary>
    Task<string?> ObjectToBootstrapAsync() => Task.FromResult<string?>(null);

    /// <summary>Once a second after <see cref="Start"/>, on every node.</summary>
    void Poll(IFeatureHost host)
    {
    }

    /// <summary>Adds to the answer of <c>/metrics</c>. Any thread.</summary>
    void WriteMetrics(MetricsText text, IFeatureHost host)
    {
    }

    /// <summary>The node begins to stop, perhaps without having started. It still leads, and its store is open.</summary>
    void Stop()
    {
    }

    /// <summary>Writes its own files. The store is closed.</summary>
    void Close(string dataDirectory)
    {
    }
}

/// <param name="IsDefault">INFO has it without being asked for it.</param>
internal sealed record InfoSection(string Name, Action<InfoFields, IFeatureHost> Write, bool IsDefault = true);

/// <summary>One line of the program's list of features.</summary>
/// <param name="Commands">See <see cref="IFeature.Commands"/>.</param>
internal sealed record Feature(CommandSpec[] Commands)
{
    /// <inheritdoc cref="IFeature.NodeCommands"/>
    public CommandSpec[] NodeCommands { get; init; } = [];

    /// <summary>Creates a node's instance and adds it to its state; null: the feature has only rows.</summary>
    public Action<ClusterState>? AddTo { get; private init; }

    public static Feature Of<T>()
        where T : class, IFeature, new() => new(T.Commands) { NodeCommands = T.NodeCommands, AddTo = static state => state.Add(new T()) };

    /// <summary>A feature that has rows and nothing else.</summary>
    public static Feature Of(params CommandSpec[][] families) => new([.. families.SelectMany(static family => family)]);
}
