using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>The ACL file of each node of the long trial, and the rolling edit of docs/users.md.</summary>
internal sealed class AclFiles(string folder)
{
    public const string CacheUser = "cache";
    public const string JobsUser = "jobs";

    /// <summary>The users whose lines the trial deletes, in this order.</summary>
    private static readonly string[] Guests = ["intern", "contractor"];

    private volatile string[] _removed = [];

    /// <summary>The users that no shard has any longer. Any thread may read them.</summary>
    public string[] Removed => _removed;

    public static RespValue LogIn(RespClient connection, string user) => connection.Call("AUTH", user, PasswordOf(user));

    public static bool IsRefusal(RespValue reply) => reply.ToString().StartsWith("-WRONGPASS ", StringComparison.Ordinal);

    /// <summary>Gives a new node the present file.</summary>
    /// <returns>Its path.</returns>
    public string Create(int index) => Write(index, _removed);

    /// <summary>Deletes the line of the next guest at one node after the other, and restarts that node.</summary>
    public void RemoveGuest(ShardedCluster sharded, HistoryLoad load)
    {
        var user = Guests[_removed.Length];
        foreach (var shard in sharded.Shards)
        {
            var (first, second, third) = (shard.Nodes[0], shard.Nodes[1], shard.Nodes[2]);
            using var open = Harness.Cluster.Connect(third);
            Assert.Equal("+OK", LogIn(open, user).ToString());

            Edit(first);
            shard.Require(shard.Nodes.All(node => Admits(shard, node, user)), $"the edit of one member has removed {user}");

            // The third member still has the line, and must obey the other two.
            Edit(second);
            shard.WaitUntil(() => !shard.Nodes.Any(node => Admits(shard, node, user)), $"the edit of two members does not remove {user}");
            shard.WaitUntil(() => IsClosed(open), $"{third} keeps a connection of {user}");
            Edit(third);
        }

        _removed = [.. _removed, user];

        void Edit(ClusterNode node)
        {
            _ = Write(node.Index, [.. _removed, user]);
            node.RestartWith();
            load.WaitForProgress(50);
        }
    }

    /// <summary>Each member of a healthy shard admits exactly the users of the present file.</summary>
    public void RequireAt(Harness.Cluster shard)
    {
        foreach (var node in shard.Nodes)
        {
            RequireAll(user => Admits(shard, node, user), $"{node}");
        }
    }

    public void RequireAll(Func<string, bool> admits, string where)
    {
        foreach (var user in (string[])[CacheUser, JobsUser, .. Guests])
        {
            var isRemoved = _removed.Contains(user, StringComparer.Ordinal);
            Assert.True(admits(user) != isRemoved, $"{where} {(isRemoved ? "admits" : "refuses")} {user}");
        }
    }

    private static string PasswordOf(string user) => $"{user}-secret";

    private static bool Admits(Harness.Cluster shard, ClusterNode node, string user)
    {
        using var client = new RetryingClient(() => [node]);
        var reply = client.Call("AUTH", user, PasswordOf(user));
        shard.Require(!reply.IsError || IsRefusal(reply), $"the login of {user} at {node} answers {reply}");
        return !reply.IsError;
    }

    private static bool IsClosed(RespClient connection)
    {
        try
        {
            _ = connection.Call("PING");
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }

    private static string LineOf(string user, string keys) => $"user {user} on >{PasswordOf(user)} ~{keys} +@all -@admin";

    private string Write(int index, string[] removed)
    {
        var path = Path.Combine(Directory.CreateDirectory(folder).FullName, $"{index}.acl");
        string[] lines =
        [
            "user default on nopass ~* &* +@all", // The harness needs no login.
            LineOf(CacheUser, FullCache.Prefix + "*"),
            LineOf(JobsUser, JobQueue.Prefix + "*"),
            .. Guests.Except(removed, StringComparer.Ordinal).Select(static guest => LineOf(guest, "*")),
        ];
        File.WriteAllLines(path, lines);
        return path;
    }
}
