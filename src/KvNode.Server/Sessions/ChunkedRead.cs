using System.Diagnostics;
using KvNode.Commands;
using KvNode.Commands.Table;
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
    private long _began;
    private bool _hasTurn;
    private bool _hasSent;

    // The view of a walk that can still begin anew, and so does not wait for the disk.
    private StoreReadView? _restartable;

    // The view of a front's KEYS, until its verdict is sent.
    private StoreReadView? _unjudged;

    private ListingPart? Part => command.Spec is ChunkedCommand ? connection.Channel?.Listing : null;

    public async ValueTask RunAsync()
    {
        Part?.EndProbe();

        // A reader that takes old answers moves no clock with each page of KEYS.
        var showsTime = command.Spec is ChunkedCommand && reader.Level == ReadLevel.Local;
        if (!showsTime && Part is not { IsProbed: true } && NeedsClock() && !await reader.TryMoveClockAsync(reply))
        {
            return;
        }

        var chunked = await connection.WithPatienceAsync(
            gone => services.ChunkedReplies.BeginAsync(connection.Info.RemoteAddress, connection.CutOff, gone));
        try
        {
            var errors = reply.Errors;
            _sentBytes = -reply.Length;
            var hasRun = await connection.WithPatienceAsync(gone =>
            {
                _gone = gone;
                return TryAnswerAsync(chunked, showsTime);
            });
            if (!hasRun)
            {
                return;
            }

            // The time that the client took does not count.
            var began = _began + (long)(chunked.Waited.TotalSeconds * Stopwatch.Frequency);
            connection.Timer.LeaveOut(chunked.Waited);
            services.Executor.Account(command.Spec, command.Args, began, reply, errors);
            services.Stats.HotKeys?.AddCall(command.Spec, command.Args, began, _sentBytes + reply.Length);
            services.Stats.NoteSizes(command.Spec, command.Args, reply, _sentBytes + reply.Length);
        }
        finally
        {
            EndTurn();
            services.ChunkedReplies.End(chunked);
        }
    }

    /// <summary>A reply in pieces cannot be made again, so the clock moves before it if it may hold an expired key. To look up thousands of keys
    /// would keep others waiting.</summary>
    private bool NeedsClock() => services.Store.IsDue(services.Engine.TimeMs) && (CallSize.AreLong(command.Args) || reader.MayBeOld(command));

    /// <inheritdoc cref="TryWalkAsync"/>
    private async ValueTask<bool> TryAnswerAsync(ChunkedReply chunked, bool showsTime)
    {
        var replyAt = reply.Length;
        try
        {
            return await (command.Spec is ChunkedCommand walk ? TryWalkAsync(walk, chunked, showsTime) : TryWriteLongReplyAsync(chunked));
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            if (_hasSent)
            {
                // The client would take an error for an element of the reply.
                connection.CutOff("its reply has met damage in the store");
                throw new OperationCanceledException(e.Message, e);
            }

            DamageReply.Write(reply, replyAt, e, command.Spec, command.Args);
            return true;
        }
    }

    /// <returns>False after the reply says that another shard has the keys.</returns>
    private async ValueTask<bool> TryWalkAsync(ChunkedCommand walk, ChunkedReply chunked, bool showsTime)
    {
        if (Part is { } part)
        {
            await TakeTurnAsync().ConfigureAwait(false);
            using var view = _unjudged = part.TakeView(reader);
            var hasRun = await TryRunAsync(walk, view, chunked, showsTime);
            if (hasRun)
            {
                SendVerdict();
            }

            return hasRun;
        }

        // A short walk over cached pages needs no thread that may wait.
        var replyAt = reply.Length;
        try
        {
            return await TryWalkOnceAsync(walk, chunked, showsTime, waitsForDisk: false);
        }
        catch (ColdPageException)
        {
            reply.Truncate(replyAt);
            EndTurn();
        }

        return await TryWalkOnceAsync(walk, chunked, showsTime, waitsForDisk: true);
    }

    /// <exception cref="ColdPageException">Only before the first pause, and before the client has got anything.</exception>
    private async ValueTask<bool> TryWalkOnceAsync(ChunkedCommand walk, ChunkedReply chunked, bool showsTime, bool waitsForDisk)
    {
        await (waitsForDisk ? services.Fetchers.LendThreadAsync() : EnterQueueAsync()).ConfigureAwait(false);
        using var view = reader.OpenView();
        _restartable = waitsForDisk ? null : view;
        _restartable?.Cold = new ColdPages();
        return await TryRunAsync(walk, view, chunked, showsTime);
    }

    /// <inheritdoc cref="TryWalkAsync"/>
    private async ValueTask<bool> TryRunAsync(ChunkedCommand walk, StoreReadView view, ChunkedReply chunked, bool showsTime)
    {
        if (!LoggedSlots.Admits(walk, command.Args, view, reply))
        {
            return false;
        }

        if (showsTime)
        {
            view.HideExpired(services.Engine.TimeMs);
        }

        _began = Stopwatch.GetTimestamp();
        await walk.Run(new ChunkedContext(command.Args.CopyFrom(0), view, reply, () => DrainAsync(chunked), () => _gone)
        {
            Pause = PauseAsync,
            State = services.Executor.State,
            User = connection.Login.User,
        });
        return true;
    }

    /// <summary>The first piece is a <see cref="SlowRead"/>, because the command may count or sort before it begins.</summary>
    /// <inheritdoc cref="TryWalkAsync"/>
    private async ValueTask<bool> TryWriteLongReplyAsync(ChunkedReply chunked)
    {
        try
        {
            var (opened, steps, isMore) = await connection.ReadAsync(() => Begin(chunked), reply);
            using var view = opened;
            using var rest = steps;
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

            return view is not null;
        }
        catch (ReplyTooLargeException e)
        {
            connection.CutOff(e.Message);
            throw new OperationCanceledException(e.Message, e);
        }
    }

    /// <returns>No view after the reply says that another shard has the keys.</returns>
    private (StoreReadView? View, IEnumerator<Pause>? Steps, bool IsMore) Begin(ChunkedReply chunked)
    {
        chunked.BeganAt = services.Store.ReplacedBytes;
        _began = Stopwatch.GetTimestamp();
        var view = reader.OpenView();
        IEnumerator<Pause>? rest = null;
        try
        {
            if (!LoggedSlots.Admits(command.Spec, command.Args, view, reply))
            {
                view.Dispose();
                return default;
            }

            rest = services.Executor.Begin((ReadCommand)command.Spec, command.Args, view, reply);
            return (view, rest, TryFill(rest));
        }
        catch
        {
            rest?.Dispose();
            view.Dispose();
            throw;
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

    /// <summary>Waits behind the pieces of other replies. A walk waits for its cold pages, so it must not go on where other clients are served.</summary>
    /// <remarks>It is not async: such a method could complete before its caller awaits it, and the caller would stay on its thread.</remarks>
    private ValueTask TakeTurnAsync()
    {
        _restartable?.Cold = null;
        _restartable = null;
        return services.Store.HasColdPages ? services.Fetchers.LendThreadAsync() : EnterQueueAsync();
    }

    private async ValueTask EnterQueueAsync()
    {
        await services.SlowCommandPool.EnterAsync(SlowQueue.Pieces, CancellationToken.None);
        _hasTurn = true;
    }

    private void EndTurn()
    {
        if (_hasTurn)
        {
            _hasTurn = false;
            services.SlowCommandPool.Leave(SlowQueue.Pieces);
        }
    }

    /// <summary>Lets others run between two steps of a walk.</summary>
    private async ValueTask PauseAsync()
    {
        EndTurn();
        await TakeTurnAsync();
        if (_hasTurn)
        {
            await Task.Yield();
        }
    }

    /// <summary>The walk has counted its keys by now, so the view knows when the first of them expires.</summary>
    private void SendVerdict()
    {
        if (_unjudged is { } view)
        {
            _unjudged = null;
            connection.Replies.Stream(Part!.Verdict(view));
            connection.Channel!.Listing = null;
        }
    }

    private async ValueTask DrainAsync(ChunkedReply chunked)
    {
        SendVerdict();
        chunked.Sent(reply.Length);
        _sentBytes += reply.Length;
        _hasSent = true;
        connection.Replies.Stream(reply.Written);
        reply.Reset();
        EndTurn();
        await connection.Output.WhenFlushedAsync();
        chunked.Taken();
        await TakeTurnAsync();

        // The client is there: it takes the reply, however long that lasts.
        _gone = connection.Gone;
        if (connection.Output.Closed)
        {
            throw new OperationCanceledException("the client is gone");
        }
    }
}
