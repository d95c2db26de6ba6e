using System.Diagnostics;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Sessions;

/// <summary>A deferred read that waits for a later state. It holds no view, thread or shared memory, and its client's next commands wait unread.</summary>
internal sealed class PostponedRead(SessionServices services, ClientConnection connection, Reader reader, ReadNotReadyException cause)
{
    private bool IsAbandoned => connection.IsEnding || connection.HasLeft();

    // The state does not change without a leader. The next read barrier waits for one, or sends the client away.
    private bool LacksLeader => reader.Level != ReadLevel.Local && services.Engine.Status.LeaderId == 0;

    /// <returns>True: the read runs again. False: the reply is complete.</returns>
    public async ValueTask<bool> TryWaitAsync(PendingCommand command, RespWriter reply)
    {
        await connection.EndReadAsync();
        var began = Stopwatch.GetTimestamp();
        _ = Interlocked.Increment(ref services.Stats.SlowReadsWaiting);
        try
        {
            await PollAsync(began);
        }
        finally
        {
            _ = Interlocked.Decrement(ref services.Stats.SlowReadsWaiting);
        }

        connection.Timer.LeaveOut(Stopwatch.GetElapsedTime(began));
        if (IsAbandoned)
        {
            // Client libraries try another node when the connection ends, and not after this error.
            connection.CloseAfterReply();
            if (connection.IsOverHttp)
            {
                reply.Error(Encoding.ASCII.GetBytes(cause.Message));
            }

            return false;
        }

        reader.Shared.Expire();
        reader.EndCommand();
        return await reader.TryPassBarrierAsync(reader.Level, command, reply);
    }

    /// <summary>Leaves the socket loop, because a poll may read cold pages.</summary>
    private async Task PollAsync(long began)
    {
        do
        {
            var pauseMs = Limits.PostponedPollMilliseconds + (Volatile.Read(ref services.Stats.SlowReadsWaiting) / Limits.PostponedPollsPerMillisecond);
            await Task.Delay((int)Math.Clamp(RemainingMs(), 1, pauseMs), connection.Gone).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (RemainingMs() > 0 && !IsAbandoned && !LacksLeader && !IsReady());

        long RemainingMs() => cause.RemainingMs - (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds;
    }

    private bool IsReady()
    {
        using var view = services.Store.OpenView();
        return cause.IsReady(view);
    }
}
