using System.Diagnostics;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>A read with a reply of any length. The client takes one piece after the other, so it needs little memory: see
/// <see cref="ChunkedReplies"/>.</summary>
/// <param name="command">A <see cref="ChunkedCommand"/>, or a read with a <see cref="LongReply"/>.</param>
internal sealed class ChunkedRead(SessionServices services, ClientConnection connection, Reader reader, PendingCommand command, RespWriter reply)
{
    // Between two pauses of a walk that finds nothing to write.
    private const int StepsMax = 4096;

    // Set when nobody waits for the rest any more.
    private CancellationToken _gone;
    private long _sentBytes;

    public async ValueTask RunAsync()
    {
        // A reader that takes old answers moves no clock with each page of KEYS.
        var showsTime = command.Spec is ChunkedCommand && reader.Level == ReadLevel.Local;
        if (!showsTime && NeedsClock() && !await reader.TryMoveClockAsync(reply))
        {
            return;
        }

        var chunked = await connection.WithPatienceAsync(
            gone => services.ChunkedReplies.BeginAsync(connection.Info.RemoteAddress, connection.CutOff, gone));
        try
        {
            using var view = reader.OpenView();
            if (!LoggedSlots.Admits(command.Spec, command.Args, view, reply))
            {
                return;
            }

            if (showsTime)
            {
                view.HideExpired(services.Engine.TimeMs);
            }

            var began = Stopwatch.GetTimestamp();
            var errors = reply.Errors;
            _sentBytes = -reply.Length;
            _ = await connection.WithPatienceAsync(async gone =>
            {
                _gone = gone;
                await LeaveIfColdAsync().ConfigureAwait(false);
                await (command.Spec is ChunkedCommand walk
                    ? walk.Run(new ChunkedContext(command.Args.CopyFrom(0), view, reply, () => DrainAsync(chunked), () => _gone) { Pause = PauseAsync })
                    : WriteLongReplyAsync(view, chunked));
                return true;
            });

            // The time that the client took does not count.
            began += (long)(chunked.Waited.TotalSeconds * Stopwatch.Frequency);
            connection.Timer.LeaveOut(chunked.Waited);
            services.Executor.Account(command.Spec, command.Args, began, reply, errors);
            services.Stats.NoteSizes(command.Spec, command.Args, reply, _sentBytes + reply.Length);
        }
        finally
        {
            services.ChunkedReplies.End(chunked);
        }
    }

    /// <summary>A reply in pieces cannot be made again, so the clock moves before it if it may hold an expired key. To look up thousands of keys
    /// would keep others waiting.</summary>
    private bool NeedsClock() => services.Store.IsDue(services.Engine.TimeMs) && (CommandCost.IsLong(command.Args) || reader.MayBeOld(command));

    /// <summary>A thread of its own makes the first piece, because the command may count or sort before it begins.</summary>
    private async ValueTask WriteLongReplyAsync(StoreReadView view, ChunkedReply chunked)
    {
        IEnumerator<Pause>? rest = null;
        try
        {
            var isMore = await connection.RunAsync(isSlow: true, () =>
            {
                rest = services.Executor.Begin((ReadCommand)command.Spec, command.Args, view, reply);
                return TryFill(rest);
            });
            while (isMore)
            {
                if (reply.Length >= CommandLimits.ReplyChunkBytes)
                {
                    await DrainAsync(chunked);
                }

                // The thread that serves the clients has others to serve.
                await PauseAsync();
                _gone.ThrowIfCancellationRequested();
                isMore = TryFill(rest);
            }
        }
        catch (ReplyTooLargeException e)
        {
            connection.CutOff(e.Message);
            throw new OperationCanceledException(e.Message, e);
        }
        finally
        {
            rest?.Dispose();
        }
    }

    /// <returns>False when the reply is complete.</returns>
    private bool TryFill(IEnumerator<Pause>? rest)
    {
        for (var steps = 0; rest is not null && rest.MoveNext(); steps++)
        {
            if (reply.Length >= CommandLimits.ReplyChunkBytes || steps == StepsMax)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A walk waits for its cold pages, so it must not go on where other clients are served.</summary>
    private ValueTask LeaveIfColdAsync() => services.Store.HasColdPages ? services.Fetchers.LendThreadAsync() : default;

    /// <summary>Lets others run between two steps of a walk.</summary>
    private async ValueTask PauseAsync()
    {
        if (services.Store.HasColdPages)
        {
            await services.Fetchers.LendThreadAsync();
        }
        else
        {
            await Task.Yield();
        }
    }

    private async ValueTask DrainAsync(ChunkedReply chunked)
    {
        chunked.Sent(reply.Length);
        _sentBytes += reply.Length;
        connection.Replies.Stream(reply.Written);
        reply.Reset();
        await connection.Output.WhenFlushedAsync();
        chunked.Taken();
        await LeaveIfColdAsync();

        // The client is there: it takes the reply, however long that lasts.
        _gone = connection.Gone;
        if (connection.Output.Closed)
        {
            throw new OperationCanceledException("the client is gone");
        }
    }
}
