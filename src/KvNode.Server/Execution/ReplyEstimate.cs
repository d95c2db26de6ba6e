using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Estimates the reply of a write before it enters the log. A read whose reply is too long can run again, but a GETDEL of 500 MB cannot:
/// its reply is the only copy of the value. So the session first makes room for such a reply, and needs to know how much.</summary>
internal static class ReplyEstimate
{
    private const int SampledItems = 4;
    private const int ItemFrameBytes = 16;
    private const KeyAccess Pops = KeyAccess.Access | KeyAccess.Delete;

    /// <summary>Its reply may be the only copy of what it removes.</summary>
    public static bool IsPop(CommandSpec spec) => (spec.KeyAccess & Pops) == Pops && !spec.Cost.HasShortReply;

    /// <summary>False: the estimate is 0 whatever the store holds, so it needs no view.</summary>
    public static bool MayBeLong(CommandSpec spec, CommandArgs args)
    {
        var returnsItems = spec.Group.Values == GroupValues.Collections && IsPop(spec);
        return (returnsItems || spec.RunsScript || spec.Cost.ReturnsString?.Invoke(args) == true) && spec.Cost.IsBlind?.Invoke(args) != true;
    }

    /// <summary>The stored bytes that a write may return, by its largest key.</summary>
    public static long Of(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        if (!MayBeLong(spec, args))
        {
            return 0;
        }

        try
        {
            if (spec.RunsScript)
            {
                return OfOneItem(spec, args, view);
            }

            var returnsString = spec.Cost.ReturnsString?.Invoke(args) == true;
            return returnsString ? CommandCost.OfLargestKey(spec, args, view) : Math.Max(spec.Cost.Work?.Invoke(args, view) ?? 0, OfOneItem(spec, args, view));
        }
        catch (LongWalkException)
        {
            return Limits.ReservedReplyBytesMin;
        }
        catch (IOException e) when (view.Survives(e))
        {
            // The reply will most likely be an error.
            return 0;
        }
    }

    /// <summary>The same, or the recent estimate if that is of this command and state.</summary>
    public static long OfRecurring(CommandSpec spec, CommandArgs args, StoreReadView view, RecentEstimate recent)
    {
        var name = RecentEstimate.NameOf(args.Raw, view);
        if (!recent.TryGet(name, out var bytes))
        {
            bytes = Of(spec, args, view);
            recent.Set(name, bytes);
        }

        return bytes;
    }

    /// <summary>As <see cref="Of"/>, for a refusal, so it must not be far too high. A script may return anything, and counts nothing.</summary>
    public static long OfTaken(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var estimate = spec.RunsScript ? 0 : Of(spec, args, view);
        if (estimate < Limits.ReservedReplyBytesMin || spec.Group.Values != GroupValues.Collections)
        {
            return estimate;
        }

        // The work of a pop has a price for each item, which is more than the reply of a short one.
        var most = 0L;
        foreach (var at in new KeyPositions(spec, args))
        {
            most = Math.Max(most, view.CountItems(args[at]));
        }

        return Math.Min(estimate, most * (OfOneItem(spec, args, view) + ItemFrameBytes));
    }

    /// <summary>A string counts as one item.</summary>
    private static long OfOneItem(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var most = 0L;
        foreach (var at in new KeyPositions(spec, args))
        {
            var isString = view.TryGet(args[at], out var value, out var kind) && kind == ValueKind.String;
            var (items, bytes) = isString ? (1L, value.Length) : view.SampleItems(args[at], SampledItems);
            most = Math.Max(most, bytes / Math.Max(items, 1));
        }

        return most;
    }
}
