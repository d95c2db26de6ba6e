using System.Globalization;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Shards.Members;

namespace KvNode.Server.Hosting;

/// <summary>The order that a node deletes its state and joins another cluster. It is a file until the node votes there, so it outlasts a crash.</summary>
/// <remarks>PERSISTED: the file <c>rejoin</c> in the data directory has the line <c>cluster-to-leave node-id address</c>. The ids are hexadecimal; 0 is a new node id.
/// An order of <c>kvnode set-aside</c> leaves no cluster, so it deletes nothing. It has the former node id, and several addresses with commas between them.</remarks>
internal sealed class Rejoin(string dataDirectory, RaftEngine engine, Action stop) : IRejoin
{
    private const string FileName = DataFiles.Rejoin;

    // Not 0, which is the cluster of a node that has lost its identity.
    private const ulong NoCluster = ulong.MaxValue;

    private readonly Lock _lock = new();
    private bool _isOrdered;
    private bool _hasFile = File.Exists(Path.Combine(dataDirectory, FileName));

    public bool HasBegunAlone => new LoneMark(dataDirectory).Exists;

    /// <summary>Carries out an order before the node opens its files.</summary>
    /// <returns>The options with which it joins; the same ones if there is no order.</returns>
    public static NodeOptions Apply(NodeOptions options, ILogger log)
    {
        var path = Path.Combine(options.DataDirectory, FileName);
        if (!File.Exists(path))
        {
            return options;
        }

        if (Read(path) is not var (left, node, member))
        {
            throw new InvalidDataException($"{path} is damaged, so the node does not know which cluster it must join. {AdviseOnDamage(options, path)}");
        }

        if (left == NoCluster)
        {
            var members = Combine(OthersOfFlags(options), member.Split(','));
            Log.JoiningByOrder(log, string.Join(", ", members), path);
            return options with { Join = members[0], JoinList = [], FurtherMembers = members, FormerNodeId = node };
        }

        Log.JoiningByOrder(log, member, path);
        if (ClusterRecovery.ClusterOf(options.DataDirectory) == left)
        {
            StateFiles.Delete(options);
        }

        // The id serves once: a node that loses its files again has forgotten its votes.
        Write(options.DataDirectory, left, node: 0, member);
        return options with { Join = member, JoinList = [], NewNodeId = node == 0 ? null : node };
    }

    /// <summary>Orders that the next start of an empty directory joins one of these members, and never begins a cluster.</summary>
    /// <param name="formerNode">The member that the new node replaces; 0: unknown.</param>
    public static void OrderNewNode(string dataDirectory, ulong formerNode, string[] members) => Write(dataDirectory, NoCluster, formerNode, string.Join(',', members));

    /// <summary>The arguments of an earlier <see cref="OrderNewNode"/>; null if there is no such order.</summary>
    public static (ulong FormerNode, string[] Members)? FindOrderOfNewNode(string dataDirectory) =>
        Path.Combine(dataDirectory, FileName) is var path && File.Exists(path) && Read(path) is (NoCluster, var node, var members) ? (node, members.Split(',')) : null;

    /// <summary>The members to ask, in order. A list with none of the known members belongs to a cluster that has moved or is a copy. The node
    /// must not join the original then.</summary>
    /// <param name="given">The addresses of <c>--join</c>, without the node's own.</param>
    public static string[] Combine(string[] given, string[] known) =>
        given.Length > 1 && !given.Intersect(known, StringComparer.Ordinal).Any()
            ? given
            : [.. given.Where(static one => one != RaftOptions.WaitToBeAdded).Union(known, StringComparer.Ordinal)];

    /// <summary>The addresses of <c>--join</c>, without the node's own.</summary>
    public static string[] OthersOfFlags(NodeOptions options) =>
        [.. options.JoinList.Append(options.Join).OfType<string>().Where(one => one != RaftOptions.WaitToBeAdded && !options.IsOwnAddress(one))];

    public bool Begin(string member, bool keepsId, IClientControl? client = null)
    {
        lock (_lock)
        {
            var status = engine.Status;
            Write(dataDirectory, status.ClusterId, keepsId ? status.NodeId : 0, member);
            _isOrdered = true;
        }

        var isCarried = client is ClientState session && session.TryCarry();
        stop();
        return isCarried;
    }

    /// <summary>Removes an order that is carried out. Any thread.</summary>
    public void EndIfJoined()
    {
        lock (_lock)
        {
            if (_hasFile && !_isOrdered && engine.Status is { ClusterId: not 0, Waiting: null })
            {
                File.Delete(Path.Combine(dataDirectory, FileName));
                _hasFile = false;
            }
        }
    }

    private static string AdviseOnDamage(NodeOptions options, string path)
    {
        var node = new StoppedNode(options.DataDirectory, options.LogDirectory);
        var known = node.FindMembers();
        return node.IsOnlyVoter(known) ? $"To go on as a cluster of its own, delete '{Path.GetFullPath(path)}'" : $"Run {node.SetAsideCommand(known, options)}";
    }

    /// <returns>Null: the file is damaged.</returns>
    private static (ulong Left, ulong Node, string Member)? Read(string path) =>
        File.ReadAllText(path).TrimEnd().Split(' ') is [var first, var second, var member] && IdOf(first) is { } left && IdOf(second) is { } node ? (left, node, member) : null;

    private static ulong? IdOf(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;

    private static void Write(string directory, ulong left, ulong node, string member) =>
        DurableFile.Replace(directory, FileName, Encoding.UTF8.GetBytes($"{left:x16} {node:x16} {member}\n"));
}
