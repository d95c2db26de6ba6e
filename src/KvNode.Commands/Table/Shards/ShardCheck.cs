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

    private CallKeys _keys;

    // From cluster level 3 on the slots are checked first, as in Redis.
    private bool _isUnsupportedFirst;

    /// <summary><see cref="HandingOver"/> as a whole reply.</summary>
    public static byte[] HandingOverReply { get; } = Encoding.ASCII.GetBytes($"-{HandingOver}\r\n");

    public static ReadOnlySpan<byte> CrossSlotInScript => "ERR Script attempted to access keys that do not hash to the same slot"u8;

    /// <summary>The code of the error that stands for MOVED with an anchored key. A client of Redis Cluster would compute another slot for that key.</summary>
    public static ReadOnlySpan<byte> AnchoredError => "-ANCHORED "u8;

    /// <summary>The words of that error before the address of the anchor shard.</summary>
    public const string AnchoredStart = "ANCHORED The shard at ";

    /// <summary>Redis's error for a slot without an owner. ON THE WIRE: a front compares it.</summary>
    public const string NoOwner = "CLUSTERDOWN Hash slot not served";

    /// <inheritdoc cref="CallKeys.Slot"/>
    public readonly int? Slot => _keys.Slot;

    public readonly bool IsCrossSlot => _keys.IsCrossSlot;

    /// <inheritdoc cref="CallKeys.NeedsAllShards"/>
    public readonly bool NeedsAllShards => _keys.NeedsAllShards;

    /// <summary>The error if no shard runs it, whatever its slots; else null.</summary>
    public string? Unsupported { get; private set; }

    public bool ReachesUnnamedKeys { get; set; }

    /// <summary>The short cut of GET, SET and their like.</summary>
    /// <returns>False: the whole check must decide.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool PassesAtOnce(SlotTable table, CommandSpec spec, CommandArgs args, int database) =>
        spec.NamesOneKey && database == 0 && table.ServesKey(database, args[spec.Keys.First]);

    /// <summary>A front sends each shard one part of a read such as MGET, whatever slots its keys have there.</summary>
    /// <remarks>No command in the log may pass by this, because the other members do not know its client.</remarks>
    /// <returns>False: the whole check must decide. It answers CROSSSLOT if one of several slots has left, and the front then asks slot by slot.</returns>
    public static bool PassesForFront(SlotTable table, CommandSpec spec, CommandArgs args, int database)
    {
        if (database != 0 || !spec.Crossing.MaySplit || !CallKeys.IsPlainRead(spec))
        {
            return false;
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            if (!table.ServesKey(database, args[at]))
            {
                return false;
            }
        }

        return true;
    }

    /// <param name="spec">As the client has sent it. Its arity fits.</param>
    /// <param name="level">The cluster level of its entry.</param>
    public static ShardCheck Of(CommandSpec spec, CommandArgs args, SpreadRule rule, int database, int level)
    {
        var check = default(ShardCheck);
        check.Add(spec, args, rule, database, level);
        return check;
    }

    /// <summary>Checks one command on a view.</summary>
    /// <returns>False after the error has been written.</returns>
    public static bool Admits(KeyspaceView view, CommandSpec spec, CommandArgs args, RespWriter reply, int level = ClusterLevel.OfThisProgram) =>
        SlotTable.In(view) is not { } table || PassesAtOnce(table, spec, args, view.Database) || Of(spec, args, table.Rule, view.Database, level).Admits(table, reply);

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
    public void Add(CommandSpec spec, CommandArgs args, SpreadRule rule, int database, int level)
    {
        var scope = new KeyScope(rule, database);
        _isUnsupportedFirst = level < Since.ShardRefusals;
        _keys.Add(spec, args, scope);
        Unsupported ??= spec.ShardRefusal?.Invoke(args, scope);
        if (rule.HasAnchor)
        {
            // Anchored keys are never handed over.
            ReachesUnnamedKeys |= spec.Reach.HasUnnamedKeys && _keys.NeedsAllShards;
            return;
        }

        ReachesUnnamedKeys |= spec.Reach.HasUnnamedKeys;
        if ((database != 0 && (spec.HasKeys || spec.Reach.HasUnnamedKeys)) || (level < Since.ShardRefusals && spec.Reach.LeavesDatabase?.Invoke(args) == true))
        {
            Unsupported ??= "ERR A shard has database 0 only";
        }
        else if (LeavesFirstDatabase(spec, args))
        {
            Unsupported ??= RespError.NotInClusterMode(spec.Name);
        }
    }

    public readonly SlotRefusal RefusalBy(SlotTable table) =>
        Unsupported is not null && _isUnsupportedFirst ? SlotRefusal.Unsupported
        : IsCrossSlot ? SlotRefusal.CrossSlot
        : (Slot is { } slot && !table.Serves(slot)) || (ReachesUnnamedKeys && table.IsSuspended) ? SlotRefusal.NotServed
        : Unsupported is not null ? SlotRefusal.Unsupported
        : ReachesUnnamedKeys && table.HasSealed ? SlotRefusal.Sealed
        : SlotRefusal.None;

    /// <summary>The end of a hand-over that is under way may let it run.</summary>
    public readonly bool WaitsIn(SlotTable table) => RefusalBy(table) switch
    {
        SlotRefusal.Sealed => true,
        SlotRefusal.NotServed => !table.IsSuspended && table[Slot!.Value] == SlotState.Closing,
        _ => false,
    };

    /// <summary>The shard has offered its slot to another one, and does not know the decision.</summary>
    public readonly bool IsLeaving(SlotTable table) => !table.IsSuspended && RefusalBy(table) == SlotRefusal.NotServed && table[Slot!.Value] == SlotState.Sealed;

    /// <returns>False after the error has been written.</returns>
    public readonly bool Admits(SlotTable table, RespWriter reply)
    {
        var refusal = RefusalBy(table);
        if (refusal != SlotRefusal.None)
        {
            RespError.Say(reply, refusal switch
            {
                SlotRefusal.Unsupported => Unsupported!,
                SlotRefusal.CrossSlot => "CROSSSLOT Keys in request don't hash to the same slot",
                SlotRefusal.Sealed => HandingOver,
                _ when table.IsSuspended => "CLUSTERDOWN This shard serves no slot until it has heard from the others",
                _ => RedirectionTo(table, Slot!.Value),
            });
        }

        return refusal == SlotRefusal.None;
    }

    /// <summary>The error for a script; empty when the command may run. It is never MOVED or TRYAGAIN: below cluster level 3 the
    /// script keeps its earlier writes, and a client would run it again.</summary>
    public readonly ReadOnlySpan<byte> RefusalInScript(SlotTable table) => RefusalBy(table) switch
    {
        SlotRefusal.None => default,
        SlotRefusal.Unsupported => Encoding.ASCII.GetBytes(Unsupported!),
        SlotRefusal.CrossSlot => CrossSlotInScript,
        SlotRefusal.Sealed => "ERR Script attempted to access all keys while slots are being handed over"u8,
        _ => "ERR Script attempted to access a non local key in a cluster node"u8,
    };

    private static string RedirectionTo(SlotTable table, int slot)
    {
        if (table.AddressOf(table.OwnerOf(slot)) is not { } address)
        {
            return NoOwner;
        }

        return slot == ClusterSlots.Anchor
            ? $"{AnchoredStart}{address} has the keys outside spread-keys. Use the balancer port, which reaches all shards"
            : $"MOVED {slot} {ShardMember.WithoutBrackets(address)}";
    }
}
