using System.Threading.Channels;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Another cluster that has a member at this node's address.</summary>
/// <param name="Member">The address of the member that says so.</param>
public sealed record FormerCluster(ulong Id, string Member, bool HasLeader);

/// <summary>Calls back the nodes of other clusters that call this node as a member. Only that second call proves the secret.</summary>
public sealed class FormerClusterSearch
{
    private const int CallersMax = 8;

    private readonly Channel<string> _callers = Channel.CreateBounded<string>(CallersMax);
    private readonly PeerTransport _links;
    private readonly ClusterAsk _survey;

    /// <param name="engine">It has started, and does not listen yet.</param>
    /// <param name="address">This node's advertised address.</param>
    public FormerClusterSearch(RaftEngine engine, string address)
    {
        _links = (PeerTransport)engine.Acceptor!;
        _survey = new ClusterAsk(AskKind.Survey, 0, engine.Status.NodeId, address);
        _links.CalledByOtherCluster = caller => _ = _callers.Writer.TryWrite(caller);
    }

    /// <summary>A node on this machine has a peer at this address, and will call it.</summary>
    public static bool IsExpectedLocally(string address) => MemberMark.Exists(address);

    /// <returns>The address of the next caller.</returns>
    public ValueTask<string> NextCallerAsync(CancellationToken cancellation) => _callers.Reader.ReadAsync(cancellation);

    /// <returns>Null: the caller does not answer, or misses no member here.</returns>
    public async Task<FormerCluster?> AskAsync(string caller, CancellationToken cancellation)
    {
        try
        {
            var reply = await _links.AskOtherClusterAsync(caller, _survey.ToRequest(_survey.Node, false), cancellation);
            if ((AskReply)reply.Status != AskReply.Done)
            {
                return null;
            }

            var other = SeedStatus.Decode(reply.Body.Span);
            var missesMember = other.Members.Addresses.Any(member => member.Value == _survey.First && member.Key != _survey.Node);
            return missesMember ? new FormerCluster(other.Cluster, caller, other.HasLeader) : null;
        }
        catch (Exception e) when (e is IOException or FormatException or OperationCanceledException)
        {
            // A member calls again within a second.
            return null;
        }
    }
}
