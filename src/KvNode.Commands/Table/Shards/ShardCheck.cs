using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Shards;

/// <summary>Why a shard does not run a command.</summary>
internal enum SlotRefusal
{
    None,

    /// <summary>No shard runs it, whatever its slots.</summary>
    Unsupported,

    /// <summary>Its keys have several slots.</summary>
    CrossSlot,

    /// <summary>The slot of its keys is not served here.</summary>
    NotServed,

    /// <summary>It reaches keys without naming them, and nobody knows yet who has the sealed ones.</summary>
    Sealed,
}

/// <summary>Gathers the keys of one command or transaction, and decides whether a shard runs it. The verdict is a part of the log's meaning.</summary>
internal struct ShardCheck
{
    public const string HandingOver = "TRYAGAIN Slots are being handed over between shards";

    private int _slot;
    private bool _hasSlot;
    private string? _unsupported;

    // From cluster level 3 on the slots are checked first, as in Redis.
    private bool _isUnsupportedFirst;

    /// <summary><see cref="HandingOver"/> as a whole reply.</summary>
    public static byte[] HandingOverReply { get; } = Encoding.ASCII.GetBytes($"-{HandingOver}\r\n");

    public static ReadOnlySpan<byte> CrossSlotInScript => "ERR Script attempted to access keys that do not hash to the same slot"u8;

    /// <summary>Of the last key; null: there is none.</summary>
    public readonly int? Slot => _hasSlot ? _slot : null;

    public bool IsCrossSlot { get; private set; }

    public bool ReachesUnnamedKeys { get; set; }

    /// <summary>The short cut of GET, SET and their like.</summary>
    /// <returns>False: the whole check must decide.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool PassesAtOnce(SlotTable table, CommandSpec spec, CommandArgs args, int database) =>
        spec.NamesOneKey && database == 0 && table.ServesKey(args[spec.Keys.First]);

    /// <param name="spec">As the client has sent it. Its arity fits.</param>
    /// <param name="level">The cluster level of its entry.</param>
    public static ShardCheck Of(CommandSpec spec, CommandArgs args, int database, int level)
    {
        var check = default(ShardCheck);
        check.Add(spec, args, database, level);
        return check;
    }

    /// <summary>Checks one command on a view.</summary>
    /// <returns>False after the error has been written.</returns>
    public static bool Admits(KeyspaceView view, CommandSpec spec, CommandArgs args, RespWriter reply, int level = ClusterLevel.OfThisProgram) =>
        SlotTable.In(view) is not { } table || PassesAtOnce(table, spec, args, view.Database) || Of(spec, args, view.Database, level).Admits(table, reply);

    /// <summary>The command reaches another database than 0. Some clients add <c>DB 0</c> to each COPY.</summary>
    public static bool LeavesFirstDatabase(CommandSpec spec, CommandArgs args)
    {
        if (spec.Reach.LeavesDatabase?.Invoke(args) != true)
        {
            return false;
        }

        var leaves = spec.Name != "COPY";
        for (var at = 3; at + 1 < args.Count; at++)
        {
            leaves |= Ascii.EqualsIgnoreCase(args[at], "DB"u8) && !args[at + 1].SequenceEqual("0"u8);
        }

        return leaves;
    }

    /// <inheritdoc cref="Of"/>
    public void Add(CommandSpec spec, CommandArgs args, int database, int level)
    {
        _isUnsupportedFirst = level < ClusterLevel.Third;
        ReachesUnnamedKeys |= spec.Reach.HasUnnamedKeys;
        _unsupported ??= spec.ShardRefusal?.Invoke(args);
        if ((database != 0 && (spec.HasKeys || spec.Reach.HasUnnamedKeys)) || (level < ClusterLevel.Third && spec.Reach.LeavesDatabase?.Invoke(args) == true))
        {
            _unsupported ??= "ERR A shard has database 0 only";
        }
        else if (LeavesFirstDatabase(spec, args))
        {
            _unsupported ??= RespError.NotInClusterMode(spec.Name);
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            AddKey(args[at]);
        }

        for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
        {
            AddKey(args[at]);
        }
    }

    public readonly SlotRefusal RefusalBy(SlotTable table) =>
        _unsupported is not null && _isUnsupportedFirst ? SlotRefusal.Unsupported
        : IsCrossSlot ? SlotRefusal.CrossSlot
        : (_hasSlot && !table.Serves(_slot)) || (ReachesUnnamedKeys && table.IsSuspended) ? SlotRefusal.NotServed
        : _unsupported is not null ? SlotRefusal.Unsupported
        : ReachesUnnamedKeys && table.HasSealed ? SlotRefusal.Sealed
        : SlotRefusal.None;

    /// <summary>The end of a hand-over that is under way may let it run.</summary>
    public readonly bool WaitsIn(SlotTable table) => RefusalBy(table) switch
    {
        SlotRefusal.Sealed => true,
        SlotRefusal.NotServed => !table.IsSuspended && table[_slot] == SlotState.Closing,
        _ => false,
    };

    /// <returns>False after the error has been written.</returns>
    public readonly bool Admits(SlotTable table, RespWriter reply)
    {
        var refusal = RefusalBy(table);
        if (refusal != SlotRefusal.None)
        {
            RespError.Say(reply, refusal switch
            {
                SlotRefusal.Unsupported => _unsupported!,
                SlotRefusal.CrossSlot => "CROSSSLOT Keys in request don't hash to the same slot",
                SlotRefusal.Sealed => HandingOver,
                _ when table.IsSuspended => "CLUSTERDOWN This shard serves no slot until it has heard from the others",
                _ => table.AddressOf(table.OwnerOf(_slot)) is { } address ? $"MOVED {_slot} {ShardMember.WithoutBrackets(address)}"
                    : "CLUSTERDOWN Hash slot not served",
            });
        }

        return refusal == SlotRefusal.None;
    }

    /// <summary>The error for a script; empty when the command may run. It is never MOVED or TRYAGAIN: below cluster level 3 the
    /// script keeps its earlier writes, and a client would run it again.</summary>
    public readonly ReadOnlySpan<byte> RefusalInScript(SlotTable table) => RefusalBy(table) switch
    {
        SlotRefusal.None => default,
        SlotRefusal.Unsupported => Encoding.ASCII.GetBytes(_unsupported!),
        SlotRefusal.CrossSlot => CrossSlotInScript,
        SlotRefusal.Sealed => "ERR Script attempted to access all keys while slots are being handed over"u8,
        _ => "ERR Script attempted to access a non local key in a cluster node"u8,
    };

    private void AddKey(ReadOnlySpan<byte> key)
    {
        var slot = ClusterSlots.Of(key);
        IsCrossSlot |= _hasSlot && slot != _slot;
        (_slot, _hasSlot) = (slot, true);
    }
}
