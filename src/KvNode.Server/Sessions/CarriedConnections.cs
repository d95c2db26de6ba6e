using System.Diagnostics;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Sessions;

/// <summary>Connections that outlive a node which starts again within its process. Redis's tools go on using the one on which they have sent CLUSTER REPLICATE.</summary>
internal sealed class CarriedConnections
{
    private readonly TaskCompletionSource<RespConnection> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    /// <summary>Their sessions at this node have ended.</summary>
    public int Count => Volatile.Read(ref _count);

    public void PassTo(RespConnection next) => _next.SetResult(next);

    /// <summary>Waits for the next node, and answers the client's last command when that node has joined its cluster.</summary>
    /// <returns>That node's handler.</returns>
    public async Task<RespConnection> CarryAsync(ConnectionContext connection)
    {
        _ = Interlocked.Increment(ref _count);
        var next = await _next.Task;
        using var reply = new RespWriter();
        if (await WhyNotJoinedAsync(next.Engine) is { } reason)
        {
            RespError.Because(reply, $"this node is no member yet, and goes on trying: {reason}");
        }
        else
        {
            reply.Ok();
        }

        _ = await connection.Transport.Output.WriteAsync(reply.Written.ToArray());

        // The earlier session may have left commands that it has seen and not run.
        connection.Transport.Input.CancelPendingRead();
        return next;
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
