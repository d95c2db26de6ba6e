using System.Diagnostics;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Sessions;

/// <summary>Connections that outlive a node which starts again within its process. Redis's tools go on using the one on which they have sent CLUSTER REPLICATE.</summary>
internal sealed class CarriedConnections
{
    private readonly TaskCompletionSource<(RespConnection Handler, Task KnowsUsers)> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    /// <summary>Their sessions at this node have ended.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <param name="knowsUsers">Completes when that node has applied its cluster's users.</param>
    public void PassTo(RespConnection next, Task knowsUsers) => _next.SetResult((next, knowsUsers));

    /// <summary>Waits for the next node, and answers the client's last command when that node has joined its cluster.</summary>
    /// <returns>That node's handler.</returns>
    public async Task<RespConnection> CarryAsync(ConnectionContext connection)
    {
        _ = Interlocked.Increment(ref _count);
        var (next, knowsUsers) = await _next.Task.WaitAsync(NodeScope.Current.Ending);
        using var reply = new RespWriter();
        var reason = await WhyNotJoinedAsync(next.Engine);
        if (reason is not null)
        {
            RespError.Because(reply, $"this node is no member yet, and goes on trying: {reason}");
        }
        else
        {
            reply.Ok();
        }

        _ = await connection.Transport.Output.WriteAsync(reply.Written.ToArray());
        if (reason is null)
        {
            // A node votes before it has applied the log, and the client keeps its login only as a user that the node knows.
            _ = await Task.WhenAny(knowsUsers, Task.Delay(Limits.CarryJoinMilliseconds));
        }

        // The earlier session may have left commands that it has seen and not run.
        connection.Transport.Input.CancelPendingRead();
        return next;
    }

    /// <summary>Keeps the connection of SHUTDOWN open for as long as the process lives, because scripts use Redis's files once it has closed.</summary>
    /// <param name="error">The client gets its result, unless that is null.</param>
    public async Task HoldAsync(ConnectionContext connection, Task<string?> error)
    {
        _ = Interlocked.Increment(ref _count);
        if (await error is { } reason)
        {
            using var reply = new RespWriter();
            RespError.Because(reply, reason);
            _ = await connection.Transport.Output.WriteAsync(reply.Written.ToArray());
        }

        await Task.Delay(Timeout.Infinite, NodeScope.Current.Ending);
    }

    /// <summary>A learner that copies much data has joined well enough.</summary>
    private static async Task<string?> WhyNotJoinedAsync(IConsensusEngine engine)
    {
        for (var clock = Stopwatch.StartNew(); ; await Task.Delay(Limits.CarryPollMilliseconds))
        {
            var status = engine.Status;
            if (status.ClusterId != 0 && (status.Waiting is null || clock.ElapsedMilliseconds > Limits.CarryVoteMilliseconds))
            {
                return null;
            }

            if (clock.ElapsedMilliseconds > Limits.CarryJoinMilliseconds)
            {
                return status.Waiting;
            }
        }
    }
}
