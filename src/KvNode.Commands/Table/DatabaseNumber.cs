using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>The argument of SELECT.</summary>
internal static class DatabaseNumber
{
    /// <summary>The number of databases in this state. The meter does not count the lookup, because commands of all cluster levels ask.</summary>
    public static int CountIn(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        return ClusterSettings.In(view).Databases;
    }

    /// <summary>Whether a client can have other databases than 0. A Redis Cluster has none, but an anchor shard keeps them. Until there are shards,
    /// the balancer port refuses nothing, so a node can get <c>--cluster-mode</c> before the cluster gets <c>spread-keys</c>.</summary>
    public static bool MaySelect(IFeatureHost node, ClientInfo client) =>
        !node.IsClusterMode || (SlotTable.Of(node.Store)?.Rule.HasAnchor ?? (client.HasFront || node.State.SpreadKeys.HasAnchor));

    /// <summary>The number of databases that a client can select.</summary>
    public static int CountFor(IFeatureHost node, ClientInfo client) => MaySelect(node, client) ? node.State.Databases : 1;

    /// <summary>Reads the number of any database that a cluster may have.</summary>
    public static bool TryParse(ReadOnlySpan<byte> argument, out int database) => TryParse(argument, isClusterMode: false, StoreLimits.DatabasesMax, out database);

    /// <summary>Whether SELECT would select a database for this argument, and which.</summary>
    public static bool TryParse(ReadOnlySpan<byte> argument, bool isClusterMode, int databases, out int database)
    {
        var isNumber = CommandNumbers.TryParse(argument, out var index);
        database = (int)index;
        return isNumber && index >= 0 && index < databases && (index == 0 || !isClusterMode);
    }

    /// <summary>The same; false after the error has been written.</summary>
    public static bool TryRead(ReadOnlySpan<byte> argument, bool isClusterMode, int databases, RespWriter reply, out int database) =>
        TryParse(argument, isClusterMode, databases, out database) || reply.Refuse(
            !CommandNumbers.TryParse(argument, out _) ? RespError.NotInteger
            : isClusterMode ? "ERR SELECT is not allowed in cluster mode"u8
            : RespError.DbIndexOutOfRange);
}
