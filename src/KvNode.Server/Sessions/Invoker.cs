using System.Diagnostics;
using KvNode.Commands.Projections;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Runs one admitted command in a client's name, alone or as a part of a transaction. The caller sees to the order.</summary>
internal sealed class Invoker(SessionServices services, ClientConnection connection, ClientState client, Reader reader, Gate gate)
{
    // The node has applied all writes that were acknowledged before the present command came.
    private bool _hasCaughtUp;

    private bool HasLeader => services.Engine.Status.LeaderId != 0;

    /// <summary>The command waits for other nodes, so it needs <see cref="RunLocalAsync"/>.</summary>
    public bool AsksMembers(CommandSpec command, CommandArgs args) =>
        client.Info.IsAtBalancerPort && command is LocalCommand { AtBalancerPort: { } members } && members.IsNeeded?.Invoke(args) != false;

    public void RunLocal(LocalCommand command, CommandArgs args, RespWriter reply)
    {
        var calls = command.Stats.Calls.Add();
        var began = (calls & command.Stats.UntimedMask) == 0 ? Stopwatch.GetTimestamp() : 0;
        var errors = reply.Errors;
        var cx = new LocalContext(args, reply, services.Node, client);
        var replyAt = reply.Length;
        try
        {
            command.Run(ref cx);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            DamageReply.Write(reply, replyAt, e, command, args);
        }

        services.Stats.NoteSizes(command, args, reply, reply.Length - replyAt);
        if (began != 0 || errors != reply.Errors)
        {
            services.Executor.Account(command, args, began, reply, errors);
        }
    }

    /// <summary>The same outside of a pass, on another thread if it may take long.</summary>
    public async ValueTask RunLocalAsync(PendingCommand command, RespWriter reply)
    {
        if (AsksMembers(command.Spec, command.Args) || ((LocalCommand)command.Spec).Relay?.IsNeeded(services.Node, client.Info, command.Args) == true)
        {
            _ = command.Spec.Stats.Calls.Add();
            await RunAsync(command, reply);
            return;
        }

        var isSlowRead = command.Spec.Routing.IsRepeatable && command.Raw.Length > command.Spec.Routing.PromptBytesMax;
        _ = await (isSlowRead ? connection.ReadAsync(Run, reply, command.Queue) : connection.RunAsync(command.IsSlow, Run, command.Queue));
        if (client.Info.Subscriptions is { IsAheadOfLog: true } subscriptions)
        {
            await subscriptions.FlushAsync(connection.Gone);
        }

        bool Run()
        {
            RunLocal((LocalCommand)command.Spec, command.Args, reply);
            return true;
        }
    }

    /// <summary>Sends the entry that counts a SUBSCRIBE along with its read barrier, so that both take one round trip.</summary>
    public void AnnounceSubscriptions(PendingCommand command)
    {
        if (!command.Spec.Routing.IsForSubscribers || services.Node.Channels.Log is not { } log || client.Subscriptions.HasAnnounced)
        {
            return;
        }

        var topics = SubscribesAhead.TopicsOf(command, services.Table, client);
        if (topics.Length == 0)
        {
            return;
        }

        client.Subscriptions.Announce(topics);
        if (!reader.CanReadLocally)
        {
            log.Wake();
        }
    }

    /// <summary>Applies the acknowledged writes, if the command answers from replicated state.</summary>
    /// <returns>False after the reply says that they forbid the command, or that the node lags behind its leader.</returns>
    public async ValueTask<bool> TryCatchUpAsync(PendingCommand command, RespWriter reply)
    {
        _hasCaughtUp = false;
        if (command.Spec.Routing.EndsWaits)
        {
            await services.PopBarriers.PassAllAsync();
        }

        if (command.Spec.Routing.CatchesUp?.Invoke(command.Args) != true)
        {
            return true;
        }

        var level = reader.Level;
        var isCurrent = await reader.TryCatchUpAsync(level);
        if (!isCurrent && FailsIfBehind(command.Spec))
        {
            var barrier = await reader.BarrierAsync(level);
            isCurrent = barrier.Ok;
            if (!isCurrent && FailsIfBehind(command.Spec))
            {
                services.Proposer.Failures.Answer(reply, barrier.Outcome, command.Spec, command.Args);
                connection.SendAwayAfter(barrier.Outcome);
                return false;
            }
        }

        _hasCaughtUp = isCurrent && level != ReadLevel.Local;
        ConfirmLogin();
        return reader.IsStillPermitted(command.Spec, command.Args, reply);
    }

    /// <summary>Runs an <see cref="AsyncHandler"/> for as long as somebody wants its reply.</summary>
    public async ValueTask RunAsync(PendingCommand command, RespWriter reply, bool isWithinTransaction = false)
    {
        var (errors, replyAt) = (reply.Errors, reply.Length);
        _ = await connection.WithPatienceAsync(async patience =>
        {
            // A move of keys that has begun must not stop half way.
            var gone = command.Spec.ShownFlags.HasFlag(CommandFlags.Write) ? connection.Gone : patience;
            var run = command.Spec is LocalCommand local ? local.AtBalancerPort?.Run ?? local.Relay!.Run : ((AsyncCommand)command.Spec).Run;
            try
            {
                await run(new AsyncContext(command.Args.CopyFrom(0), reply, services.Node, words => RunInnerAsync(command, words), gone)
                {
                    Client = client.Info,
                    Connection = client,
                    IsWithinTransaction = isWithinTransaction,
                });
            }
            catch (IOException e) when (StoreDamage.Explains(e))
            {
                DamageReply.Write(reply, replyAt, e, command.Spec, command.Args);
            }

            return true;
        });
        ConfirmLogin();
        if (!OnlyLooks(command.Spec))
        {
            reader.Shared.Expire();
        }

        if (errors != reply.Errors)
        {
            _ = Interlocked.Increment(ref command.Spec.Stats.Failed);
        }
        else if (reply.Length > replyAt)
        {
            CountIfError(command.Spec, reply.Written[replyAt..]);
        }
    }

    /// <summary>Counts a reply that was made for the session, and that the client gets from it.</summary>
    public void CountIfError(CommandSpec command, ReadOnlySpan<byte> reply)
    {
        if (reply is [(byte)'-', .. var text, (byte)'\r', (byte)'\n'])
        {
            _ = Interlocked.Increment(ref command.Stats.Failed);
            client.Info.CountError(text);
        }
    }

    /// <summary>Runs a read with the rights of the client's user.</summary>
    /// <param name="waitedMs">See <see cref="ReadContext.WaitedMs"/>.</param>
    public void Read(CommandSpec command, CommandArgs sent, StoreReadView view, RespWriter reply, long? waitedMs = null)
    {
        var began = Stopwatch.GetTimestamp();
        var args = client.LogFormOf(command, sent) is { } form ? CommandReader.Parse(form) : sent;
        _ = services.Table.TryFindRow(args, out var spec);
        services.Executor.Read((ReadCommand)spec!, args, view, reply, waitedMs: waitedMs);
        if (command.RunsScript)
        {
            var isLong = Stopwatch.GetElapsedTime(began).TotalMicroseconds > Limits.PromptScriptMicroseconds;
            services.QuickReaders.Note(sent, isLong, mayBePause: true);
        }
    }

    public WriteCost CostOf(CommandSpec spec, CommandArgs args, in CallSize size)
    {
        var isWatched = WriteCost.HasWatchers(services.Store) && IsWatched(spec, args);
        return WriteCost.Of((WriteCommand)spec, args, size, isWatched);
    }

    /// <inheritdoc cref="WriteCost.IsWatched"/>
    public bool IsWatched(CommandSpec spec, CommandArgs args) => WriteCost.IsWatched(spec, args, client.Info.Database, services.Executor.State.Feature<ProjectionSet>());

    /// <summary>Gives a write to the log. The client adds nothing more until it is answered.</summary>
    public void Propose(PendingCommand write, ReplyReceiver sink)
    {
        var form = write.Spec.LogForm is null ? null : client.LogFormOf(write.Spec, write.Args);
        services.Proposer.AddLoneWrite(sink, form ?? write.Raw, CostOf(write.Spec, write.Args, write.Size));
    }

    /// <summary>False: the asynchronous command may wait for an event, or have another node write. The commands behind it must see that.</summary>
    private static bool OnlyLooks(CommandSpec spec) =>
        spec.Flags.HasFlag(CommandFlags.NoAuth) || spec.Flags.HasFlag(CommandFlags.ReadOnly) || (spec.Routing.CatchesUp is not null && !spec.Flags.HasFlag(CommandFlags.Admin));

    /// <summary>A login at a node that lags does not fail, but stays unconfirmed.</summary>
    private bool FailsIfBehind(CommandSpec spec) => spec.Routing.MustCatchUp || (HasLeader && !spec.Routing.ReportsLag && !spec.Flags.HasFlag(CommandFlags.NoAuth));

    private void ConfirmLogin()
    {
        if (_hasCaughtUp)
        {
            connection.Login.ConfirmIfValid();
        }
    }

    /// <summary>Runs a command for one of this connection's that waits, which gets the reply.</summary>
    private async ValueTask<byte[]> RunInnerAsync(PendingCommand outer, byte[][] words)
    {
        // Such a step needs no rights. So the client's own command is checked against all acknowledged changes before the first one.
        if (!_hasCaughtUp && !outer.Spec.Flags.HasFlag(CommandFlags.NoAuth))
        {
            using var refusal = new RespWriter(client.Protocol);
            _hasCaughtUp = await reader.TryPassBarrierAsync(ReadLevel.Linearizable, outer, refusal);
            if (!_hasCaughtUp)
            {
                return refusal.Written.ToArray();
            }
        }

        using var reply = new RespWriter(client.Protocol);
        if (gate.AdmitInner(CommandArgs.Encode(words), reply) is not { } command)
        {
            return reply.Written.ToArray();
        }

        var inner = new InnerReply(services, connection, reader) { MayBePaced = true };
        if (command.Spec is WriteCommand)
        {
            Propose(command, inner);
            return await inner.WaitAsync();
        }

        Invariant.Check(command.Spec is ReadCommand, "a waiting command runs reads and writes only");
        var needsClock = services.Store.HoldsExpiring && !reader.MovesClockAlone && reader.MayBeOld(command);
        if (!needsClock && outer.Spec.Flags.HasFlag(CommandFlags.ReadOnly))
        {
            // It waits for no event, so the barrier above covers all its reads.
            _ = await reader.ReadAsync(view => Read(command.Spec, command.Args, view, reply), accept: null, reply, isSlow: true);
            return reply.Written.ToArray();
        }

        services.Proposer.AddLoneRead(inner, command.Raw, needsClock);
        return await inner.WaitAsync();
    }
}
