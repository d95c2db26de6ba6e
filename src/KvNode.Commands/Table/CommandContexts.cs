using System.Diagnostics.CodeAnalysis;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>The arguments, the data and the reply of a read.</summary>
internal ref struct ReadContext(CommandArgs args, KeyspaceView db, RespWriter reply, ScanCursors cursors)
{
    /// <summary>Keys looked up and found; the caller adds it to its statistics afterwards.</summary>
    public int Hits;

    /// <summary>Keys looked up and not found; the caller adds it to its statistics afterwards.</summary>
    public int Misses;

    /// <summary>For a client's command. An object initializer would make the compiler copy the whole context.</summary>
    [SetsRequiredMembers]
    public ReadContext(
        CommandArgs args, KeyspaceView db, RespWriter reply, ScanCursors cursors, ClusterState state, Func<long>? clusterMs,
        SharedScriptBudget? scriptBudget = null, long? waitedMs = null)
        : this(args, db, reply, cursors)
    {
        State = state;
        ClusterMs = clusterMs;
        ScriptBudget = scriptBudget;
        WaitedMs = waitedMs;
    }

    /// <summary>Counts a key that was looked up.</summary>
    public void CountLookup(bool isFound)
    {
        Hits += isFound ? 1 : 0;
        Misses += isFound ? 0 : 1;
    }

    /// <summary>The cluster's time, for what is left until a key expires: milliseconds since 1970. Never behind the state's
    /// clock.</summary>
    public readonly long NowMs => Math.Max(Db.ClockMs, ClusterMs?.Invoke() ?? 0);

    /// <summary><see cref="NowMs"/> as clients see it. See <see cref="ClockOffset"/>.</summary>
    public readonly long WallMs => Db.ClockOffset.ToWall(NowMs);

    public Func<long>? ClusterMs { get; init; }

    public ScanCursors Cursors { get; } = cursors;

    /// <summary>Decides what the command draws at random. In a script, all nodes must draw the same.</summary>
    public ulong Seed
    {
        readonly get => field != 0 ? field : (ulong)Random.Shared.NextInt64();
        init;
    }

    /// <summary>In a script that the log has, the level of its entry: each node must give the script the same reply.</summary>
    public int Level { get; init; } = ClusterLevel.OfThisProgram;

    /// <summary>The time since its first <see cref="ReadNotReadyException"/>. Null: it cannot wait here, as in a transaction.</summary>
    public long? WaitedMs { get; init; }

    /// <summary>A script calls the command.</summary>
    public bool IsInScript { get; init; }

    /// <summary>A front's client has sent the script, so it must stay in the slot of its declared keys.</summary>
    public bool IsInOneSlot { get; init; }

    /// <summary>Users, scripts and the like.</summary>
    public required ClusterState State { get; init; }

    /// <summary>The budget that the scripts of a transaction share; null outside of a transaction.</summary>
    public SharedScriptBudget? ScriptBudget { get; init; }

    /// <summary>The user with whose rights a script runs commands; null: <c>default</c>.</summary>
    public Caller? User { get; init; }

    public CommandArgs Args { get; } = args;

    public KeyspaceView Db { get; } = db;

    public RespWriter Reply { get; } = reply;
}

/// <summary>The arguments, the data and the reply of a write. Time comes from <see cref="NowMs"/> and from nowhere
/// else.</summary>
internal ref struct WriteContext(CommandArgs args, WriteView db, RespWriter reply)
{
    /// <summary>For a command of the log. An object initializer would make the compiler copy the whole context.</summary>
    [SetsRequiredMembers]
    public WriteContext(CommandArgs args, WriteView db, RespWriter reply, ClusterState state, Channels channels, ServerStats stats, int level, SharedScriptBudget? scriptBudget)
        : this(args, db, reply)
    {
        State = state;
        Channels = channels;
        Stats = stats;
        Level = level;
        ScriptBudget = scriptBudget;
    }

    public CommandArgs Args { get; } = args;

    public WriteView Db { get; } = db;

    public RespWriter Reply { get; } = reply;

    /// <summary>Takes what is published.</summary>
    public required Channels Channels { get; init; }

    /// <summary>The state's clock: milliseconds since the Unix epoch, the same on every node.</summary>
    public readonly long NowMs => Db.ClockMs;

    /// <inheritdoc cref="ReadContext.WallMs"/>
    public readonly long WallMs => Db.WallMs;

    /// <summary>The cluster level that was in force when the command was logged: a command whose meaning changed keeps the
    /// meaning of this level.</summary>
    public int Level { get; init; } = 1;

    /// <inheritdoc cref="ReadContext.IsInScript"/>
    public bool IsInScript { get; init; }

    /// <inheritdoc cref="ReadContext.State"/>
    public required ClusterState State { get; init; }

    /// <inheritdoc cref="ReadContext.ScriptBudget"/>
    public SharedScriptBudget? ScriptBudget { get; init; }

    /// <summary>The store had outgrown <c>maxmemory</c> when the command was logged: a script cannot begin with a write that takes more.</summary>
    public bool HasNoSpace { get; init; }

    /// <inheritdoc cref="ReadContext.IsInOneSlot"/>
    public bool IsInOneSlot { get; init; }

    /// <summary>The node's statistics. No reply and no value may depend on them.</summary>
    public ServerStats? Stats { get; init; }

    /// <inheritdoc cref="ReadContext.User"/>
    public Caller? User { get; init; }

    /// <summary>The client of this node whose script calls the command. It is only for reports, because other nodes have none.</summary>
    public ClientInfo? ScriptClient { get; init; }

    /// <summary>For a command that this one runs. It has no user of its own yet.</summary>
    public readonly WriteContext ForInner(CommandArgs args) =>
        new(args, Db, Reply) { Level = Level, Channels = Channels, State = State, ScriptBudget = ScriptBudget };
}

/// <summary>The arguments, the node, the connection and the reply of a local command.</summary>
internal ref struct LocalContext(CommandArgs args, RespWriter reply, IFeatureHost node, IClientControl client)
{
    public CommandArgs Args { get; } = args;

    public RespWriter Reply { get; } = reply;

    public IFeatureHost Node { get; } = node;

    public IClientControl Client { get; } = client;
}

/// <summary>The arguments and the reply of a command that may wait. The arguments are copies.</summary>
/// <param name="run">Runs another command; see <see cref="RunAsync"/>.</param>
/// <param name="gone">Set when nobody takes the answer any more: the client is cut off, or the node stops.</param>
internal sealed class AsyncContext(
    byte[][] args, RespWriter reply, IFeatureHost node, Func<byte[][], ValueTask<byte[]>> run, CancellationToken gone)
{
    public byte[][] Args { get; } = args;

    public RespWriter Reply { get; } = reply;

    public IFeatureHost Node { get; } = node;

    public CancellationToken Gone { get; } = gone;

    /// <summary>The connection.</summary>
    public required ClientInfo Client { get; init; }

    /// <summary>It runs after MULTI: it must not wait for other clients.</summary>
    public bool IsWithinTransaction { get; init; }

    /// <summary>Begins to wait for other clients, or for time. CLIENT UNBLOCK can end the wait. Dispose it before the reply.</summary>
    public ClientWait BeginWait() => new(Client);

    public required IClientControl Connection { get; init; }

    /// <summary>Runs a read or a write in this client's place, whatever its rights, and returns its reply as it would be sent. When nobody waits
    /// any more it throws <see cref="OperationCanceledException"/>; a write that was given to the log takes effect all the same.</summary>
    public ValueTask<byte[]> RunAsync(params byte[][] command) => run(command);

    /// <summary>This node may be behind, and so may its state's clock. Neither is after a read that names no key.</summary>
    /// <returns>False after the reply says why it cannot.</returns>
    public async ValueTask<bool> CatchUpAsync()
    {
        if (await run(["TIME"u8.ToArray()]) is not [(byte)'-', ..] failure)
        {
            return true;
        }

        Reply.Raw(failure);
        return false;
    }
}

/// <summary>The arguments, the data and the reply of a streaming read. The arguments are copies: it may wait.</summary>
/// <param name="gone">Set when nobody waits for the answer any more. It is another one once the client has taken a piece.</param>
internal sealed class ChunkedContext(
    byte[][] args, KeyspaceView db, RespWriter reply, Func<ValueTask> drain, Func<CancellationToken>? gone = null)
{
    /// <summary>It runs among other commands of one atomic step: it does not wait, and nobody else runs meanwhile.</summary>
    public bool IsWithinStep { get; init; }

    /// <summary>Null: no rights apply.</summary>
    public ClusterState? State { get; init; }

    /// <summary>The user of the client or of the script.</summary>
    public Caller? User { get; init; }

    public byte[][] Args { get; } = args;

    public KeyspaceView Db { get; } = db;

    public RespWriter Reply { get; } = reply;

    /// <summary>Hands what is in <see cref="Reply"/> to the client and waits while the client is behind; afterwards the reply is empty. Call it
    /// every 64 KiB or so. Throws <see cref="OperationCanceledException"/> when the client is gone or has been stuck for too long.</summary>
    public ValueTask DrainAsync() => drain();

    /// <summary>Lets others run, and goes on with a thread that may walk. Null: as a new item of the thread pool.</summary>
    public Func<ValueTask>? Pause { get; init; }

    /// <summary>Lets others run. Throws <see cref="OperationCanceledException"/> when nobody waits
    /// for the answer any more: the client is gone or the node stops.</summary>
    public async ValueTask PauseAsync()
    {
        if (Pause is not null)
        {
            await Pause();
        }
        else if (!IsWithinStep)
        {
            // There is no synchronization context, so this is the pool.
            await Task.Yield();
        }

        gone?.Invoke().ThrowIfCancellationRequested();
    }
}
