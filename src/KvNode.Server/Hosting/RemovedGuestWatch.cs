using KvNode.Raft;
using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>Stops a guest that its cluster has removed. The program keeps such a node running, and an operator sees its state. The host of a guest
/// learns of the removal only as a failure, and would otherwise go on sending commands to a node that can serve none. A node in cluster mode stays,
/// because CLUSTER RESET may follow.</summary>
/// <param name="stranded">Completes when the node is about to start again as a new one.</param>
internal sealed class RemovedGuestWatch(NodeOptions options, Task stranded)
{
    private readonly NodeScope _scope = NodeScope.Current;
    private bool _wasRemoved;

    /// <summary>Once a second. The node stops at the second look, so that the reply to its own removal has left.</summary>
    public void Poll(NodeStatus status)
    {
        if (_wasRemoved && options is { IsGuest: true, IsClusterMode: false } && !stranded.IsCompleted)
        {
            _scope.Fail(new NodeRemovedException("this node was removed from its cluster"));
        }

        _wasRemoved = status.IsRemoved;
    }
}
