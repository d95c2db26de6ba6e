using System.Diagnostics;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Runs the commands that could not run within a pass: they had to wait for outstanding operations, or they take long.</summary>
/// <remarks>While one runs, the session's loop waits and nothing else is outstanding, so the output is its own.</remarks>
internal sealed class DeferredRunner(
    SessionServices services, ClientConnection connection, Reader reader, Gate gate, Invoker invoker, ReplySink sink, Transaction transaction,
    BlockedClient blocked, HeldCommand held)
{
    /// <summary>The wait that runs the session's <see cref="Session.Pending"/> command.</summary>
    public static IWait Wait { get; } = new DeferredWait();

    public ValueTask RunAsync(PendingCommand command) =>
        gate.MayMeetHandOver(command.Spec) ? RunOrHoldAsync(command) : RunAsync(command, mayRepeat: false);

    /// <summary>A command that is refused for a hand-over has had no effect. The client does not get that error: the command waits, and runs again.</summary>
    private async ValueTask RunOrHoldAsync(PendingCommand command)
    {
        connection.Replies.Withhold(ShardCheck.HandingOverReply);
        await RunAsync(command, mayRepeat: true);
        await connection.WhenDrainedAsync();
        if (!connection.Replies.EndWithholding())
        {
            if (command.Spec is TransactionCommand)
            {
                transaction.End();
            }

            return;
        }

        await gate.WaitForScriptAsync(command.Spec);
        if (command.Spec.RunsScript)
        {
            // It may be the read form of the client's command, which the gate would judge by other rights.
            await RunAsync(command);
        }
        else
        {
            // The next pass brings it to the gate, which waits for the hand-over.
            held.Hold(command.Args, BackPressure.Wait);
        }
    }

    private async ValueTask RunAsync(PendingCommand command, bool mayRepeat)
    {
        var spec = command.Spec;
        var began = Stopwatch.GetTimestamp();
        connection.Timer.Begin(began);
        if (spec is TransactionCommand { Step: TransactionStep.Execute })
        {
            await transaction.ExecuteAsync(staysOpen: mayRepeat);
            await connection.EndReadAsync();
            return;
        }

        connection.Info.ReadyAt = began;
        var isAnswered = command.IsSlow ? await TryAnswerAsideAsync(command) : TryAnswer(command);
        connection.Info.ReadyAt = null;
        if (isAnswered || (spec.Wait is { } rule && await blocked.TryRunAsync(command, rule)))
        {
            return;
        }

        await (spec switch
        {
            WriteCommand => WriteAsync(command),
            TransactionCommand => transaction.WatchAsync(command),
            _ => AnswerAsync(command),
        });
        await connection.EndReadAsync();
        if (spec is AsyncCommand)
        {
            // The client has asked for this wait, as by WAIT or SAVE.
            connection.Timer.LeaveOut(Stopwatch.GetElapsedTime(began));
        }
    }

    private async ValueTask<bool> TryAnswerAsideAsync(PendingCommand command)
    {
        if (command.Spec is not ReadCommand)
        {
            return await connection.RunAsync(isSlow: true, () => TryAnswer(command), command.Queue);
        }

        var isAnswered = await connection.ReadAsync(() => TryAnswer(command), reply: null, command.Queue);
        await connection.EndReadAsync();
        return isAnswered;
    }

    /// <summary>Runs the command if it is of the kind that answers at once, or refuses it. Of a write it takes the cost.</summary>
    private bool TryAnswer(PendingCommand command)
    {
        var reply = connection.BeginThreadReply(ProtocolLimits.ReplyBytesMax, itemsMax: int.MaxValue);
        if (gate.AdmitsDeferred(command, reply))
        {
            WarmIfSlow(command);
            StreamIfLong(command);
            if (command.Spec is LocalCommand { IsAfterWrites: false, Relay: null, Routing: { CatchesUp: null, IsRepeatable: false, EndsWaits: false } } local
                && !invoker.AsksMembers(local, command.Args))
            {
                invoker.RunLocal(local, command.Args, reply);
            }
            else
            {
                gate.Estimate(command);
                return false;
            }
        }

        using var uninterrupted = ReadQuota.Enter(null);
        connection.SendThreadReply();
        return true;
    }

    /// <summary>Reads the cold pages of all the command's keys together. Not on a thread that others wait for.</summary>
    private void WarmIfSlow(PendingCommand command)
    {
        if (command.IsSlow && services.Store.HasColdPages && KeyWarmer.NamesRecords(command.Spec)
            && KeyWarmer.LooksUpKeys(command.Spec, command.Args, services.Store.ReadsReplacedKeys))
        {
            using var view = reader.OpenView();
            ColdGate.WarmHere(command.Spec, command.Args, view);
        }
    }

    private void StreamIfLong(PendingCommand command)
    {
        if (command.IsSlow && command.Spec is ReadCommand { ReplyBytes: { } replyBytes })
        {
            using var view = reader.OpenView();
            try
            {
                command.IsStreamed = replyBytes(command.Args, view) > CommandLimits.WholeReplyBytesMax;
            }
            catch (IOException e) when (view.Survives(e))
            {
                // The read meets the damage itself. A reply that is made as a whole can then give way to the error.
            }
        }
    }

    private async ValueTask WriteAsync(PendingCommand command)
    {
        using var refusal = connection.NewReply();
        if (!await TryPlaceReplyAsync(command, refusal))
        {
            connection.Replies.Answer(refusal.Written);
            return;
        }

        while (!connection.Output.Closed && command.Spec.Flags.HasFlag(CommandFlags.PubSub) && services.Node.Channels.IsBehind)
        {
            await Task.Delay(1);
        }

        if (connection.Output.Closed)
        {
            return;
        }

        sink.HasHadLongReply = false;
        connection.Replies.Expect(1);
        invoker.Propose(command, sink);
        if (connection.ReservedReplyBytes > 0 && command.Spec.RunsScript)
        {
            await connection.Replies.WhenDrainedAsync();
            services.ReplyRoom.Scripts.Note(command.Args, sink.HasHadLongReply);
        }
    }

    /// <returns>False after the refusal says that there is no place for the write's reply.</returns>
    private async ValueTask<bool> TryPlaceReplyAsync(PendingCommand command, RespWriter refusal)
    {
        var takenBytes = 0L;
        if (Math.Max(command.Size.Estimate, command.Size.ReplyBytes) > connection.PlainReplyBytesMax && !command.Spec.RunsScript)
        {
            takenBytes = await connection.RunAsync(isSlow: true, () =>
            {
                using var view = reader.OpenView();
                return ReplyEstimate.OfTaken(command.Spec, command.Args, view);
            });
        }

        return (!connection.MayOutgrowOutput || connection.TryPlaceReply(takenBytes, isWhole: false, "ERR", refusal))
            && await connection.TryReserveReplyAsync(Math.Max(command.Size.ReplyBytes, connection.IsOverHttp ? takenBytes : 0), refusal);
    }

    private async ValueTask AnswerAsync(PendingCommand command)
    {
        var spec = command.Spec;
        if (spec is not (ReadCommand or LocalCommand))
        {
            _ = spec.Stats.Calls.Add();
        }

        using var reply = connection.NewReply();
        connection.Replies.Expect(1);
        try
        {
            if (await invoker.TryCatchUpAsync(command, reply))
            {
                await (spec switch
                {
                    AsyncCommand => invoker.RunAsync(command, reply),
                    LocalCommand local => RunLocalAsync(local, command, reply),
                    _ => ReadAsync(command, reply),
                });
            }

            connection.Replies.Deliver(reply.Written, 1);
            connection.Timer.EndReads(spec is AsyncCommand or LocalCommand ? 0 : 1);
        }
        catch (OperationCanceledException)
        {
            // The client went away, or was cut off, in the middle of its reply.
            connection.CloseAfterReply();
            connection.Replies.Deliver([], 1);
        }
    }

    /// <summary>Runs a local command that comes after the writes of others, or that may run again.</summary>
    private async ValueTask RunLocalAsync(LocalCommand local, PendingCommand command, RespWriter reply)
    {
        if (local.IsAfterWrites)
        {
            invoker.AnnounceSubscriptions(command);
        }

        // Redis never refuses SUBSCRIBE, and some clients do not try again after an error: they would hear nothing for ever.
        if (local.IsAfterWrites && await reader.BarrierAsync(reader.Level) is { Outcome.Status: ProposalStatus.Behind })
        {
            connection.Dismiss("this node catches up, and would send old messages");
            connection.CloseAfterReply();
            return;
        }

        if (!reader.IsStillPermitted(local, command.Args, reply))
        {
            return;
        }

        // A message may come as soon as the client has subscribed. It is kept until the reply has left.
        connection.Replies.Stream([]);
        await invoker.RunLocalAsync(command, reply);
    }

    private async ValueTask ReadAsync(PendingCommand command, RespWriter reply)
    {
        if (!await reader.TryPassBarrierAsync(reader.Level, command, reply))
        {
            return;
        }

        if (command.IsSlow)
        {
            // Most calls of the command may be so fast that only some are timed. SLOWLOG and the user's load must not miss this one.
            command.Spec.Stats.LookCloser();
        }

        if (command.IsStreamed || command.Spec is not ReadCommand read)
        {
            await new ChunkedRead(services, connection, reader, command, reply).RunAsync();
            return;
        }

        if (read.CursorAt > 0)
        {
            await CursorFetch.RunAsync(services, command.Args[read.CursorAt].ToArray());
        }

        // A read with a short cut that is not slow is here because no entry can move the clock for it. It needs no thread of its own.
        var isSlow = !read.HasShortCut || command.IsSlow;
        var beganMs = Environment.TickCount64;
        for (var waitedMs = 0L; ; waitedMs = Environment.TickCount64 - beganMs)
        {
            var notReady = await reader.ReadAndSendAsync(view => invoker.Read(command.Spec, command.Args, view, reply, waitedMs), reply, isSlow, command.Queue);
            if (notReady is null || !await new PostponedRead(services, connection, reader, notReady).TryWaitAsync(command, reply))
            {
                return;
            }
        }
    }

    private sealed class DeferredWait : IWait
    {
        // A command that waits for an event, such as BLPOP, ends the barrier itself.
        public bool EndsBarrier => false;

        public ValueTask WaitAsync(Session session) => session.RunPendingAsync();
    }
}
