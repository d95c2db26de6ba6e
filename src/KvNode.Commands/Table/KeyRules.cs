using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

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

/// <summary>The positions of keys and the access to them, where one <see cref="KeySpec"/> and one <see cref="KeyAccess"/> do not say it all.</summary>
internal readonly struct KeyRules()
{
    /// <summary>The argument that says how many keys follow it; 0 for most commands, whose keys are at <see cref="CommandSpec.Keys"/>.</summary>
    public int CountAt { get; init; }

    /// <summary>The distance between the counted keys: 2 where a value follows each.</summary>
    public int CountStep { get; init; } = 1;

    /// <summary>The first argument that can be the word STREAMS, for commands whose keys stand behind it; 0 for most. As many ids
    /// follow the keys.</summary>
    public int StreamsWordFrom { get; init; }

    /// <summary>The first argument that can be the word STORE or STOREDIST, behind which the key of the result stands; 0 for
    /// most.</summary>
    public int TargetWordFrom { get; init; }

    /// <summary>Finds the argument from which on all are keys, in place of <see cref="CommandSpec.Keys"/>, as behind KEYS of MIGRATE. 0: there is no such list;
    /// -1: the arguments are wrong. Only COMMAND GETKEYS asks. Null for most.</summary>
    public Func<CommandArgs, int>? ListedAt { get; init; }

    /// <summary>The access to the keys after the first, when it differs: to the sources of BITOP, or the target of RENAME.</summary>
    public KeyAccess FurtherAccess { get; init; }

    /// <summary>With <see cref="KeyAccess.Variable"/>: the access that a user needs for these arguments; null: the row's own.</summary>
    /// <remarks>The number is the cluster level. An option of a later level asks for no right, because it is a syntax error.</remarks>
    public Func<CommandArgs, int, KeyAccess?>? AccessWith { get; init; }

    /// <summary>A remark in the key specification; "" for most.</summary>
    public string Notes { get; init; } = "";
}

/// <summary>Checks the rights that a command's handler checks itself, because they depend on stored state. It runs nothing, and logs nothing.</summary>
/// <param name="args">The command. The context is that of ACL DRYRUN.</param>
/// <returns>The reason why the user may not run the command; null if it may.</returns>
internal delegate string? DryRunCheck(in ReadContext cx, Caller user, CommandArgs args);

/// <summary>The right that a user needs to the values of keys which a command does not name.</summary>
internal enum UnnamedRight : byte
{
    /// <summary>The rule <c>~*</c>.</summary>
    All,

    /// <summary>The rule <c>%R~*</c> is enough.</summary>
    ReadAll,

    /// <summary>The handler checks each key that it finds.</summary>
    ReadFound,
}

/// <summary>From cluster level 7 on, the right to the command's own prefix that is enough in place of the <see cref="UnnamedRight"/>.</summary>
internal enum PrefixRight : byte
{
    None,
    Read,
    Write,

    /// <summary>The prefix is stored, so the handler checks it.</summary>
    Stored,
}

/// <summary>The right that <c>acl-strict-keyspace</c> demands for a call that shows or removes keys which it does not name.</summary>
internal enum StrictNeed : byte
{
    None,

    /// <summary>Any key pattern. The handler leaves out the keys of others.</summary>
    SomeKeys,

    /// <summary>The rule <c>%R~*</c>.</summary>
    ReadAll,

    /// <summary>The rule <c>~*</c>.</summary>
    AllKeys,

    /// <summary>The rule <c>~*</c>, and all databases.</summary>
    AllData,
}

/// <summary>The data that a command reaches beyond the keys that it names. Rights and shards depend on it.</summary>
internal readonly struct KeyReach
{
    /// <summary>It may find or delete keys of any slot, as KEYS and FLUSHALL do.</summary>
    public bool HasUnnamedKeys { get; init; }

    /// <summary>Finds the argument with the pattern that these keys match; 0: there is none. Null for a command that never has one.</summary>
    public Func<CommandArgs, int>? PatternAt { get; init; }

    /// <summary>These keys are not only those of the selected database.</summary>
    public bool HasAllDatabases { get; init; }

    /// <summary>It reaches database 0, whichever one is selected.</summary>
    public bool HasFirstDatabase { get; init; }

    /// <summary>Finds the arguments that name databases. The arguments may be wrong in all but their arity. Null for most.</summary>
    public Func<CommandArgs, int[]>? DatabasesAt { get; init; }

    /// <summary>Lists the prefixes of whose keys the client hears from now on, in all databases; null if the call asks for none. Null for most.</summary>
    public Func<CommandArgs, byte[][]?>? HeardPrefixes { get; init; }

    /// <inheritdoc cref="StrictNeed"/>
    public Func<CommandArgs, StrictNeed>? Strict { get; init; }

    /// <summary>The prefix is the literal beginning of the pattern, or the argument at <see cref="RoutingRules.PrefixAt"/>.</summary>
    public PrefixRight OwnPrefix { get; init; }

    /// <summary>Whether it learns or changes values of keys that it does not name: the user needs the <see cref="Right"/> then.</summary>
    public Func<CommandArgs, bool>? NeedsAllKeys { get; init; }

    /// <summary>Entries below cluster level 6 demand <see cref="UnnamedRight.All"/> for every row.</summary>
    public UnnamedRight Right { get; init; }

    /// <summary>For the position of a key, lists both ends of the links that the command gives it, such as compaction rules. Null for most.</summary>
    /// <remarks>A link carries later writes of other users from one key to the other. So the user must be allowed to read and write each of them,
    /// in entries from cluster level 6 on. A name may stand within a payload, and the arguments may be wrong in all but their arity.</remarks>
    public Func<CommandArgs, int, byte[][]>? LinkedKeys { get; init; }

    /// <summary>For a command whose keys follow from stored state, as those of a search index do. Null for most.</summary>
    public DryRunCheck? DryRun { get; init; }

    /// <summary>Whether it reaches another database, of which clients of Redis Cluster have none; null for most.</summary>
    public Func<CommandArgs, bool>? LeavesDatabase { get; init; }

    /// <summary>The argument at which another command begins. The user must have the right to that one too. 0 for most.</summary>
    public int InnerCommandAt { get; init; }
}
