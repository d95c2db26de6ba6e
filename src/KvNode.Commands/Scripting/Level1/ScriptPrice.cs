using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Scripting.Level1;

/// <summary>A script of cluster level 1 pays for each command by its estimate. Beyond the limit its commands get an error, and its earlier writes
/// stay. PERSISTED: all of it decides what entries of level 1 do.</summary>
internal static class ScriptPrice
{
    private const int DeletedKeysPrice = 16 * 1024;

    /// <summary>Pays before a command runs. False after the error.</summary>
    /// <param name="walked">Bytes of stored values that the script's commands have gone through.</param>
    public static bool TryPay(ref long walked, CommandSpec spec, CommandArgs args, KeyspaceView view, int level, RespWriter reply)
    {
        // The entry's writes stay in memory until it is applied.
        walked += spec is WriteCommand ? args.Raw.Length : 0;

        // The estimate may take long itself, so a script beyond its limit gets no more of them.
        if (walked <= CommandLimits.WriteCostMax && !CommandCost.IsPlain(spec, args, storeHoldsLongValues: true))
        {
            walked += CommandCost.OfValues(spec, args, view, level);
        }

        return walked <= CommandLimits.WriteCostMax
            || reply.Refuse(RespError.Compose("ERR the commands of a script may go through "u8, CommandLimits.WriteCostMax, " bytes of values"u8));
    }

    /// <summary>The price of the keys that a command has walked. Deleted keys on its way have one price, because each node has others.</summary>
    public static long OfWalk(CommandSpec spec, long keys) => CommandCost.OfArguments((int)Math.Min(keys, int.MaxValue))
        + (spec.Flags.HasFlag(CommandFlags.Slow) || spec is ReadCommand { CursorAt: > 0 } ? DeletedKeysPrice : 0);
}
