using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Scripting.Level1;

/// <summary>Cluster level 1 has no meter, so a script of that level pays for each command by an estimate. Beyond the limit its commands get an
/// error, and its earlier writes stay. A log of that level must replay with the same errors for ever. So this class has its own copy of the estimate,
/// and <see cref="CommandCost"/> can be tuned without changing a result.</summary>
/// <remarks>PERSISTED: all of it. The price still reads facts of rows that level 1 knows: <see cref="CostRules.Work"/>, the other members of
/// <see cref="CostRules"/> that stand below, the key access, and the flags <c>Fast</c> and <c>Slow</c>. Before you change one of these, copy its old
/// value to the row's <see cref="CommandSpec.Level1"/>, and read it from there.</remarks>
internal static class ScriptPrice
{
    private const int DeletedKeysPrice = 16 * 1024;
    private const int KeyPrice = 256;

    /// <summary>Pays before a command runs. False after the error.</summary>
    /// <param name="walked">Bytes of stored values that the script's commands have gone through.</param>
    public static bool TryPay(ref long walked, CommandSpec spec, CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        // The entry's writes stay in memory until it is applied.
        walked += spec is WriteCommand ? args.Raw.Length : 0;

        // The estimate may take long itself, so a script beyond its limit gets no more of them.
        if (walked <= CommandLimits.WriteCostMax && !IsFree(spec, args))
        {
            walked += OfValues(spec, args, view);
        }

        return walked <= CommandLimits.WriteCostMax
            || reply.Refuse(RespError.Compose("ERR the commands of a script may go through "u8, CommandLimits.WriteCostMax, " bytes of values"u8));
    }

    /// <summary>The price of the keys that a command has walked. Deleted keys on its way have one price, because each node has others.</summary>
    public static long OfWalk(CommandSpec spec, long keys) => (Math.Min(keys, int.MaxValue) * KeyPrice)
        + (spec.Flags.HasFlag(CommandFlags.Slow) || spec is ReadCommand { CursorAt: > 0 } ? DeletedKeysPrice : 0);

    private static bool IsFree(CommandSpec spec, CommandArgs args) =>
        args.Count <= spec.Cost.PlainArgumentsMax && spec.Cost.OptionWork?.IsGiven(args) != true && !spec.Cost.CopiesValue
        && !spec.Flags.HasFlag(CommandFlags.Slow) && !ReadsValues(spec, args);

    private static bool ReadsValues(CommandSpec spec, CommandArgs args) =>
        ((spec.KeyAccess | spec.KeyRules.FurtherAccess) & (KeyAccess.Access | KeyAccess.ReadWrite)) != KeyAccess.None
        && ((spec.KeyAccess & KeyAccess.Variable) == KeyAccess.None || args.Count > Math.Abs(spec.Arity));

    /// <summary>The bytes of stored values that a command goes through, and those that it adds.</summary>
    private static long OfValues(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var work = spec.Level1.Work ?? spec.Cost.Work;
        var price = (spec.Cost.LengthAfter?.Invoke(args) ?? 0) + (work?.Invoke(args, view) ?? 0);
        if (!ReadsValues(spec, args))
        {
            return price;
        }

        var walksItems = !spec.Flags.HasFlag(CommandFlags.Fast) && !spec.Cost.LeavesItems;
        foreach (var at in new KeyPositions(spec, args))
        {
            price += view.TryGet(args[at], out var value, out var kind) ? value.Length : 0;
            price += walksItems && kind != ValueKind.String ? ItemPrice.OfAll(view, args[at]) : 0;
            if (spec.KeyRules.FurtherAccess.HasFlag(KeyAccess.Overwrite))
            {
                // The target of RENAME and COPY is only written.
                break;
            }
        }

        return price;
    }
}
