using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>A client's way from WATCH and MULTI to EXEC. The front queues the commands itself, because only their keys name the shard.</summary>
/// <remarks><see cref="TransactionKeys"/> decides whether it runs. Without other shards it always does.</remarks>
internal sealed class FrontTransaction(FrontParts front)
{
    private static readonly byte[] Exec = ChannelWords.Encode("EXEC");

    private List<PendingCommand>? _queued;
    private TransactionKeys _transaction;
    private bool _isRefused;

    // The session that holds the WATCH.
    private ShardChannel? _watching;
    private bool _isWatchLost;

    public bool IsOpen => _queued is not null;

    /// <summary>The one that the client's next command speaks of, also after a queued SELECT.</summary>
    public int Database => (IsOpen ? _transaction.Database : null) ?? front.Session.Info.Database;

    public long HeldBytes { get; private set; }

    private bool HasWatch => _watching is not null || _isWatchLost || _transaction.HasWatch;

    private CallKeys Keys => _transaction.Keys;

    /// <summary>A command was refused. After MULTI, EXEC will run no other one.</summary>
    public void Refuse() => _isRefused = IsOpen;

    /// <summary>Queues a command, and writes the reply.</summary>
    public void Enqueue(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (spec.Flags.HasFlag(CommandFlags.NoMulti))
        {
            reply.Error("ERR Command not allowed inside a transaction"u8);
        }
        else if (spec.Crossing == Crossing.Subscription || spec.Name is "CLIENT|REPLY" or "CLIENT|TRACKING")
        {
            RespError.Say(reply, CrossingRules.InTransaction(spec));
        }
        else if (front.Routes.IsSharded && _transaction.RefusalToQueue(spec, args, front.Scope) is { } refusal)
        {
            RespError.Say(reply, refusal);
        }
        else if (HeldBytes + args.Raw.Length > front.Session.Services.RespLimits.CommandBytesMax)
        {
            reply.Error("ERR the transaction is longer than the allowed maximum"u8);
        }
        else
        {
            _queued!.Add(new PendingCommand(spec, args.Raw.ToArray()));
            _transaction.Add(spec, args, front.Scope, DatabaseNumber.CountFor(front.Session.Services.Node, front.Session.Info));
            HeldBytes += args.Raw.Length + FrontLimits.QueuedCommandBytes;
            front.Session.Info.QueuedCommands = _queued.Count;
            reply.Raw("+QUEUED\r\n"u8);
            return;
        }

        Refuse();
    }

    /// <summary>Takes a step that needs no shard, and writes its reply.</summary>
    /// <returns>False: it is for <see cref="TryAddTo"/> or <see cref="RunAsync"/>.</returns>
    public bool TryAnswer(CommandSpec spec, RespWriter reply)
    {
        switch (((spec as TransactionCommand)?.Step, IsOpen))
        {
            case (TransactionStep.Begin, false):
                _queued = [];
                front.Session.Info.QueuedCommands = 0;
                reply.Ok();
                break;
            case (TransactionStep.Begin, true):
                reply.Error("ERR MULTI calls can not be nested"u8);
                break;
            case (TransactionStep.Watch, true):
                reply.Error("ERR WATCH inside MULTI is not allowed"u8);
                break;
            case (TransactionStep.Execute, false):
                reply.Error("ERR EXEC without MULTI"u8);
                break;
            case (TransactionStep.Discard, false):
                reply.Error("ERR DISCARD without MULTI"u8);
                break;
            default:
                return false;
        }

        _ = spec.Stats.Calls.Add();
        return true;
    }

    /// <summary>EXEC of the usual transaction, which goes to one shard among the other commands of its pipeline.</summary>
    /// <returns>False: it is for <see cref="RunAsync"/>.</returns>
    public bool TryAddTo(Pipeline pipeline, bool isMuted)
    {
        var isUsual = !HasWatch && !_isRefused && (Keys is { IsCrossSlot: false, Slot: not null } || !front.Routes.IsSharded)
            && !_queued!.Exists(static command => command.Spec.Crossing is Crossing.Connection or Crossing.Report || NamesScript(command.Spec));
        if (isUsual)
        {
            Add(pipeline, Keys.Slot ?? Request.NoSlot, isMuted);
            End();
        }

        return isUsual;
    }

    /// <summary>WATCH, UNWATCH, DISCARD, or any other EXEC.</summary>
    public async ValueTask RunAsync(PendingCommand command)
    {
        switch ((command.Spec as TransactionCommand)?.Step)
        {
            case TransactionStep.Watch:
                await WatchAsync(command);
                return;
            case TransactionStep.Execute:
                await ExecuteAsync();
                break;
            default:
                _ = command.Spec.Stats.Calls.Add();
                front.Output.Reply("+OK\r\n"u8);
                break;
        }

        End();
    }

    /// <summary>Forgets the queued commands and the watched keys. No reply may be due if there are watched keys.</summary>
    public void End()
    {
        if (_watching is { } channel)
        {
            channel.IsWatching = false;
            channel.SendSetup(ChannelWords.UnwatchCommand);
            channel.Flush();
        }

        _queued = null;
        _transaction = default;
        _isRefused = false;
        _watching = null;
        _isWatchLost = false;
        HeldBytes = 0;
        front.Session.Info.QueuedCommands = -1;
    }

    public static bool NamesScript(CommandSpec spec) => spec.Name is "EVALSHA" or "EVALSHA_RO";

    private void Add(Pipeline pipeline, int slot, bool isMuted)
    {
        var request = new Request
        {
            Slot = slot,
            IsWrite = _queued!.Exists(static command => command.Spec is not ReadCommand),

            // Its commands about the node and the connection run only after the logged ones.
            IsLogged = _queued.Exists(static command => LostWrites.IsLogged(command.Spec)),
            IsLoose = Keys.AreLoose && _queued.TrueForAll(static command => command.Spec.HasKeys),
            IsMuted = isMuted,
            LeadingReplies = _queued.Count + 1 + (front.Caching.Length > 0 ? 1 : 0),
        };
        using var commands = new RespWriter();
        commands.Raw(front.Caching);
        commands.Raw(ChannelWords.MultiCommand);
        _queued.ForEach(command => commands.Raw(command.Raw));
        _ = pipeline.Add(request, Exec, commands.Written);
    }

    private async ValueTask WatchAsync(PendingCommand command)
    {
        var keys = CallKeys.Of(command.Spec, command.Args, front.Scope);
        if (front.Routes.IsSharded && _transaction.AddWatch(command.Spec, command.Args, front.Scope) is { } refusal)
        {
            front.Refuse(refusal);
            return;
        }

        using var pipeline = new Pipeline();
        _ = pipeline.Add(new Request { Slot = keys.Slot!.Value }, command.Raw);
        await front.Forwarder.RunAsync(pipeline, emits: false);
        if (pipeline.ReplyOf(0).Span[0] == '+')
        {
            // The session with the earlier keys has lost its link or their slot.
            if (_watching is { } earlier && earlier != pipeline.ChannelOf(0))
            {
                End();
                _isWatchLost = true;
            }

            _watching = pipeline.ChannelOf(0)!;
            _watching.IsWatching = true;
        }

        front.Output.Reply(pipeline.ReplyOf(0).Span);
    }

    private async ValueTask ExecuteAsync()
    {
        var (isSharded, rule) = (front.Routes.IsSharded, front.Scope.Rule);
        if (_isRefused)
        {
            front.Output.Reply("-EXECABORT Transaction discarded because of previous errors.\r\n"u8);
        }
        else if (isSharded && _transaction.RefusalToExecute(rule) is { } refusal)
        {
            front.Refuse(refusal);
        }
        else if (isSharded && Keys.IsCrossSlot && !_transaction.MayWrite)
        {
            await new SplitCalls(front).ReadAsync(_queued!, Keys.AreLoose, isTransaction: true);
        }
        else if (isSharded && Keys.IsCrossSlot)
        {
            await BringScriptsAsync(slot: null);
            await new SplitCalls(front).WriteAsync(_queued!);
        }
        else
        {
            var slot = _transaction.SlotIn(rule);
            await BringScriptsAsync(slot);
            await ExecuteInSlotAsync(slot ?? Request.NoSlot);
        }
    }

    private async ValueTask ExecuteInSlotAsync(int slot)
    {
        using var pipeline = new Pipeline();
        Add(pipeline, slot, front.Output.IsMuted);

        // After a SELECT the front must see whether the transaction has run.
        var emits = _transaction.Database is null;
        if (!HasWatch)
        {
            await front.Forwarder.RunAsync(pipeline, emits);
        }
        else if (!_isWatchLost && _watching is { End.IsClosed: false } channel)
        {
            // Only the session with the watch may run it. If that has gone, or the slot has left it, a watched key may have changed.
            front.Exchange.Send(pipeline, 0, channel);
            channel.Flush();
            await front.Exchange.CollectAsync(pipeline, 0, 1, emits);
            if (pipeline[0].IsAbortedAsOwnerless)
            {
                // A removed shard knows no owner of the watched slot, so it cannot answer MOVED.
                pipeline[0].Fate = Fate.Refused;
            }
        }

        FollowSelect(pipeline);
        front.Exchange.EmitAnswered(pipeline, 1);
        if (pipeline[0] is { Fate: Fate.Lost, IsWrite: true })
        {
            front.Refuse(FrontErrors.Unknown);
        }
        else if (pipeline[0].Fate != Fate.Answered)
        {
            var reply = front.Output.BeginOwn();
            reply.NullArray();
            front.Output.Reply(reply.Written);
        }
    }

    /// <summary>A SELECT within the transaction has changed the session that ran it, and must change the client's own too.</summary>
    private void FollowSelect(Pipeline executed)
    {
        if (_transaction.Database is not { } database || executed.ChannelOf(0) is not { } channel)
        {
            return;
        }

        channel.Database = null;
        if (executed[0].Fate == Fate.Lost || executed.ReplyOf(0).Span.StartsWith("-UNKNOWN "u8))
        {
            throw new FrontClosedException("it is not known whether its SELECT has run");
        }

        if (executed[0].Fate == Fate.Answered && executed.ReplyOf(0).Span is [(byte)'*', not (byte)'-', ..])
        {
            front.Session.Client.SelectDatabase(database);
        }
    }

    /// <summary>A NOSCRIPT within the transaction would come too late for the front to mend it.</summary>
    /// <param name="slot">Null: each script runs in the slot of its own keys.</param>
    private async ValueTask BringScriptsAsync(int? slot)
    {
        var calls = _queued!.Where(command => front.Routes.IsSharded && NamesScript(command.Spec))
            .Select(command => (Name: command.Args[1].ToArray(), Shard: front.Routes.OwnerOf(slot ?? CallKeys.Of(command.Spec, command.Args, front.Scope).Slot!.Value)));
        foreach (var (name, shard) in calls.DistinctBy(static call => (Convert.ToHexString(call.Name), call.Shard)).ToArray())
        {
            _ = await front.Channels.TryWaitAsync(ScriptCopies.TryBringAsync(front.Fronts, name, [shard]), front.Routes.All);
        }
    }
}
