using KvNode.Commands.Feeds;
using KvNode.Commands.Keys;
using KvNode.Commands.Projections;
using KvNode.Commands.Scripting;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Users;
using KvNode.Search.Indexes;
using KvNode.Server.Admin;
using KvNode.Shards.Copy;
using KvNode.Shards.Leaders;
using KvNode.Shards.Members;
using KvNode.Shards.Moves;
using KvNode.Shards.Overview;
using KvNode.Shards.Records;
using KvNode.Shards.Startup;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Replicas;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Hosting;

/// <summary>The features of this program. A new one adds one line here.</summary>
internal static class Features
{
    /// <summary>The program calls it before anything asks for a command.</summary>
    public static void Install() => CommandTable.SetDefault(All);

    /// <summary>COMMAND lists the rows in this order.</summary>
    public static Feature[] All() =>
    [
#if NEXT_CLUSTER_LEVEL
        Feature.Of(NextLevelCommands.Table),
#endif
        Feature.Of(DataTypes.Commands),
        Feature.Of<FieldExpiry>(),
        Feature.Of<ProjectionSet>(),
        Feature.Of<FeedsFeature>(),
        Feature.Of<SearchFeature>(),
        Feature.Of<NewCluster>(),
        Feature.Of<ArchiveFeature>(),
        Feature.Of(KeyCommands.Table, ExpiryCommands.Table, ScanCommands.Table, CursorCommands.Table, MoveCommands.Table, RevisionCommands.Table),
        Feature.Of(ObjectCommands.Table, MemoryCommands.Table, DumpCommands.Table) with { NodeCommands = EvictionCommands.OfNodes },
        Feature.Of<CodisFeature>(),
        Feature.Of(TransactionCommands.Table, PubSubCommands.Table) with { NodeCommands = BarrierCommand.OfNodes },
        Feature.Of<SubscriberCounts>(),
        Feature.Of<SubscribersFeature>(),
        Feature.Of<ScriptRunner>(),
        Feature.Of(ConnectionCommands.Table),
        Feature.Of<UserDirectory>(),
        Feature.Of(ClientCommands.Table, ServerCommands.Table, ConfigCommands.Table, PersistenceCommands.Table, ReplicationCommands.Table),
        Feature.Of<CopyCheckFeature>(),
        Feature.Of<ReplicaOfFeature>(),
        Feature.Of<SyncFeature>(),
        Feature.Of<ReplicasFeature>(),
        Feature.Of<MirrorsFeature>(),
        Feature.Of<RecordsFeature>(),
        Feature.Of<MembersFeature>(),
        Feature.Of<MovesFeature>(),
        Feature.Of<CopyFeature>(),
        Feature.Of<ScriptRuleFeature>(),
        Feature.Of<NewShardFeature>(),
        Feature.Of<StartCheckFeature>(),
        Feature.Of<LeadersFeature>(),
        Feature.Of<OverviewFeature>(),
        Feature.Of(ModuleCommands.Table, CommandLogCommands.Table, LatencyCommands.Table, DebugCommands.Table, IntrospectionCommands.Table),
        Feature.Of<HotKeysFeature>(),
        Feature.Of(RaftCommands.Table, MemberCommands.Table, ClusterCommands.Table, SentinelCommands.Table),
        Feature.Of<SentinelNames>(),
    ];
}
