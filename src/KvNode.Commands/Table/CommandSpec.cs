using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>One command = one row: everything the server knows of it. The kind decides its way: a read runs on a view behind the read barrier, a
/// write goes through the log and runs on every node, a local command runs on this node only.</summary>
/// <remarks>The groups of properties are structs, so they lie within the row, and a read of one member is a single load.</remarks>
/// <param name="name">Upper case.</param>
/// <param name="arity">Arguments with the name; negative: at least that many (Redis's convention).</param>
internal abstract class CommandSpec(
    string name, int arity, KeySpec keys, CommandFlags flags, CommandGroup group, string summary)
{
    // All nodes of a process share the rows.
    private readonly PerNode<CommandStats> _stats = new();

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

    /// <inheritdoc cref="Table.KeyRules"/>
    public KeyRules KeyRules { get; init; } = new();

    /// <inheritdoc cref="KeyReach"/>
    public KeyReach Reach { get; init; }

    /// <inheritdoc cref="CostRules"/>
    public CostRules Cost { get; init; } = new();

    /// <inheritdoc cref="RoutingRules"/>
    public RoutingRules Routing
    {
        get;
        init
        {
            field = value;
            _stats = value.StandsFor?._stats ?? _stats;
        }
    }

    /// <summary>How the front runs it over shards. A subcommand has the rule of its container, unless its <see cref="Routing"/> says otherwise.</summary>
    public Crossing Crossing => Routing.Crossing ?? _container?.Routing.Crossing ?? UsualCrossing;

    /// <summary>How it waits when it finds nothing; null: it does not.</summary>
    public WaitRule? Wait { get; init; }

    /// <summary>A write such as SET: its only key is the first argument, and some of its forms do not read the key.</summary>
    public bool MayWriteOneKeyBlindly { get; private set; }

    public bool HasKeys => Keys.First > 0 || KeyRules.CountAt > 0 || KeyRules.StreamsWordFrom > 0;

    /// <summary>The access to the keys whose number is an argument. Nobody knows what a script does with its keys.</summary>
    public KeyAccess CountedAccess => Keys.First > 0 ? KeyRules.FurtherAccess
        : KeyAccess != KeyAccess.None ? KeyAccess
        : KeyAccess.Access | (this is ReadCommand ? KeyAccess.ReadOnly : KeyAccess.ReadWrite | KeyAccess.Update);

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

    /// <summary>The cluster level at which the command came. Scripts in entries of a lower level do not know it. The gate refuses such a write
    /// while a member's program is older.</summary>
    public int Level { get; init; } = 1;

    /// <inheritdoc cref="Level1Rules"/>
    public Level1Rules Level1 { get; init; }

    /// <summary>Only nodes write it to the log. The row's table finds it out.</summary>
    public bool IsOfNodes { get; set; }

    /// <summary>The command reads or writes the keys that it names, and only long arguments or values can make that take long. So a short call
    /// need not be sized or routed. The row's table finds it out.</summary>
    public bool HasShortCut { get; private set; }

    /// <summary>Refuses bad options before anything is logged or read; false after it has written the error.</summary>
    public ArgumentCheck? Check { get; init; }

    /// <summary>Makes the bytes that go into the log, or among the reads of a transaction, when they differ from those that the client
    /// sent; null for most.</summary>
    public LogForm? LogForm { get; init; }

    /// <summary>Answers a command about a connection or a node in a script, which has neither. Null: no script may run such a command.</summary>
    public Action<CommandArgs, KeyspaceView, RespWriter>? RunInScript { get; init; }

    /// <summary>Whether the argument at a position holds a password, which neither SLOWLOG nor MONITOR may show. Null for most.</summary>
    public Func<CommandArgs, int, bool>? IsSecret { get; init; }

    /// <summary>Counters for INFO commandstats; written with Interlocked or by one thread.</summary>
    public CommandStats Stats => _stats.Value;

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

    /// <summary>The error if no shard runs it with these arguments, else null. Null for most.</summary>
    public Func<CommandArgs, KeyScope, string?>? ShardRefusal { get; set; }

    /// <summary>The command runs a script or a function, as EVAL and FCALL do.</summary>
    public bool RunsScript => KeyRules.CountAt > 0 && Acl.HasFlag(AclCategories.Scripting);

    /// <summary>The slot of its first key is all that a shard has to check. The row's table finds it out.</summary>
    public bool NamesOneKey { get; private set; }

    private Crossing UsualCrossing => this switch
    {
        TransactionCommand => Crossing.Transaction,
        { ShardRefusal: not null, HasKeys: false } => Crossing.Node,
        { HasKeys: true } => Crossing.OneSlot,
        WriteCommand or { Reach.HasUnnamedKeys: true } => Crossing.Unstated,
        _ => Crossing.Node,
    };

    /// <inheritdoc cref="CommandCost.IgnoresLongValues"/>
    public bool IgnoresLongValues { get; private set; }

    /// <summary>Looks once at all that the row says, so that no call has to.</summary>
    public void FindWay()
    {
        HasShortCut = (Flags & (CommandFlags.Slow | CommandFlags.PubSub)) == CommandFlags.None
            && Cost.Work is null && Cost.OptionWork is null && Reach.LeavesDatabase is null && !Cost.CopiesValue
            && KeyRules.CountAt == 0 && !Routing.IsForSubscribers
            && (this is ReadCommand { CursorAt: 0 } || (this is WriteCommand && Keys.First > 0 && Keys.First == Keys.Last));
        IgnoresLongValues = CommandCost.IgnoresLongValues(this);
        MayWriteOneKeyBlindly = this is WriteCommand { Keys: { First: 1, Last: 1 }, Cost.IsBlind: not null };
        NamesOneKey = Keys.First > 0 && Keys.First == Keys.Last && KeyRules.CountAt == 0 && KeyRules.TargetWordFrom == 0
            && Reach.LeavesDatabase is null && ShardRefusal is null;
    }

    public bool ArityFits(int count) => Arity >= 0 ? count == Arity : count >= -Arity;
}

internal delegate bool ArgumentCheck(CommandArgs args, RespWriter reply);

/// <returns>Null: as the client sent it.</returns>
internal delegate byte[]? LogForm(CommandArgs args, Caller user);
