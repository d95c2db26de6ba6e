using KvNode.Commands.Clients;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

internal delegate void ReadHandler(ref ReadContext cx);

internal delegate void WriteHandler(ref WriteContext cx);

internal delegate void LocalHandler(ref LocalContext cx);

internal delegate ValueTask AsyncHandler(AsyncContext cx);

internal delegate ValueTask ChunkedHandler(ChunkedContext cx);

/// <summary>Reads one view at one moment; never waits.</summary>
internal sealed class ReadCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, ReadHandler run)
    : CommandSpec(name, arity, keys, flags | CommandFlags.ReadOnly, group, summary)
{
    public ReadCommand(string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, LongReply reply)
        : this(name, arity, keys, flags, group, summary, reply.Write) => Long = reply;

    public ReadHandler Run { get; } = run;

    /// <summary>Makes the same reply for a client that takes it in pieces, because it is long. Null for most.</summary>
    public LongReply? Long { get; init; }

    /// <summary>The row is <see cref="Long"/> only if this is beyond <see cref="CommandLimits.WholeReplyBytesMax"/>; null: it always is.</summary>
    public CommandWork? ReplyBytes { get; init; }

    /// <summary>Position of the argument that is a cursor of <see cref="ScanCursors"/>; 0 for none. Another node may
    /// have given it out.</summary>
    public int CursorAt { get; init; }

    /// <summary>The work of writing the reply, if neither <see cref="CostRules.Work"/> nor the values of the keys show it.</summary>
    public CommandWork? ReplyWork { get; init; }

    /// <summary>The read may turn out long, which no estimate shows. So it never runs in a batch among other clients' writes, and a
    /// transaction with it counts as long.</summary>
    public bool NeverRidesInBatch { get; init; }
}

/// <summary>Reads one view and may produce a reply of any size: it writes in pieces and waits whenever the client is slow.</summary>
internal sealed class ChunkedCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, ChunkedHandler run)
    : CommandSpec(name, arity, keys, flags | CommandFlags.ReadOnly, group, summary)
{
    public ChunkedHandler Run { get; } = run;

    /// <summary>Runs it as a part of one atomic step.</summary>
    public void RunWithinStep(CommandArgs args, KeyspaceView view, RespWriter reply, ClusterState? state, Caller? user)
    {
        using var piece = new RespWriter(reply.Protocol);
        var reading = Run(new ChunkedContext(args.CopyFrom(0), view, piece, TakePiece) { IsWithinStep = true, State = state, User = user });
        Invariant.Check(reading.IsCompleted, "a read within a step does not wait");
        reading.GetAwaiter().GetResult();
        _ = TakePiece();

        ValueTask TakePiece()
        {
            reply.Raw(piece.Written);
            piece.Reset();
            return default;
        }
    }
}

/// <summary>Goes through the log; runs on every node, on the apply thread, with the same outcome everywhere.</summary>
internal sealed class WriteCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, WriteHandler run)
    : CommandSpec(name, arity, keys, flags | CommandFlags.Write, group, summary)
{
    public WriteHandler Run { get; } = run;

    /// <summary>Its keyspace events: a rule of <see cref="KeyEvent"/>, or a function beside the command. A test demands one of each write that
    /// clients can send.</summary>
    public KeyEventRule? Event { get; init; }

    /// <summary>Says which calls run within a budget. A write of clients has one unless its row says otherwise. A write of nodes has none, because
    /// nobody could send it again.</summary>
    public BudgetRule Budget
    {
        get => field ?? (IsOfNodes ? BudgetRule.Never : BudgetRule.Always);
        init;
    }

    public SpaceUse Space { get; init; }

    /// <summary>Replaces <see cref="Space"/> for a write whose options decide. Null for most.</summary>
    public Func<CommandArgs, SpaceUse>? SpaceOfCall { get; init; }

    public SpaceUse SpaceOf(CommandArgs args) => SpaceOfCall?.Invoke(args) ?? Space;

    /// <summary>Runs the write within the meter's budget, or beyond it if it is <see cref="BudgetRule.Exempt"/>.</summary>
    public void RunMetered(ref WriteContext cx)
    {
        var meter = cx.Db.Meter;
        if (meter.IsOn && Budget.IsExempt)
        {
            var lifted = meter.Lift();
            Run(ref cx);
            meter.Lower(lifted);
        }
        else
        {
            Run(ref cx);
        }
    }

    /// <summary>The same, and publishes its events if somebody wants to hear of keys.</summary>
    public void RunAndNotify(ref WriteContext cx)
    {
        if (cx.Db.KeyWatcher is null)
        {
            RunMetered(ref cx);
            cx.Db.TallyChanges();
            return;
        }

        var events = cx.Channels.Events;
        events.BeginCommand(cx.Db, mayEvict: IsOfNodes);
        cx.State.Indexes.BeginCommand(cx.Db);
        var errors = cx.Reply.Errors;
        if (cx.State.Guard is { } guard)
        {
            guard.Run(this, ref cx);
        }
        else
        {
            RunMetered(ref cx);
        }

        cx.State.Indexes.FinishCommand();
        using var paused = cx.Db.Meter.Pause();
        if (events.IsHeard && errors == cx.Reply.Errors)
        {
            Event?.Invoke(new CommandEvents(events, cx.Args, cx.Db, Group.Events));
        }

        cx.State.Indexes.EndCommand();
        cx.Db.TallyChanges();
    }
}

/// <summary>Concerns this connection or this node's own state only; answers at once.</summary>
internal sealed class LocalCommand(
    string name, int arity, CommandFlags flags, CommandGroup group, string summary, LocalHandler run, KeySpec keys = default)
    : CommandSpec(name, arity, keys, flags, group, summary)
{
    public LocalHandler Run { get; } = run;

    /// <summary>The command runs after every write that was acknowledged before it, as a read does, and by itself. While this node cannot know these
    /// writes, it runs all the same.</summary>
    public bool IsAfterWrites { get; init; }

    /// <summary>The command does not depend on the ones before it, so it need not wait for their replies.</summary>
    public bool IsIndependent { get; init; }

    /// <summary>The command runs at once after MULTI too.</summary>
    public bool IsNeverQueued { get; init; }

    /// <summary>Null for most.</summary>
    public AllMembers? AtBalancerPort { get; init; }

    /// <summary>Null for most. A row that has one is always deferred.</summary>
    public MemberRelay? Relay { get; init; }
}

/// <summary>Runs in the place of a <see cref="LocalCommand"/> at <c>--balancer-addr</c>, where the command concerns all members.</summary>
/// <param name="IsNeeded">Says which calls do. Null: all.</param>
internal sealed record AllMembers(AsyncHandler Run, Func<CommandArgs, bool>? IsNeeded = null);

/// <summary>Runs in the place of a <see cref="LocalCommand"/> whose call concerns the state of another member, such as its cursor.</summary>
internal sealed record MemberRelay(Func<IFeatureHost, ClientInfo, CommandArgs, bool> IsNeeded, AsyncHandler Run);

/// <summary>May wait for anything, and run other commands. The connection's next commands wait until it has ended.</summary>
internal sealed class AsyncCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, AsyncHandler run)
    : CommandSpec(name, arity, keys, flags, group, summary)
{
    public AsyncHandler Run { get; } = run;

    /// <summary>Looks at the command after MULTI. False after the error has been written: nothing of the transaction runs then.</summary>
    public Func<CommandArgs, ClientInfo, IFeatureHost, RespWriter, bool>? MayQueue { get; init; }
}

/// <summary>The step that a <see cref="TransactionCommand"/> takes.</summary>
internal enum TransactionStep
{
    Begin,
    Execute,
    Discard,
    Watch,
}

/// <summary>The connection runs it itself. In the log, EXEC stands before the commands of a transaction.</summary>
internal sealed class TransactionCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, string summary, TransactionStep step)
    : CommandSpec(name, arity, keys, flags, "transactions", summary)
{
    public TransactionStep Step { get; } = step;
}

/// <summary>A name with nothing but subcommands (CLIENT, CONFIG). <see cref="CommandTable.Resolve"/> never returns one: it is either one of its
/// subcommands or an error.</summary>
internal sealed class ContainerCommand : CommandSpec
{
    public ContainerCommand(string name, CommandGroup group, string summary)
        : base(name, -2, KeySpec.None, CommandFlags.None, group, summary) => (Acl, Complexity) = (AclCategories.None, "Depends on subcommand.");
}
