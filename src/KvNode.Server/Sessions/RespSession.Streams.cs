using System.Diagnostics;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

// Replies of any length. The client takes one piece after the other, so they need little memory: see ChunkedReplies.
internal sealed partial class RespSession
{
    // Between two pauses of a walk that finds nothing to write.
    private const int StepsMax = 4096;

    private ValueTask StreamAsync(ChunkedCommand command, byte[] raw, RespWriter reply) =>
        StreamAsync(command, raw, reply, (view, answer) =>
            command.Run(new ChunkedContext(CommandReader.Parse(raw).CopyFrom(0), view, reply, () => DrainAsync(reply, answer), () => answer.Gone)
            {
                Pause = PauseWalkAsync,
            }));

    /// <summary>Answers in pieces. A thread of its own makes the first one, because the command may count or sort before it begins.</summary>
    private ValueTask StreamReplyAsync(ReadCommand command, byte[] raw, RespWriter reply) =>
        StreamAsync(command, raw, reply, async (view, answer) =>
        {
            IEnumerator<Pause>? rest = null;
            try
            {
                var isMore = await RunAsideAsync(() =>
                {
                    rest = _services.Executor.Begin(command, CommandReader.Parse(raw), view, reply);
                    return TryFill(reply, rest);
                });
                while (isMore)
                {
                    if (reply.Length >= Limits.ReplyChunkBytes)
                    {
                        await DrainAsync(reply, answer);
                    }

                    // The thread that serves the clients has others to serve.
                    await PauseWalkAsync();
                    answer.Gone.ThrowIfCancellationRequested();
                    isMore = TryFill(reply, rest);
                }
            }
            catch (ReplyTooLargeException e)
            {
                CutOff(e.Message);
                throw new OperationCanceledException(e.Message, e);
            }
            finally
            {
                rest?.Dispose();
            }
        });

    /// <returns>False when the reply is complete.</returns>
    private static bool TryFill(RespWriter reply, IEnumerator<Pause>? rest)
    {
        for (var steps = 0; rest is not null && rest.MoveNext(); steps++)
        {
            if (reply.Length >= Limits.ReplyChunkBytes || steps == StepsMax)
            {
                return true;
            }
        }

        return false;
    }

    private async ValueTask StreamAsync(
        CommandSpec command, byte[] raw, RespWriter reply, Func<StoreReadView, ChunkedReply, ValueTask> run)
    {
        // A reader that takes old answers moves no clock with each page of KEYS.
        var showsTime = command is ChunkedCommand && ReadLevel == ReadLevel.Local;
        if (!showsTime && NeedsClock(command, raw) && await MoveClockAsync() is { } failure)
        {
            reply.Raw(failure);
            return;
        }

        var answer = await WithPatienceAsync(gone => _services.Answers.BeginAsync(Info.RemoteAddress, CutOff, gone));
        Streaming = true;
        try
        {
            using var view = OpenView();
            if (showsTime)
            {
                view.HideExpired(_services.Engine.TimeMs);
            }

            var began = Stopwatch.GetTimestamp();
            var errors = reply.Errors;
            _ = await WithPatienceAsync(async gone =>
            {
                answer.Gone = gone;
                await LeaveIfColdAsync().ConfigureAwait(false);
                await run(view, answer);
                return true;
            });

            // The time that the client took does not count.
            began += (long)(answer.Waited.TotalSeconds * Stopwatch.Frequency);
            _services.Executor.Account(command, CommandReader.Parse(raw), began, reply, errors);
        }
        finally
        {
            Streaming = false;
            _services.Answers.End(answer);
        }
    }

    /// <summary>A reply in pieces cannot be made again, so the clock moves before it if it may hold an expired key.</summary>
    private bool NeedsClock(CommandSpec command, byte[] raw)
    {
        if (!_services.Store.IsDue(_services.Engine.TimeMs))
        {
            return false;
        }

        // To look up thousands of keys would keep others waiting.
        var args = CommandReader.Parse(raw);
        using var view = OpenView();
        return CommandCost.IsLong(args) || DueReads.MayFind(command, args, view, _services.Engine.TimeMs);
    }

    /// <summary>A walk waits for its cold pages, so it must not go on where other clients are served.</summary>
    private ValueTask LeaveIfColdAsync() => _services.Store.HasColdPages ? _services.Fetchers.LendThreadAsync() : default;

    /// <summary>Lets others run between two steps of a walk.</summary>
    private async ValueTask PauseWalkAsync()
    {
        if (_services.Store.HasColdPages)
        {
            await _services.Fetchers.LendThreadAsync();
        }
        else
        {
            await Task.Yield();
        }
    }

    private async ValueTask DrainAsync(RespWriter reply, ChunkedReply answer)
    {
        answer.Sent(reply.Length);
        _replies.Stream(reply.Written);
        reply.Reset();
        await _output.WhenFlushedAsync();
        answer.Taken();
        await LeaveIfColdAsync();

        // The client is there: it takes the answer, however long that lasts.
        answer.Gone = _gone.Token;
        if (_output.Closed)
        {
            throw new OperationCanceledException("the client is gone");
        }
    }
}
