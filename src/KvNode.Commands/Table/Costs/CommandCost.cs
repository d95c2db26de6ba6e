using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>Estimates the cost of a command before it runs, without the copying of its own bytes. Every node must apply a write that is in the
/// log, and again at every start. So a costly write shares its entry with few others.</summary>
/// <remarks>The unit is a byte of a stored value that is looked at: at worst 5 ns. The estimate knows the state as this node has it: writes in
/// flight may still change it, by no more bytes than are in flight.</remarks>
internal static class CommandCost
{
    /// <summary>The estimate that has met damage. Only the command itself can tell whether it needs that record, so it runs, but not on a socket loop.</summary>
    public const long OfDamaged = CommandLimits.PromptCostMax + 1;

    // The cost of finding one key, in bytes.
    private const int ArgumentBytes = 256;

    private const int SampledItems = 64;

    /// <summary>A step of a walk over members costs as much as so many bytes of a value.</summary>
    public const int StepCost = 64;

    /// <summary>So few keys cost no more than the command's way to the log.</summary>
    public const int FewArguments = 16;

    /// <summary>For the rows that run or compile scripts. Only a run shows their work.</summary>
    public static CommandWork OfScript { get; } = static (_, _) => 0;

    /// <summary>The bound of the work of a write, or of any command within a transaction.</summary>
    public static WorkBound BoundOf(CommandSpec spec, CommandArgs args)
    {
        if (args.Count > spec.Cost.PlainArgumentsMax || spec.Cost.OptionWork?.IsGiven(args) == true || spec.Cost.CopiesValue || spec.Flags.HasFlag(CommandFlags.Slow))
        {
            return WorkBound.None;
        }

        if (spec.IgnoresLongValues || !ReadsValues(spec, args))
        {
            return WorkBound.Arguments;
        }

        return HasOneKey(spec) || spec.Cost.TouchesOneItem ? WorkBound.ShortValues : WorkBound.None;
    }

    /// <summary>A write of one key whose estimate would show nothing, even in a store with long values. INCR refuses a long string unread. HSET and LPUSH
    /// read the head of their collection, which is always short, and return none of its items.</summary>
    public static bool IgnoresLongValues(CommandSpec spec)
    {
        if (spec is not WriteCommand || !HasOneKey(spec) || spec.Cost.Work is not null || spec.Cost.ReturnsString is not null)
        {
            return false;
        }

        var readsHeadOnly = spec.Group.Values == GroupValues.Collections && (spec.Flags.HasFlag(CommandFlags.Fast) || spec.Cost.LeavesItems);
        return spec.Cost.ReadsFewBytes || (readsHeadOnly && !spec.KeyAccess.HasFlag(KeyAccess.Access | KeyAccess.Delete));
    }

    /// <summary>The size of the largest value among the command's keys.</summary>
    public static long OfLargestKey(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var size = 0L;
        foreach (var at in new KeyPositions(spec, args))
        {
            size = Math.Max(size, OfKey(view, args[at]));
        }

        return size;
    }

    public static long Estimate(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        // A walk over many keys: one is in flight at a time, and others' writes get in between.
        var cost = OfArguments(args) + (spec.Flags.HasFlag(CommandFlags.Slow) ? CommandLimits.PipelinedCostMax : 0);
        var work = spec.Cost.Work ?? spec.Cost.OptionWork?.Work;
        if (spec.Cost.Parts is { } parts)
        {
            _ = view.TryGet(args[1], out var text, out _);
            return cost + StringParts.Estimate(parts, args, text);
        }

        cost += (spec.Cost.LengthAfter?.Invoke(args) ?? 0) + (work?.Invoke(args, view) ?? 0);
        if (!ReadsValues(spec, args))
        {
            return cost;
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            cost += view.TryGet(args[at], out var value, out var kind) ? value.Length : 0;
            cost += kind != ValueKind.String && !spec.Flags.HasFlag(CommandFlags.Fast) && !spec.Cost.LeavesItems ? OfItems(view, args[at]) : 0;
            if (spec.KeyRules.FurtherAccess.HasFlag(KeyAccess.Overwrite))
            {
                // The target of RENAME and COPY is only written.
                break;
            }
        }

        return cost;
    }

    /// <summary>The row's <see cref="CostRules.Work"/> alone.</summary>
    public static long EstimateWork(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        try
        {
            return spec.Cost.Work?.Invoke(args, view) ?? 0;
        }
        catch (IOException e) when (view.Survives(e))
        {
            return OfDamaged;
        }
    }

    /// <summary>The same as <see cref="Estimate"/> for a command whose reply, however long, is written in one step. A walk that is too long for the view costs
    /// more than any write may.</summary>
    public static long EstimateAtOnce(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        try
        {
            var cost = Estimate(spec, args, view);
            if (spec is ReadCommand read)
            {
                cost += read.ReplyWork?.Invoke(args, view) ?? 0;
                cost += read.NeverRidesInBatch ? CommandLimits.PromptCostMax + 1 : 0;
            }

            return cost;
        }
        catch (LongWalkException)
        {
            return TransactionCost.EstimateMax;
        }
        catch (IOException e) when (view.Survives(e))
        {
            return OfDamaged;
        }
    }

    /// <summary>The part that does not depend on what is stored.</summary>
    public static long OfArguments(CommandArgs args) => OfArguments(args.Count);

    public static long OfArguments(int count) => (long)count * ArgumentBytes;

    /// <summary>The row's <see cref="KeyAccess"/> says it; where that depends on options, only a command with options does.</summary>
    public static bool ReadsValues(CommandSpec spec, CommandArgs args) =>
        ((spec.KeyAccess | spec.KeyRules.FurtherAccess) & (KeyAccess.Access | KeyAccess.ReadWrite)) != KeyAccess.None
        && ((spec.KeyAccess & KeyAccess.Variable) == KeyAccess.None || args.Count > Math.Abs(spec.Arity));

    /// <summary>All items of a collection. In a large one the first stand for all: to look at each would cost as much as the command.</summary>
    public static long OfItems(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var count = view.CountItems(key);
        var cost = count * ArgumentBytes;
        var (sampled, bytes) = view.SampleItems(key, cost > CommandLimits.PromptCostMax ? SampledItems : count);
        return sampled == 0 ? cost : cost + (bytes * count / sampled);
    }

    private static bool HasOneKey(CommandSpec spec) => spec.Keys.Last == spec.Keys.First && spec.KeyRules.CountAt == 0;

    private static long OfKey(KeyspaceView view, ReadOnlySpan<byte> key) =>
        !view.TryGet(key, out var value, out var kind) ? 0 : kind == ValueKind.String ? value.Length : view.CountItems(key) * ArgumentBytes;
}
