using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The numbers that pace a write or a transaction, in the unit of <see cref="CommandCost"/>. The default is a plain write.</summary>
/// <param name="Work">Its cost beyond copying its own bytes.</param>
/// <param name="Size">The largest value that it may leave in one of its keys.</param>
/// <param name="IsLong">Applying it may take long, whatever its estimate says.</param>
internal readonly record struct WriteCost(long Work, long Size, bool IsLong)
{
    // Most commands that name a large value touch a small part of it, so several of them may be in flight behind it.
    private const long UncopiedWorkMax = CommandLimits.CostInFlightMax / 8;

    // To store an item again costs so many times the bytes of the command that has added it.
    private const int ItemBytesFactor = 8;

    /// <summary>For a write whose estimate is all that is known.</summary>
    public static WriteCost Of(long estimate, bool isLong = false) => new(estimate, estimate, isLong);

    /// <param name="untouched">See <see cref="CommandCost.OfUntouched"/>.</param>
    public static WriteCost Of(CommandSpec spec, long estimate, long untouched) => new(
        estimate,
        CommandCost.SwapsDatabases(spec) ? CommandLimits.CostInFlightMax : estimate + untouched,
        spec.Cost.AppliesSlowly || spec.Flags.HasFlag(CommandFlags.Slow) || CommandCost.CopiesKeys(spec));

    /// <summary>The write may find a value of this size, which its estimate has not seen.</summary>
    public WriteCost Behind(long size, CommandSpec spec) => size == 0 ? this
        : CommandCost.CopiesKeys(spec) ? this with { Work = Math.Max(Work, size), Size = Math.Max(Size, size) }
        : this with
        {
            Work = spec.Cost.Parts is null ? Math.Max(Work, Math.Min(size, UncopiedWorkMax)) : Work,
            Size = CommandCost.MovesKeys(spec) ? Math.Max(Size, size) : Size,
        };

    /// <summary>The same for the commands of a transaction. Each copy counts.</summary>
    /// <param name="version">See <see cref="PendingValues.Version"/>.</param>
    public WriteCost Behind(PendingValues pending, long version, CommandTable table, ReadOnlySpan<byte> commands)
    {
        var (cost, copies) = (this, 0L);
        ArgRange[] ranges = [];
        while (pending.HasAny(version) && CommandReader.TryParse(commands, ref ranges, out var args, out var consumed))
        {
            commands = commands[consumed..];
            if (table.TryFindRow(args, out var spec) && spec is WriteCommand { IsPlain: false })
            {
                var size = pending.SizeFor(spec, args, version);
                cost = cost.Behind(size, spec);
                copies += CommandCost.CopiesKeys(spec) ? size : 0;
            }
        }

        return cost with { Work = Math.Max(cost.Work, copies) };
    }

    /// <summary>The write makes so many copies, perhaps of what its client's outstanding writes of so many bytes add up to.</summary>
    public WriteCost WithCopies(int copies, long addedBytes) =>
        copies == 0 ? this : this with { Work = Work + (copies * addedBytes * ItemBytesFactor), IsLong = true };
}
