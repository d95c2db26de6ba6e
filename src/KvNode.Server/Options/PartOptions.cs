using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Storage;

namespace KvNode.Server.Options;

/// <summary>Makes the options of the store and of Raft from those of a node. The node adds its callbacks.</summary>
internal static class PartOptions
{
    /// <summary>For a store that has no log yet, while it loads Redis's files.</summary>
    public static StoreOptions OfLoadingStore(NodeOptions options, Action<Exception> fatal) => new()
    {
        Compresses = options.Compresses,
        Layouts = DataTypes.Layouts,
        WriteBufferBytes = options.WriteBufferBytes,
        MapBytes = options.IsGuest ? Limits.GuestMapBytes : StoreOptions.DefaultMapBytes,
        BatchBytesInMemory = options.Memory.SpillFromBytes,
        Pages = options.Pages,
        Fatal = fatal,
    };

    public static StoreOptions OfStore(NodeOptions options, Action<Exception> fatal) => OfLoadingStore(options, fatal) with
    {
        WriteBufferBytesMax = options.WriteBufferBytesMax,
        LogDirectory = options.LogDirectory,
        StopTime = Limits.StopFlushTimeMax,
        FirstReplyWait = Limits.FirstReplyWaitMax,
        FirstBufferPart = double.Lerp(1.0 / 3, 1, Random.Shared.NextDouble()),
        Pages = options.Pages with { CacheBytes = options.Memory.Limit.Bytes - options.MemoryBoundBytes },
    };

    public static RaftOptions OfRaft(NodeOptions options) => new()
    {
        LogDirectory = options.LogDirectory,
        DataDirectory = options.DataDirectory,
        Address = options.Advertise,
        Level = ClusterLevel.OfThisProgram,
        LevelMin = ClusterLevel.Minimum,
        LevelHold = options.LevelHold,
        Memory = new WriteMemory(options.Memory.WriteMiB),
        NewNodeId = options.NewNodeId,
        Join = options.Join,
        JoinList = options.JoinList,
        FurtherMembers = options.FurtherMembers,
        FormerNodeId = options.FormerNodeId,
        Durability = options.Durability,
        TakesTurnsOnLoop = options.Threads == 1,
        Compression = options.PeerCompression,
        Follower = options.Follower switch
        {
            FollowerReply.Try => FollowerMode.Refuse,
            FollowerReply.Moved => FollowerMode.Redirect,
            _ => FollowerMode.Forward,
        },
        LeaderWait = TimeSpan.FromMilliseconds(options.LeaderWaitMs),
        ElectionTimeout = TimeSpan.FromMilliseconds(options.ElectionMs),
        Priority = options.ReplicaPriority,
        ReadsByLease = options.Consistency == ReadLevel.LeaderLease,
        SegmentBytes = options.WalSegmentBytes,
        LogBytesMax = options.LogKeepBytes,
        UncommittedBytesMax = options.Memory.QueueBytes,
    };
}
