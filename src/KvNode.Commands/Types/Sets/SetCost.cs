using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>The work of a <see cref="SetWalk"/> over sets or sorted sets, in the unit of <see cref="CommandCost"/>. A short reply says nothing
/// about it.</summary>
internal static class SetCost
{
    private const int WriteCost = 256;

    /// <summary>The number of keys that follow this argument, which says it; 0 if it is no number.</summary>
    public static int KeysAt(CommandArgs args, int countAt) =>
        CommandNumbers.TryParse(args[countAt], out var keys) ? (int)Math.Clamp(keys, 0, args.Count - countAt - 1) : 0;

    /// <summary>The members of a set, or of a sorted set, which has two items for each.</summary>
    public static long CountOf(ItemsOfKey items) => items.Kind == SetType.Tag ? items.Count : items.Count / 2;

    /// <param name="first">The argument that is the first of so many keys.</param>
    public static long OfRead(SetOperation operation, CommandArgs args, KeyspaceView db, int first, int keys) =>
        Measure(operation, args, db, first, keys).Steps * CommandCost.StepCost;

    /// <inheritdoc cref="OfRead"/>
    /// <param name="itemsPerMember">So many items of the target have a member's name.</param>
    public static long OfStore(SetOperation operation, CommandArgs args, KeyspaceView db, int first, int keys, int itemsPerMember)
    {
        var (steps, leadAt) = Measure(operation, args, db, first, keys);
        var cost = operation == SetOperation.Union ? 0 : steps * CommandCost.StepCost;
        for (var i = first; i < first + keys; i++)
        {
            if (operation == SetOperation.Union || i == leadAt)
            {
                var members = CountOf(db.ItemsOf(args[i]));
                cost += (members * WriteCost) + (itemsPerMember * RandomItems.LengthOf(db, args[i], members));
            }
        }

        return cost;
    }

    /// <returns>The members that are passed or looked up, and the key that has all members of an intersection or a difference.</returns>
    private static (long Steps, int LeadAt) Measure(SetOperation operation, CommandArgs args, KeyspaceView db, int first, int keys)
    {
        var (all, lead, leadAt) = (0L, 0L, first);
        for (var i = first; i < first + keys; i++)
        {
            var members = CountOf(db.ItemsOf(args[i]));
            all += members;
            if (i == first || (operation == SetOperation.Intersection && members < lead))
            {
                (lead, leadAt) = (members, i);
            }
        }

        return (operation == SetOperation.Union ? all : Math.Min(all, lead * keys), leadAt);
    }
}
