using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Search;
using KvNode.Storage;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;

namespace KvNode.Shards.Records;

/// <summary>The reasons why a cluster cannot be a shard. Each is a sentence about "it", or null.</summary>
internal static class Obstacles
{
    private const string Remedy = ". Or list the prefixes to spread in the setting spread-keys, so that all else stays here";

    /// <summary>The flags of all members that answer. Another member stops when it finds itself in a shard.</summary>
    public static async Task<string?> OfMembersAsync(IFeatureHost host, CancellationToken cancellation)
    {
        var status = host.RaftStatus;
        var found = await Task.WhenAll(status.Members.Select(async member =>
            (member.Id == status.NodeId ? host.ShardRefusal : await AskAsync(host, member.Address, cancellation)) is { Length: > 0 } flags
                ? $"its member {member.Address} {flags}" : null));
        return Array.Find(found, static problem => problem is not null);
    }

    /// <summary>The replicated state. The apply thread's.</summary>
    /// <param name="rule">By which the cluster would spread its keys.</param>
    public static string? OfState(KeyspaceView view, ClusterState state, SpreadRule rule)
    {
        if (state.Primary is { } source)
        {
            return $"it follows {source}: REPLICAOF NO ONE ends that";
        }

        if (Mirror.All(view).Count > 0)
        {
            return "it has a mirror: RAFT MIRROR REMOVE ends that";
        }

        if (!rule.HasAnchor && IndexCatalog.Names(view).Count > 0)
        {
            return "it has a search index: FT.DROPINDEX removes that" + Remedy;
        }

        foreach (var database in view.ListDatabases().Union(CodisDatabases.In(view)))
        {
            using var selected = new SelectedDatabase(view, database);
            if (!rule.HasAnchor && database > 0 && view.Count > 0)
            {
                return $"it has keys in database {database}, and a shard has database 0 only" + Remedy;
            }

            using var index = new SlotIndex(view);
            if (index.Exists)
            {
                return "it has an index of Codis's slots";
            }
        }

        return rule.HasAnchor ? SpreadChange.FindObstacle(view, state, rule) : null;
    }

    private static async Task<string> AskAsync(IFeatureHost host, string address, CancellationToken cancellation)
    {
        try
        {
            using var member = await ShardConnection.CallAsync(host, address, cancellation);
            return string.Concat((await member.RequireAsync([ShardWords.Of(ShardServer.Flags)], cancellation)).Texts());
        }
        catch (IOException)
        {
            return "";
        }
    }
}
