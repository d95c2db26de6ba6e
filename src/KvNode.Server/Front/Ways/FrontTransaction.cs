using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>A client's way from WATCH and MULTI to EXEC. The front queues the commands itself, because only their keys name the shard.</summary>
/// <remarks>A transaction needs one slot, even if one shard has all its keys, so that no move breaks it. Reads and loose keys are the exceptions.</remarks>
internal sealed class FrontTransaction(FrontParts front)
{
    private static readonly byte[] Exec = ChannelWords.Encode("EXEC");

    private List<PendingCommand>? _queued;
    private CallKeys _keys;
    private bool _isRefused;

    // The session that holds the WATCH, and the slot of its keys. Without other shards there is no slot.
    private ShardChannel? _watching;
    private int? _watchedSlot;
    private bool _isWatchLost;
    private bool _isWatchCrossSlot;

    public bool IsOpen => _queued is not null;

    public long HeldBytes { get; private set; }

    private bool HasWatch => _watching is not null || _isWatchLost || _isWatchCrossSlot;

    /// <summary>A command was refused. After MULTI, EXEC will run no other one.</summary>
    public void Refuse() => _isRefused = IsOpen;

    /// <summary>Queues a command, and writes the reply.</summary>
    public void Enqueue(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        var isAllowed = spec.Crossing is Crossing.Node or Crossing.Connection or Crossing.OneSlot or Crossing.Messages or Crossing.Report or Crossing.Transaction
            || spec.Crossing.MaySplit || (!front.Routes.IsSharded && spec.Crossing != Crossing.Subscription);
        if (spec.Flags.HasFlag(CommandFlags.NoMulti))
        {
            reply.Error("ERR Command not allowed inside a transaction"u8);
        }
        else if (!isAllowed || spec.Name is "CLIENT|REPLY" or "CLIENT|TRACKING")
        {
            RespError.Say(reply, FrontErrors.InTransaction(spec));
        }
        else if (front.Routes.IsSharded && spec.ShardRefusal?.Invoke(args) is { } refusal)
        {
            // Its shard would refuse it only at EXEC, while the other parts of a split transaction run.
            RespError.Say(reply, refusal);
        }
        else if (HeldBytes + args.Raw.Length > front.Session.Services.RespLimits.CommandBytesMax)
        {
            reply.Error("ERR the transaction is longer than the allowed maximum"u8);
        }
        else
        {
            _queued!.Add(new PendingCommand(spec, args.Raw.ToArray()));
            _keys.Add(spec, args, front.LooseKeys);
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
        var isUsual = !HasWatch && !_isRefused && (_keys is { IsCrossSlot: false, Slot: not null } || !front.Routes.IsSharded)
            && !_queued!.Exists(static command => command.Spec.Crossing is Crossing.Connection or Crossing.Report || NamesScript(command.Spec));
        if (isUsual)
        {
            Add(pipeline, _keys.Slot ?? Request.NoSlot, isMuted);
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
        _keys = default;
        _isRefused = false;
        _watching = null;
        _watchedSlot = null;
        _isWatchLost = false;
        _isWatchCrossSlot = false;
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
            IsLoose = _keys.AreLoose && _queued.TrueForAll(static command => command.Spec.HasKeys),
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
        var keys = CallKeys.Of(command.Spec, command.Args, front.LooseKeys);
        if (front.Routes.IsSharded && (keys.IsCrossSlot || keys.Slot != (_watchedSlot ??= keys.Slot)))
        {
            // A client that ignores this error must not write without its watch.
            _isWatchCrossSlot = true;
            front.Refuse(FrontErrors.CrossSlot);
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
        var queued = _queued!;
        var isSharded = front.Routes.IsSharded;
        var slot = _keys.Slot ?? _watchedSlot;
        var isPublishing = queued.Exists(static command => command.Spec.Crossing == Crossing.Messages || ScriptCommands.RunsScript(command.Spec));
        slot ??= isPublishing ? 0 : null;
        if (_isRefused)
        {
            front.Output.Reply("-EXECABORT Transaction discarded because of previous errors.\r\n"u8);
        }
        else if (isSharded && slot is not null && queued.Find(static command => command.Spec.Crossing is Crossing.Connection or Crossing.Report) is { } ofNode)
        {
            front.Refuse($"EXECABORT Transaction discarded because of: {FrontErrors.InTransaction(ofNode.Spec)}");
        }
        else if (isSharded && (_isWatchCrossSlot || (_watchedSlot is { } watched && (_keys.IsCrossSlot || slot != watched))))
        {
            front.Refuse(FrontErrors.CrossSlot);
        }
        else if (isSharded && _keys.IsCrossSlot)
        {
            await ExecuteOverSlotsAsync(queued);
        }
        else
        {
            await BringScriptsAsync(queued);
            await ExecuteInSlotAsync(slot ?? Request.NoSlot);
        }
    }

    private async ValueTask ExecuteInSlotAsync(int slot)
    {
        using var pipeline = new Pipeline();
        Add(pipeline, slot, front.Output.IsMuted);
        if (!HasWatch)
        {
            await front.Forwarder.RunAsync(pipeline, emits: true);
            return;
        }

        // Only the session with the watch may run it. If that has gone, or the slot has left it, a watched key may have changed.
        if (!_isWatchLost && _watching is { End.IsClosed: false } channel)
        {
            front.Exchange.Send(pipeline, 0, channel);
            channel.Flush();
            await front.Exchange.CollectAsync(pipeline, 0, 1, emits: true);
            front.Exchange.EmitAnswered(pipeline, 1);
        }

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

    private async ValueTask ExecuteOverSlotsAsync(List<PendingCommand> queued)
    {
        if (!queued.TrueForAll(command => command.Spec.HasKeys && (command.Spec.Crossing.MaySplit || CallKeys.Of(command.Spec, command.Args, front.LooseKeys) is
            { IsCrossSlot: false, Slot: not null })))
        {
            front.Refuse(FrontErrors.CrossSlot);
        }
        else if (queued.TrueForAll(static command => CallKeys.IsPlainRead(command.Spec)))
        {
            await new SplitCalls(front).ReadAsync(queued, _keys.AreLoose);
        }
        else if (_keys.AreLoose)
        {
            await BringScriptsAsync(queued);
            await new SplitCalls(front).WriteAsync(queued);
        }
        else
        {
            front.Refuse(FrontErrors.NotLoose);
        }
    }

    /// <summary>A NOSCRIPT within the transaction would come too late for the front to mend it.</summary>
    private async ValueTask BringScriptsAsync(List<PendingCommand> queued)
    {
        var calls = queued.Where(command => front.Routes.IsSharded && NamesScript(command.Spec))
            .Select(command => (Name: command.Args[1].ToArray(), Shard: front.Routes.OwnerOf(_keys.IsCrossSlot ? ClusterSlots.Of(command.Spec, command.Args) : _keys.Slot ?? 0)));
        foreach (var (name, shard) in calls.DistinctBy(static call => (Convert.ToHexString(call.Name), call.Shard)).ToArray())
        {
            _ = await front.Channels.WaitAsync(ScriptCopies.TryBringAsync(front.Fronts, name, [shard]));
        }
    }
}
