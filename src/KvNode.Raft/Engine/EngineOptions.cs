using KvNode.Raft.Core;
using KvNode.Raft.Identity;

namespace KvNode.Raft.Engine;

/// <summary>Derives the options of the core and of its driver from those of the node. Both count in the same ticks.</summary>
internal static class EngineOptions
{
    public static DriverOptions OfDriver(RaftOptions options) => new()
    {
        Tick = TickOf(options),
        ElectionTimeout = options.ElectionTimeout,
        LeaderWait = options.LeaderWait,
        Follower = options.Follower,
        LogBytesMax = options.LogBytesMax,
        ReleasedIndex = options.ReleasedIndex,
        CacheBytesMax = options.UncommittedBytesMax / 2,
        LevelMin = options.LevelMin,
        Memory = options.Memory,
        ApplyInline = options.ApplyInline,
        EntryBytesSoft = options.EntryBytesSoft,
    };

    public static CoreOptions OfCore(RaftOptions options, ulong node)
    {
        var tick = TickOf(options);
        var electionTicks = (int)(options.ElectionTimeout / tick);
        return new CoreOptions
        {
            NodeId = node,
            ElectionTicks = electionTicks,
            HeartbeatTicks = Math.Max(1, electionTicks / 10),
            LeaseNanoseconds = (long)(options.ElectionTimeout.TotalNanoseconds * 0.8),
            UncommittedBytesMax = options.UncommittedBytesMax,
            ApplyBytesMax = options.UncommittedBytesMax / 8,
            WaivesLease = !options.ReadsByLease,
            HasQuickFailover = true,
            ProbeTicks = (int)(TimeSpan.FromSeconds(1) / tick),
            Priority = options.Priority,
            IsThrifty = true,
            MayLoseTail = options.Durability != Durability.High,
            Errors = options.HistoryErrors,
            Seed = NodeIdentity.RandomId(),
        };
    }

    private static TimeSpan TickOf(RaftOptions options) => TimeSpan.FromMilliseconds(Math.Clamp(options.ElectionTimeout.TotalMilliseconds / 50, 5, 50));
}
