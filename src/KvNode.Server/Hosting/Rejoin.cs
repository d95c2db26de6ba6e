using System.Globalization;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Features;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>The order that a node deletes its state and joins another cluster. It is a file until the node votes there, so it outlasts a crash.</summary>
/// <remarks>PERSISTED: the file <c>rejoin</c> in the data directory has the line <c>cluster-to-leave node-id address</c>. The ids are hexadecimal; 0 is a new node id.</remarks>
internal sealed class Rejoin(string dataDirectory, RaftEngine engine, Action stop) : IRejoin
{
    private const string FileName = DataFiles.Rejoin;

    private readonly Lock _lock = new();
    private bool _isOrdered;
    private bool _hasFile = File.Exists(Path.Combine(dataDirectory, FileName));

    /// <summary>Carries out an order before the node opens its files.</summary>
    /// <returns>The options with which it joins; the same ones if there is no order.</returns>
    public static NodeOptions Apply(NodeOptions options, ILogger log)
    {
        var path = Path.Combine(options.DataDirectory, FileName);
        if (!File.Exists(path))
        {
            return options;
        }

        if (File.ReadAllText(path).TrimEnd().Split(' ') is not [var first, var second, var member] || IdOf(first) is not { } left || IdOf(second) is not { } node)
        {
            throw new InvalidDataException($"{path} is damaged. Start the node on a new directory, with --join");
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

    private static ulong? IdOf(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;

    private static void Write(string directory, ulong left, ulong node, string member) =>
        DurableFile.Replace(directory, FileName, Encoding.UTF8.GetBytes($"{left:x16} {node:x16} {member}\n"));
}
