namespace KvNode.Server.Hosting;

/// <summary>All lines of the server that name the project Transfer.</summary>
internal static class TransferFeatures
{
#if WITHOUT_TRANSFER
    public static Feature[] Moves => [];

    public static Feature[] Replication => [];
#else
    public static Feature[] Moves => [Feature.Of<CodisFeature>()];

    public static Feature[] Replication =>
    [
        Feature.Of<ReplicaOfFeature>(),
        Feature.Of<SyncFeature>(),
        Feature.Of<ReplicasFeature>(),
        Feature.Of<MirrorsFeature>(),
    ];
#endif
}
