using KvNode.Commands.PubSub;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>The exceptions from the way that the kind of a row gives it through a session.</summary>
internal readonly struct RoutingRules
{
    /// <summary>Whether a write only reads with these arguments: then it runs under its name with <c>_RO</c>. Null for most.</summary>
    public Func<CommandArgs, bool>? IsReadOnly { get; init; }

    /// <summary>For a local row that is <see cref="CommandFlags.Slow"/>: whether this call is short in the node's present state, so that it needs no slow thread.</summary>
    public Func<IFeatureHost, CommandArgs, bool>? IsShortNow { get; init; }

    /// <summary>Chooses a row that runs in this one's place for some arguments, after the gate. Null for most.</summary>
    public Func<CommandArgs, CommandSpec?>? Variant { get; init; }

    /// <summary>The row whose <see cref="Variant"/> this is, and whose rights and counters it has. Null for the rows of a table.</summary>
    public CommandSpec? StandsFor { get; init; }

    /// <summary>See <see cref="CommandSpec.Crossing"/>. A row must state it if it writes or finds keys without naming them. Null for most.</summary>
    public Crossing? Crossing { get; init; }

    /// <summary>The argument with a prefix that the command covers only in the shard of its key. A front refuses it if other shards may have such keys. 0 for most.</summary>
    public int PrefixAt { get; init; }

    /// <inheritdoc cref="PushRule"/>
    public PushRule? Pushes { get; init; }

    /// <summary>A write that only sends its second argument to the channel that its first one names. Null for most.</summary>
    public TopicKind? Publishes { get; init; }

    /// <summary>The kind of the names to which it subscribes, or from which it unsubscribes. Null for most.</summary>
    public TopicKind? Topics { get; init; }

    /// <summary>A client that subscribes may use it in RESP2 too.</summary>
    public bool IsForSubscribers { get; init; }

    /// <summary>Whether a command that is no read answers from replicated state. The node then applies the acknowledged writes first. Without a
    /// leader it answers from its own state, because client libraries send such commands when they connect. Null for most.</summary>
    public Func<CommandArgs, bool>? CatchesUp { get; init; }

    /// <summary>Such a command tells its client if the node lags. Others fail at a node that has a leader and cannot catch up.</summary>
    public bool ReportsLag { get; init; }

    /// <summary>The command fails as a read does if its node cannot catch up, also without a leader. It returns values that a revoked permission must hide.</summary>
    public bool MustCatchUp { get; init; }

    /// <summary>A local command that ends the wait of another client. It runs after the delayed read barriers of this node's pops.</summary>
    public bool EndsWaits { get; init; }

    /// <summary>Operators and health checks need it, so it has threads that no other slow command takes.</summary>
    public bool IsStatus { get; init; }

    /// <summary>A local command that is scheduled as a slow read: its <see cref="ReadQuota"/> may interrupt it, and then it runs again.</summary>
    public bool IsRepeatable { get; init; }

    /// <summary>Such a command needs no slow thread if it has at most so many bytes, because these bound its work.</summary>
    public int PromptBytesMax { get; init; }
}
