using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync;

/// <summary>The masters of a Redis Cluster, and which one has which slot. One thread.</summary>
/// <param name="addresses">Nodes of the cluster. All have the same login.</param>
/// <param name="name">Names the connections, so that those of an earlier process can be found.</param>
internal sealed class ClusterNodes(TargetAddresses addresses, string name) : IDisposable
{
    private const int RedirectionsMax = 8;

    private readonly Dictionary<ServerAddress, RespClient> _connections = [];
    private readonly ServerAddress?[] _owners = new ServerAddress?[ClusterSlots.Count];

    // Null: the owners have changed.
    private int[]? _lastSlots;

    public IEnumerable<ServerAddress> Masters => Array.ConvertAll(LastSlots, OwnerOf);

    /// <summary>One slot of each master. Tools move the first ones first.</summary>
    public int[] LastSlots => _lastSlots ??= [.. Enumerable.Range(0, _owners.Length).Reverse().DistinctBy(OwnerOf)];

    public void Dispose() => Disconnect();

    /// <summary>Every connection may hold replies that nobody wants any more.</summary>
    public void Disconnect()
    {
        foreach (var connection in _connections.Values)
        {
            connection.Dispose();
        }

        _connections.Clear();
    }

    /// <summary>Asks which master has which slot.</summary>
    /// <exception cref="IOException">No node says it, or a slot has no master now.</exception>
    public void Refresh()
    {
        var problem = "";
        foreach (var node in addresses.All.ToArray())
        {
            try
            {
                using var connection = RespClient.Open(node);
                var ranges = connection.Require("CLUSTER", "SLOTS").Items;
                Array.Clear(_owners);
                _lastSlots = null;
                foreach (var range in ranges)
                {
                    _owners.AsSpan(Number(range.Items[0])..(Number(range.Items[1]) + 1)).Fill(AddressOf(range.Items[2], node));
                }

                if (Array.IndexOf(_owners, null) < 0)
                {
                    addresses.Learned = [.. Masters, .. ranges.SelectMany(static range => range.Items.Skip(3)).Select(replica => AddressOf(replica, node)).Distinct()];
                    return;
                }

                problem = "the target cluster has slots without a master";
            }
            catch (IOException e)
            {
                problem = e.Message;
            }
        }

        throw new IOException(problem);
    }

    public ServerAddress OwnerOf(int slot) => _owners[slot] ?? throw new IOException("the target cluster has slots without a master");

    /// <summary>Remembers what a node has said about another one.</summary>
    /// <exception cref="TargetBusyException">That one was no master before. It may be a replica that has not got everything.</exception>
    public void Learn(Redirection redirection)
    {
        if (!redirection.IsOnce && _owners[redirection.Slot] != redirection.Node)
        {
            _owners[redirection.Slot] = Masters.Contains(redirection.Node) ? redirection.Node
                : throw new TargetBusyException($"the target cluster has a new master: {redirection.Node}");
            _lastSlots = null;
        }
    }

    /// <inheritdoc cref="AskAll"/>
    public ServerReply Ask(params string[] words) => AskAll([words])[0];

    /// <summary>Gives each command to the master that has its key, which is its second word.</summary>
    /// <exception cref="IOException">A node is away or refuses. Replies may be left on the connections.</exception>
    public ServerReply[] AskAll(string[][] commands) => Array.ConvertAll(TryAskAll(commands), static reply => !reply.IsError ? reply : throw ErrorOf(reply));

    /// <summary>As <see cref="AskAll"/>, but the replies may be errors.</summary>
    public ServerReply[] TryAskAll(string[][] commands)
    {
        var nodes = Array.ConvertAll(commands, words => OwnerOf(ClusterSlots.Of(Encoding.Latin1.GetBytes(words[1]))));
        for (var i = 0; i < commands.Length; i++)
        {
            ConnectionTo(nodes[i]).Send(commands[i]);
        }

        foreach (var connection in _connections.Values)
        {
            connection.Flush();
        }

        var replies = Array.ConvertAll(nodes, node => ConnectionTo(node).Read());
        for (var i = 0; i < commands.Length; i++)
        {
            for (var left = RedirectionsMax; left > 0 && Redirection.Of(replies[i], nodes[i]) is { } redirection; left--)
            {
                Learn(redirection);
                var connection = ConnectionTo(nodes[i] = redirection.Node);
                _ = redirection.IsOnce ? connection.Require("ASKING") : null;
                replies[i] = connection.Ask(commands[i]);
            }
        }

        return replies;
    }

    public static Exception ErrorOf(ServerReply error) => TargetError.KindOf(error.ToString()) is TargetErrorKind.Later or TargetErrorKind.Elsewhere
        ? new TargetBusyException($"the target: {error}")
        : new SyncException($"the target refuses to write: {error}");

    public RespClient ConnectionTo(ServerAddress node)
    {
        if (!_connections.TryGetValue(node, out var connection))
        {
            connection = RespClient.Open(node);
            _connections.Add(node, connection);
            _ = connection.Ask("CLIENT", "SETNAME", name);
        }

        return connection;
    }

    /// <summary>Closes the connections of an earlier process: what they still have on their way must not arrive later.</summary>
    public void CloseEarlierConnections()
    {
        Disconnect();
        var mark = $" name={name} ";
        foreach (var node in Masters)
        {
            using var connection = RespClient.Open(node);
            foreach (var client in connection.Ask("CLIENT", "LIST").ToString().Split('\n').Where(line => line.Contains(mark, StringComparison.Ordinal)))
            {
                _ = connection.Ask("CLIENT", "KILL", "ID", client["id=".Length..client.IndexOf(' ', StringComparison.Ordinal)]);
            }
        }
    }

    /// <summary>Whether a server has only some of the slots. A KvNode with --cluster-mode has all of them until it has met other shards.</summary>
    /// <returns>Null: its INFO does not say it.</returns>
    public static bool? IsMember(ServerReply info) =>
        info.Field("kvnode_version") is not null ? info.Field("shard_id") is not null : info.Field("cluster_enabled") is { } flag ? flag == "1" : null;

    /// <summary>Whether it is the balancer port of a KvNode's shard, which has all keys, but no transaction over them.</summary>
    public static bool IsBalancerPort(ServerReply info) => info.Field("shard_id") is not null && info.Field("cluster_enabled") == "0";

    /// <summary>Whether it is a KvNode's shard whose keys are not all hashed, so that CLUSTER SLOTS does not say where they are.</summary>
    public static bool HasAnchor(ServerReply info) => info.Field("anchor_shard") is not null;

    /// <param name="sender">The node that has answered CLUSTER SLOTS.</param>
    public static ServerAddress AddressOf(ServerReply node, ServerAddress sender) =>
        sender with { Host = node.Items[0].ToString() is { Length: > 0 } host ? host : sender.Host, Port = Number(node.Items[1]) };

    private static int Number(ServerReply reply) => int.Parse(Encoding.ASCII.GetString(reply.Text!), System.Globalization.CultureInfo.InvariantCulture);
}
