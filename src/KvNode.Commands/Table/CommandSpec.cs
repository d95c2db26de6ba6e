using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>Properties of a command, in Redis's words where Redis has one.</summary>
[Flags]
internal enum CommandFlags
{
    None = 0,
    Write = 1,
    ReadOnly = 2,
    Fast = 4,

    /// <summary>Redis's denyoom: refused while the store's disk is full.</summary>
    DenyOutOfSpace = 8,
    Admin = 16,

    /// <summary>May run before the store has been recovered.</summary>
    Loading = 32,
    Stale = 64,
    NoAuth = 128,

    /// <summary>Walks or counts keys: its time depends on their number. Ours; COMMAND INFO does not show it.</summary>
    Slow = 256,

    /// <summary>May touch keys it does not name. Every write either names its keys or carries this. Ours; COMMAND INFO does not show
    /// it.</summary>
    AnyKey = 512,

    /// <summary>The key positions depend on options.</summary>
    MovableKeys = 1024,
    NoScript = 2048,
    NoMulti = 4096,
    AllowBusy = 8192,
    SkipSlowLog = 16384,

    /// <summary>It is about channels. A write with this has no effect on the store, and Redis does not call it one.</summary>
    PubSub = 32768,
    SkipMonitor = 65536,
    NoMandatoryKeys = 131072,

    /// <summary>Redis refuses it while a replica loads in the background.</summary>
    NoAsyncLoading = 262144,

    /// <summary>It may wait until another client has written.</summary>
    Blocking = 524288,

    /// <summary>A node of a Redis Cluster runs it as if ASKING had come before.</summary>
    Asking = 1 << 24,
}

/// <summary>Redis's ACL categories.</summary>
[Flags]
internal enum AclCategories
{
    None = 0,
    Keyspace = 1,
    Read = 2,
    Write = 4,
    String = 8,
    Admin = 16,
    Fast = 32,
    Slow = 64,
    Dangerous = 128,
    Connection = 256,
    Hash = 512,
    Bitmap = 2048,
    HyperLogLog = 4096,
    Transaction = 1024,
    PubSub = 8192,
    Scripting = 16384,
    Set = 32768,
    SortedSet = 65536,
    List = 131072,
    Stream = 262144,
    Geo = 524288,
    Blocking = 1048576,
    Json = 2097152,
    Search = 4194304,
}

/// <summary>A command's access to the keys it names, in the words of Redis's key specifications.</summary>
[Flags]
internal enum KeyAccess
{
    None = 0,
    ReadOnly = 1,
    ReadWrite = 2,
    Overwrite = 4,
    Remove = 8,

    /// <summary>The value itself reaches the client or decides what happens.</summary>
    Access = 16,
    Update = 32,
    Insert = 64,
    Delete = 128,

    /// <summary>The above depends on options.</summary>
    Variable = 256,

    /// <summary>It is no key, but a client of a cluster finds the node by it.</summary>
    NotKey = 512,
}

/// <summary>The positions of a command's keys: first, last (negative: from the end), step, as in COMMAND INFO.</summary>
internal readonly record struct KeySpec(int First, int Last, int Step)
{
    public static KeySpec None => default;

    public static KeySpec At(int position) => new(position, position, 1);

    /// <summary>Every argument from <paramref name="first"/> on, each <paramref name="step"/>th.</summary>
    public static KeySpec From(int first, int step = 1) => new(first, -1, step);
}

/// <summary>One command = one row: everything the server knows of it. The kind decides its way: a read runs on a view behind the read barrier, a
/// write goes through the log and runs on every node, a local command runs on this node only.</summary>
/// <param name="name">Upper case.</param>
/// <param name="arity">Arguments with the name; negative: at least that many (Redis's convention).</param>
internal abstract class CommandSpec(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary)
{
    private CommandSpec? _container;

    public string Name { get; } = name;

    public int Arity { get; } = arity;

    public KeySpec Keys { get; } = keys;

    public CommandFlags Flags { get; } = flags;

    public CommandGroup Group { get; } = group;

    public string Summary { get; } = summary;

    /// <summary>The arguments after the name, as <c>key value [NX | XX]</c>; feeds COMMAND DOCS.</summary>
    public string Syntax { get; init; } = "";

    /// <summary>Redis's complexity text.</summary>
    public string Complexity { get; init; } = "O(1)";

    /// <summary>Version in which Redis (or KvNode, for its own) first had it. A subcommand came with its container, unless it says
    /// otherwise.</summary>
    public string Since
    {
        get => field ?? _container?.Since ?? "1.0.0";
        init;
    }

    /// <summary>ACL categories beyond those that follow from the flags (see <see cref="AllCategories"/>). Most rows have that of their
    /// group.</summary>
    public AclCategories Acl { get; init; } = group.Acl;

    /// <summary>The access to the keys at <see cref="Keys"/>; a plain read unless the row says otherwise. It also
    /// decides whether the command's cost is estimated by their values, see <see cref="CommandCost"/>.</summary>
    public KeyAccess KeyAccess { get; init; } = keys.First > 0 && flags.HasFlag(CommandFlags.ReadOnly)
        ? KeyAccess.ReadOnly | KeyAccess.Access
        : KeyAccess.None;

    /// <summary>With <see cref="KeyAccess.Variable"/>: the access that a user needs for these arguments; null: <see cref="KeyAccess"/>.</summary>
    /// <remarks>The number is the cluster level. An option of a later level asks for no right, because it is a syntax error.</remarks>
    public Func<CommandArgs, int, KeyAccess?>? AccessWith { get; init; }

    /// <summary>A write that stores a string's old bytes again, or bytes that its arguments only stand for: however short it is, it
    /// costs them in memory and time.</summary>
    public bool CopiesValue { get; init; }

    /// <summary>A write with more arguments has its cost estimated, <see cref="Work"/> included.</summary>
    public int PlainArgumentsMax { get; init; } = CommandCost.FewArguments;

    /// <summary>It does not go through the items of a collection, or only through a few of them.</summary>
    public bool LeavesItems { get; init; }

    /// <summary>Whether it goes through no other items than those that it removes, so that nobody can make it go through the same ones
    /// again; null: it does.</summary>
    public Func<CommandArgs, bool>? PassesRemovedOnly { get; init; }

    /// <summary>The access to the keys after the first, when it differs: to the sources of BITOP, or the target of RENAME.</summary>
    public KeyAccess FurtherAccess { get; init; }

    /// <summary>How long a string may become because a number in the arguments says so; null for most.</summary>
    public Func<CommandArgs, long>? LengthAfter { get; init; }

    /// <summary>The parts of the string at its first key that it touches; null: all of it, if it reads values.</summary>
    public PartFinder? Parts { get; init; }

    /// <summary>How long a string of this length may be after the command; null: no longer than it was, or than the arguments say.</summary>
    public Func<CommandArgs, long, long>? GrownLength { get; init; }

    /// <summary>Its work is the product of the lengths of two strings.</summary>
    public bool MultipliesLengths { get; init; }

    /// <summary>The command's work, in the unit of <see cref="CommandCost"/>; null when the lengths of its arguments,
    /// of its keys' values and of its reply show it.</summary>
    public CommandWork? Work { get; init; }

    /// <summary>A script of cluster level 1 pays this instead of <see cref="Work"/>; null: the same.</summary>
    public CommandWork? Level1Work { get; init; }

    /// <summary>Instead of <see cref="Work"/>, for a write that only an option makes long. Calls without the option need no estimate.</summary>
    public OptionWork? OptionWork { get; init; }

    /// <summary>How it waits when it finds nothing; null: it does not.</summary>
    public WaitRule? Wait { get; init; }

    /// <summary>The argument that says how many keys follow it; 0 for most commands, whose keys are at <see cref="Keys"/>.</summary>
    public int KeyCountAt { get; init; }

    /// <summary>The distance between the counted keys: 2 where a value follows each.</summary>
    public int KeyCountStep { get; init; } = 1;

    /// <summary>A write that the thread which serves the clients never applies: it runs or compiles a script, and nobody knows before how
    /// long that takes.</summary>
    public bool AppliesSlowly { get; init; }

    /// <summary>The first argument that can be the word STREAMS, for commands whose keys stand behind it; 0 for most. As many ids
    /// follow the keys.</summary>
    public int KeyWordFrom { get; init; }

    /// <summary>The first argument that can be the word STORE or STOREDIST, behind which the key of the result stands; 0 for
    /// most.</summary>
    public int TargetWordFrom { get; init; }

    /// <summary>Finds the argument from which on all are keys, in place of <see cref="Keys"/>, as behind KEYS of MIGRATE. 0: there is no such list;
    /// -1: the arguments are wrong. Only COMMAND GETKEYS asks. Null for most.</summary>
    public Func<CommandArgs, int>? ListedKeysAt { get; init; }

    /// <summary>Whether a write only reads with these arguments: then it runs under its name with <c>_RO</c>. Null for most.</summary>
    public Func<CommandArgs, bool>? IsReadOnly { get; init; }

    /// <summary>Whether a write stores without looking at what its keys hold, so that it needs no page of the disk. Null for most.</summary>
    public Func<CommandArgs, bool>? IsBlind { get; init; }

    public bool HasKeys => Keys.First > 0 || KeyCountAt > 0 || KeyWordFrom > 0;

    /// <summary>The access to the keys whose number is an argument. Nobody knows what a script does with its keys.</summary>
    public KeyAccess CountedAccess => Keys.First > 0 ? FurtherAccess
        : KeyAccess != KeyAccess.None ? KeyAccess
        : KeyAccess.Access | (this is ReadCommand ? KeyAccess.ReadOnly : KeyAccess.ReadWrite | KeyAccess.Update);

    /// <summary>A remark in the key specification; "" for most.</summary>
    public string KeyNotes { get; init; } = "";

    /// <summary>Redis's command tips for proxies and cluster clients.</summary>
    public string[] Tips { get; init; } = [];

    /// <summary>Subcommands, named <c>CONFIG|GET</c>; empty for most. The table adds those of other features.</summary>
    public CommandSpec[] Subcommands
    {
        get;
        set
        {
            field = value;
            SubcommandNames = value.Length > 0 ? new CommandNames(value) : null;
            Array.ForEach(value, subcommand => subcommand._container = this);
        }
    } = [];

    /// <summary>Finds a subcommand by its own word (<c>GET</c>); null when there is none.</summary>
    public CommandNames? SubcommandNames { get; private set; }

    /// <summary>As clients see it: lower case, with the container (<c>config|get</c>).</summary>
    public string DisplayName { get; } = name.ToLowerInvariant();

    /// <summary>A client that subscribes may use it in RESP2 too.</summary>
    public bool IsForSubscribers { get; init; }

    /// <summary>The cluster level at which the command came. Scripts in entries of a lower level do not know it. The gate refuses such a write
    /// while a member's program is older.</summary>
    public int Level { get; init; } = 1;

    /// <summary>Whether a write has an option that came with cluster level 2, so that the gate refuses it at level 1. Null for most.</summary>
    public Func<CommandArgs, bool>? HasSecondLevelOption { get; init; }

    /// <summary>Only nodes write it to the log. The row's table finds it out.</summary>
    public bool IsOfNodes { get; set; }

    /// <summary>It reads or writes the keys that it names, and only long arguments or values can make that take long. The row's table
    /// finds it out.</summary>
    public bool IsPlain { get; private set; }

    /// <summary>Refuses bad options before anything is logged or read; false after it has written the error.</summary>
    public ArgumentCheck? Check { get; init; }

    /// <summary>A script of cluster level 1 asks this instead of <see cref="Check"/>; null: the same.</summary>
    public ArgumentCheck? Level1Check { get; init; }

    /// <summary>Makes the bytes that go into the log, or among the reads of a transaction, when they differ from those that the client
    /// sent; null for most.</summary>
    public LogForm? LogForm { get; init; }

    /// <summary>Whether it learns or changes values of keys that it does not name: only a user with all keys may run it then.</summary>
    public Func<CommandArgs, bool>? NeedsAllKeys { get; init; }

    /// <summary>Whether a command that is no read answers from replicated state. The node then applies the acknowledged writes first. Without a
    /// leader it answers from its own state, because client libraries send such commands when they connect. Null for most.</summary>
    public Func<CommandArgs, bool>? CatchesUp { get; init; }

    /// <summary>Answers a command about a connection or a node in a script, which has neither. Null: no script may run such a command.</summary>
    public Action<CommandArgs, KeyspaceView, RespWriter>? RunInScript { get; init; }

    /// <summary>Whether the argument at a position holds a password, which neither SLOWLOG nor MONITOR may show. Null for most.</summary>
    public Func<CommandArgs, int, bool>? IsSecret { get; init; }

    /// <summary>The argument at which another command begins. The user must have the right to that one too. 0 for most.</summary>
    public int InnerCommandAt { get; init; }

    /// <summary>Counters for INFO commandstats; written with Interlocked or by one thread.</summary>
    public CommandStats Stats { get; } = new();

    /// <summary>Flags that follow from the row's kind here, and that Redis does not show.</summary>
    public CommandFlags HiddenFlags { get; init; }

    /// <summary>The flags as clients see them.</summary>
    public CommandFlags ShownFlags =>
        Flags & ~(HiddenFlags | (Flags.HasFlag(CommandFlags.PubSub) ? CommandFlags.Write : CommandFlags.None));

    /// <summary>All ACL categories: those of the row and those Redis derives from the flags. Nobody knows what a script does.</summary>
    public AclCategories AllCategories => Acl
        | (ShownFlags.HasFlag(CommandFlags.PubSub) ? AclCategories.PubSub : AclCategories.None)
        | (ShownFlags.HasFlag(CommandFlags.Write) ? AclCategories.Write : AclCategories.None)
        | (ShownFlags.HasFlag(CommandFlags.ReadOnly) && !Acl.HasFlag(AclCategories.Scripting) ? AclCategories.Read : AclCategories.None)
        | (Flags.HasFlag(CommandFlags.Blocking) ? AclCategories.Blocking : AclCategories.None)
        | (Flags.HasFlag(CommandFlags.Admin) ? AclCategories.Admin | AclCategories.Dangerous : AclCategories.None)
        | (Flags.HasFlag(CommandFlags.Fast) ? AclCategories.Fast : AclCategories.Slow);

    /// <summary>Whether it reaches another database, of which clients of Redis Cluster have none; null for most.</summary>
    public Func<CommandArgs, bool>? LeavesDatabase { get; init; }

    /// <summary>It may find or delete keys of any slot, as KEYS and FLUSHALL do.</summary>
    public bool ReachesUnnamedKeys { get; init; }

    /// <summary>The error if no shard runs it with these arguments, else null. Null for most.</summary>
    public Func<CommandArgs, string?>? ShardRefusal { get; set; }

    /// <summary>The slot of its first key is all that a shard has to check. The row's table finds it out.</summary>
    public bool NamesOneKey { get; private set; }

    /// <summary>Looks once at all that the row says, so that no call has to.</summary>
    public void FindWay()
    {
        IsPlain = (Flags & (CommandFlags.Slow | CommandFlags.PubSub)) == CommandFlags.None
            && Work is null && OptionWork is null && LeavesDatabase is null && !CopiesValue && KeyCountAt == 0 && !IsForSubscribers
            && (this is ReadCommand { CursorAt: 0 } || (this is WriteCommand && Keys.First > 0 && Keys.First == Keys.Last));
        NamesOneKey = Keys.First > 0 && Keys.First == Keys.Last && KeyCountAt == 0 && TargetWordFrom == 0 && LeavesDatabase is null && ShardRefusal is null;
    }

    public bool ArityFits(int count) => Arity >= 0 ? count == Arity : count >= -Arity;
}

internal delegate bool ArgumentCheck(CommandArgs args, RespWriter reply);

/// <returns>Null: as the client sent it.</returns>
internal delegate byte[]? LogForm(CommandArgs args, Caller user);

internal delegate long CommandWork(CommandArgs args, KeyspaceView view);

/// <param name="IsGiven">False when a glance at the arguments shows that the command is short.</param>
internal sealed record OptionWork(Func<CommandArgs, bool> IsGiven, CommandWork Work);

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

    /// <summary>The work of writing the reply, if neither <see cref="CommandSpec.Work"/> nor the values of the keys show it.</summary>
    public CommandWork? ReplyWork { get; init; }

    /// <summary>Position of the argument that is a cursor of <see cref="ScanCursors"/>; 0 for none. Another node may
    /// have given it out.</summary>
    public int CursorAt { get; init; }
}

/// <summary>Reads one view and may produce a reply of any size: it writes in pieces and waits whenever the client is slow.</summary>
internal sealed class ChunkedCommand(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary, ChunkedHandler run)
    : CommandSpec(name, arity, keys, flags | CommandFlags.ReadOnly, group, summary)
{
    public ChunkedHandler Run { get; } = run;

    /// <summary>Runs it as a part of one atomic step.</summary>
    public void RunWithinStep(CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        using var piece = new RespWriter(reply.Protocol);
        var reading = Run(new ChunkedContext(args.CopyFrom(0), view, piece, TakePiece) { IsWithinStep = true });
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

    /// <summary>No budget ends it, because users need it to get rid of data, or to change the budget. Commands that walk keys or administer the
    /// cluster have it without saying so.</summary>
    public bool IsNeverRefused
    {
        get => field || Flags.HasFlag(CommandFlags.Slow) || (Flags.HasFlag(CommandFlags.Admin) && InnerCommandAt == 0);
        init;
    }

    /// <summary>Whether it runs within the <see cref="WorkBudget"/> outside of a script or a transaction. It does not if its arguments, or the length
    /// of one value, bound its work. The answer is a part of the log's meaning.</summary>
    public bool NeedsBudget(CommandArgs args)
    {
        if (Work is null && (Flags.HasFlag(CommandFlags.Fast) || (Group.Values == GroupValues.Strings && FurtherAccess == KeyAccess.None)))
        {
            return OptionWork?.IsGiven(args) == true;
        }

        // A fast command with nothing but its key is a pop of one item.
        return !IsNeverRefused && !(IsOfNodes && Work is null) && !(Flags.HasFlag(CommandFlags.Fast) && args.Count == 2);
    }

    /// <summary>Runs it within the meter's budget, or beyond it if it <see cref="IsNeverRefused"/>.</summary>
    public void RunMetered(ref WriteContext cx)
    {
        var meter = cx.Db.Meter;
        if (meter.IsOn && IsNeverRefused)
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
            return;
        }

        var events = cx.Channels.Events;
        events.BeginCommand(cx.Db, mayEvict: IsOfNodes);
        cx.State.Indexes.BeginCommand(cx.Db);
        var errors = cx.Reply.Errors;
        RunMetered(ref cx);
        cx.State.Indexes.FinishCommand();
        using var paused = cx.Db.Meter.Pause();
        if (events.IsHeard && errors == cx.Reply.Errors)
        {
            Event?.Invoke(new CommandEvents(events, cx.Args, cx.Db, Group.Events));
        }

        cx.State.Indexes.EndCommand();
    }
}

/// <summary>Concerns this connection or this node's own state only; answers at once.</summary>
internal sealed class LocalCommand(
    string name, int arity, CommandFlags flags, CommandGroup group, string summary, LocalHandler run, KeySpec keys = default)
    : CommandSpec(name, arity, keys, flags, group, summary)
{
    /// <summary>It runs after every write that was acknowledged before it, as a read does, and by itself. While this node cannot know these
    /// writes, it runs all the same.</summary>
    public bool IsAfterWrites { get; init; }

    /// <summary>The command does not depend on the ones before it, so it need not wait for their replies.</summary>
    public bool IsIndependent { get; init; }

    /// <summary>It runs at once after MULTI too.</summary>
    public bool IsNeverQueued { get; init; }

    public LocalHandler Run { get; } = run;
}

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
