using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common.Level1;

/// <summary>At cluster level 1 some commands cost a script all items of their keys, however few they pass. PERSISTED.</summary>
internal static class AllItems
{
    /// <param name="first">The argument that is the first key.</param>
    /// <param name="last">The same for the last key, or any greater number.</param>
    public static CommandWork Of(int first, int last = int.MaxValue) => (args, db) =>
    {
        var cost = 0L;
        for (var i = first; i <= last && i < args.Count; i++)
        {
            cost += db.ItemsOf(args[i]).Kind == ValueKind.String ? 0 : ItemPrice.OfAll(db, args[i]);
        }

        return cost;
    };

    /// <summary>SINTER, SUNION and SDIFF.</summary>
    public static long OfSets(CommandArgs args, KeyspaceView db) => OfSteps(args, db, first: 1, args.Count - 1);

    /// <summary>SINTERCARD.</summary>
    public static long OfCountedSets(CommandArgs args, KeyspaceView db) =>
        CommandNumbers.TryParse(args[1], out var keys) ? OfSteps(args, db, first: 2, (int)Math.Clamp(keys, 0, args.Count)) : 0;

    private static long OfSteps(CommandArgs args, KeyspaceView db, int first, int count)
    {
        var items = 0L;
        for (var i = first; i < args.Count && i < first + count; i++)
        {
            items += db.CountItems(args[i]);
        }

        return items * ItemPrice.Step;
    }
}
