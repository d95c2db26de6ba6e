using KvNode.Commands.Table;

namespace KvNode.Commands.Types.Streams.Level1;

/// <summary>At cluster level 1 one write trims, delivers and claims only so much, and the next one goes on. PERSISTED: the numbers decide what
/// entries of level 1 do.</summary>
internal static class StreamCaps
{
    public const long RemovedByAddMax = 10_000;
    public const long RemovedMax = 100_000;
    public const long DeliveredMax = 10_000;

    /// <summary>One entry of any length is always delivered.</summary>
    public const long DeliveredBytesMax = 16 * 1024 * 1024;

    /// <summary>The greatest COUNT of XAUTOCLAIM.</summary>
    public const long AutoClaimedMax = 1_000;

    /// <summary>The most entries that XADD or XTRIM removes. A source may never write again, so it has a cap of its own.</summary>
    public static long RemovedAtMost(in WriteContext cx, bool isAdd) =>
        cx.Level >= Since.MeteredWrites ? long.MaxValue
        : cx.State.IsReplaying ? cx.State.Level1ReplayTrimMax
        : isAdd ? RemovedByAddMax : RemovedMax;

    /// <summary>False after the error: a source has reached its cap, so the cluster must copy all again.</summary>
    public static bool HasRemovedAll(in WriteContext cx, long removed) =>
        cx.Level >= Since.MeteredWrites || removed == 0 || removed < cx.State.Level1ReplayTrimMax
        || cx.Reply.Refuse("ERR a stream loses too many entries at once"u8);
}
