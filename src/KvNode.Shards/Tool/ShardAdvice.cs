namespace KvNode.Shards.Tool;

/// <summary>Texts that all actions of <c>kvnode shards</c> share.</summary>
internal static class ShardAdvice
{
    /// <summary>A balancer port and a node without <c>--cluster-mode</c> both say that they have no cluster support.</summary>
    public static string ForNoClusterMode(string address) => $"{address} is not the data port of a KvNode with --cluster-mode. "
        + "Name no balancer port, and restart a running cluster's nodes one by one with --meet wait, which implies that flag";
}
