using KvNode.Commands;
using KvNode.Commands.Projections;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The facts about a write or a transaction that a batch and the <see cref="Pacer"/> need, from its <see cref="CallSize"/>. The default fits a SET.</summary>
/// <param name="Estimate">In the unit of <see cref="CommandCost"/>.</param>
/// <param name="IsLong">Its entry gets the flag <see cref="EntryHeader.IsLong"/>, whatever its estimate says.</param>
/// <param name="IsPaced">Its own length does not bound its work, so a client's write goes through the <see cref="Pacer"/>.</param>
internal readonly record struct WriteCost(long Estimate, bool IsLong, bool IsPaced)
{
    private const int EstimatePerLoad = 4;

    // A write such as APPEND has an estimate only because some key has a long value. Up to this one, its own value is short.
    private const long ShortValuesEstimateMax = 32 * 1024;

    /// <summary>The estimate in the unit of <see cref="WorkMeter.Load"/>.</summary>
    public long Load => Math.Min(Estimate / EstimatePerLoad, CommandLimits.BatchLoadMax);

    /// <summary>For a write that is not paced.</summary>
    public static WriteCost Of(long estimate, bool isLong = false) => new(estimate, isLong, IsPaced: false);

    /// <summary>For a client's write.</summary>
    /// <param name="isWatched">See <see cref="IsWatched"/>.</param>
    public static WriteCost Of(WriteCommand write, CommandArgs args, in CallSize size, bool isWatched)
    {
        var hasBudget = write.Budget.AppliesTo(args);
        var isSlow = write.Cost.AppliesSlowly || write.Flags.HasFlag(CommandFlags.Slow);
        var isLong = (hasBudget && !write.Cost.TouchesOneItem) || isSlow || (isWatched && write.Cost.IsBlind is null);
        var mayCostMuch = size.Estimate > ShortValuesEstimateMax || (size.Estimate > 0 && size.Bound == WorkBound.None);
        return new WriteCost(size.Estimate, isLong, IsPaced: isLong || hasBudget || isWatched || mayCostMuch);
    }

    /// <summary>An index or a feed can make any write costly.</summary>
    public static bool HasWatchers(Store store) => store.IsWatcherReading || store.Size.HasIndexes;

    /// <summary>An index or a feed may hear of a write. The answer does not cover a write with a budget, which is paced anyway.</summary>
    public static bool IsWatched(CommandSpec spec, CommandArgs args, int database, ProjectionSet projections)
    {
        if (spec.MayWriteOneKeyBlindly)
        {
            // A short cut for SET.
            return projections.Watches(database, args[1]);
        }

        var namesKeys = false;
        foreach (var at in new KeyPositions(spec, args))
        {
            namesKeys = true;
            if (projections.Watches(database, args[at]))
            {
                return true;
            }
        }

        // MOVE also writes to another database.
        return !namesKeys || spec.Name == "MOVE";
    }
}
