using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>Disconnects the clients of a node that the others go on without. They wait for what does not come here, and may find another node. If a
/// node only has no leader, a client that neither waits nor listens stays until one of its commands fails.</summary>
internal sealed class OutageWatch(ClientList clients, Channels channels, int leaderWaitMs)
{
    private int _secondsBehind;
    private long _secondsWithoutLeader;

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        // The first look comes at any time within the first second.
        _secondsWithoutLeader = status is { LeaderAddress: null, Members.Count: not 1 } ? _secondsWithoutLeader + 1 : 0;
        if ((_secondsWithoutLeader - 1) * 1000 >= leaderWaitMs)
        {
            clients.AbandonWaits();
            clients.EndCachingClients();
            clients.EndSubscribers("this node has no leader, and gets no messages");
        }

        _secondsBehind = status.IsRemoved || status.IsLeftBehind ? _secondsBehind + 1 : 0;
        channels.IsCutOff = _secondsBehind >= Limits.CutOffSeconds;
        if (channels.IsCutOff)
        {
            clients.EndSubscribers(
                status.IsRemoved ? "the cluster has removed this node" : "the disk of this node is full, and it gets no messages", includesSentinelPort: true);
        }

        // Once only: a client that comes back knows no other node.
        if (_secondsBehind == Limits.CutOffSeconds)
        {
            clients.SendAway("the other members go on without this node", static client => !client.IsSubscriber, awaitsPops: !status.IsRemoved);
        }
    }
}
