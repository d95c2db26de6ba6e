using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>The part of the replicated state that a node also has in memory, beside its store. Entries of the log change both.</summary>
internal sealed class ClusterState
{
    public ClusterState(CommandTable table) => Scripts = new ScriptRunner(table, this);

    /// <summary>All users, for the rights of clients and scripts.</summary>
    public UserDirectory Users { get; } = new();

    /// <summary>The Redis that the cluster follows. Nobody else can write then.</summary>
    public SourceState Source { get; } = new();

    /// <summary>The stream of writes for plain Redis replicas.</summary>
    public ReplicaStream Replicas { get; } = new();

    public ScriptRunner Scripts { get; }

    /// <summary>Follows the slots of keys.</summary>
    public SlotIndexer Slots { get; } = new();

    /// <summary>Follows the keys that this cluster shares with others.</summary>
    public MirrorChangeTracker Mirrors { get; } = new();

    /// <summary>Reads it from a store whose entries this node has not applied.</summary>
    public void Load(KeyspaceView view)
    {
        Users.Load(view);
        Source.Load(view);
        Replicas.Load(view);
        Slots.Load(view);
        Mirrors.Load(view);
    }
}
