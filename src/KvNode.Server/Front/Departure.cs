using KvNode.Commands.Table.Shards;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Ends the service of the balancer port when the node's shard is removed. Any thread.</summary>
/// <remarks>The front of such a node knows no other shard. Each key would get an error, a subscriber would hear nothing, and ACL SETUSER would change this
/// node alone. So its clients must go to another node. The port closes before they do, or a load balancer could bring them straight back.</remarks>
/// <param name="setPortOpen">Opens or closes the balancer port for new connections.</param>
internal sealed class Departure(SessionServices services, ClientList clients, Func<bool, Task> setPortOpen)
{
    private ShardExit Exit => services.Executor.State.OtherShards?.Exit ?? ShardExit.None;

    /// <summary>Once a second. It finds the idle clients, and opens the port when the shard is added again.</summary>
    public void Poll()
    {
        var isOpen = Exit < ShardExit.Closing;
        _ = setPortOpen(isOpen);
        if (!isOpen)
        {
            clients.ForEach(DismissIfClosed);
        }
    }

    /// <summary>A front calls this before each run, which must not fail in the time until the next poll. A request over HTTP gets the error.</summary>
    public void DismissIfClosed(Session session)
    {
        if (Exit is >= ShardExit.Closing and var exit && session.Connection is { Channel.IsOwn: true, IsOverHttp: false } connection)
        {
            connection.Dismiss("the shard of this node leaves", isUrgent: exit == ShardExit.Removed);
        }
    }

    /// <summary>A front waits for this before it closes its client. It completes at once while the shard stays.</summary>
    public Task WhenPortRefusesAsync() => Exit >= ShardExit.Closing ? setPortOpen(false) : Task.CompletedTask;
}
