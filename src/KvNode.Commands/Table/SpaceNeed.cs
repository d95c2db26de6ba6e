using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>Some of the limited namespaces, and perhaps <c>other</c>, by their positions in the <see cref="KeyGroups"/>.</summary>
internal readonly record struct LimitSet(UInt128 Bits)
{
    public static LimitSet All => new(UInt128.MaxValue);

    public bool IsEmpty => Bits == 0;

    /// <summary>The lowest position, in a set that is not empty.</summary>
    public int First => (int)UInt128.TrailingZeroCount(Bits) - 1;

    public LimitSet WithoutFirst => new(Bits & (Bits - 1));

    public static LimitSet operator |(LimitSet left, LimitSet right) => new(left.Bits | right.Bits);

    public static LimitSet operator &(LimitSet left, LimitSet right) => new(left.Bits & right.Bits);

    /// <param name="group">A position, or <see cref="KeyGroups.Rest"/>.</param>
    public static LimitSet Of(int group) => new(UInt128.One << (group + 1));

    public bool Has(int group) => !(this & Of(group)).IsEmpty;

    public LimitSet Except(LimitSet other) => new(Bits & ~other.Bits);
}

/// <summary>The limits under which a command needs space, in a cluster with limited namespaces. It follows from the arguments alone.</summary>
/// <remarks>PERSISTED from cluster level 7 on, because it decides which commands of a script are refused.</remarks>
/// <param name="Stores">The command stores its arguments in one key. A worker may do that in a full namespace.</param>
/// <param name="Brings">The command copies or moves values from other keys, or writes several keys. No credit covers that.</param>
internal readonly record struct SpaceNeed(LimitSet Stores, LimitSet Brings)
{
    public LimitSet All => Stores | Brings;

    public static SpaceNeed operator |(SpaceNeed left, SpaceNeed right) => new(left.Stores | right.Stores, left.Brings | right.Brings);

    /// <summary>The error for a write that needs space under a limit that is reached.</summary>
    public static byte[] Refusal(string name) => Encoding.ASCII.GetBytes($"OOM command not allowed when namespace '{name}' is over its maxmemory");

    /// <param name="args">Their number fits the row.</param>
    public static SpaceNeed Of(KeyGroups groups, CommandSpec spec, CommandArgs args, int database)
    {
        var adds = spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace) && (spec as WriteCommand)?.SpaceOf(args) is not (SpaceUse.Frees or SpaceUse.Takes);
        if (spec.Name == "MOVE" && DatabaseNumber.TryParse(args[2], out var target))
        {
            return new SpaceNeed(default, LimitOf(groups, target, args[1]).Except(LimitOf(groups, database, args[1])));
        }

        if (spec.Name == "COPY")
        {
            return new SpaceNeed(default, LimitOf(groups, TargetOfCopy(args, database), args[2]));
        }

        if (spec.Keys is { First: > 0 } keys && keys.First == keys.Last && spec.KeyRules is { CountAt: 0, TargetWordFrom: 0 })
        {
            return new SpaceNeed(adds ? LimitOf(groups, database, args[keys.First]) : default, default);
        }

        if (!spec.HasKeys)
        {
            return new SpaceNeed(adds ? LimitSet.Of(KeyGroups.Rest) : default, default);
        }

        return adds || spec.KeyRules.FurtherAccess != KeyAccess.None ? OfSeveralKeys(groups, spec, args, database, adds) : default;
    }

    /// <summary>The limits of the keys that a script declares.</summary>
    public static LimitSet OfDeclaredKeys(KeyGroups groups, CommandSpec spec, CommandArgs args, int database)
    {
        var limits = default(LimitSet);
        foreach (var at in new KeyPositions(spec, args))
        {
            limits |= LimitOf(groups, database, args[at]);
        }

        return limits;
    }

    private static LimitSet LimitOf(KeyGroups groups, int database, ReadOnlySpan<byte> key) => LimitSet.Of(groups.FindLimited(database, key));

    /// <summary>RENAME, SMOVE and LMOVE need no space within a namespace, because their source gives up as much.</summary>
    private static SpaceNeed OfSeveralKeys(KeyGroups groups, CommandSpec spec, CommandArgs args, int database, bool adds)
    {
        var (sources, targets) = (default(LimitSet), default(LimitSet));
        var places = CommandKeys.Of(spec, args);
        foreach (var (at, access) in places)
        {
            if (!adds && access.HasFlag(KeyAccess.Delete))
            {
                sources |= LimitOf(groups, database, args[at]);
            }
            else if (!access.HasFlag(KeyAccess.ReadOnly))
            {
                targets |= LimitOf(groups, database, args[at]);
            }
        }

        return adds && places.Count == 1 ? new SpaceNeed(targets, default) : new SpaceNeed(default, targets.Except(sources));
    }

    /// <summary>As in the command, the last DB counts.</summary>
    private static int TargetOfCopy(CommandArgs args, int database)
    {
        for (var i = 3; i < args.Count - 1; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "DB"u8) && DatabaseNumber.TryParse(args[i + 1], out var named))
            {
                database = named;
            }
        }

        return database;
    }
}
