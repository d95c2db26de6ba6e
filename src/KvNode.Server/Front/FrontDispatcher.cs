using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Takes a client's commands one after the other, and chooses the way of each by its row's <see cref="Crossing"/>.</summary>
/// <remarks>Most join a <see cref="Pipeline"/>, which leaves when the received bytes are used up. Any other command runs alone, after that pipeline.</remarks>
internal sealed class FrontDispatcher(FrontParts front) : IDisposable
{
    private readonly CommandReader _parser = new(front.Session.Services.RespLimits);
    private readonly Pipeline _pipeline = new();
    private readonly FrontGate _gate = new(front);
    private readonly FrontTransaction _transaction = new(front);
    private readonly NodeCalls _node = new(front);
    private FrontSubscriptions? _subscriptions;
    private ReadOnlySequence<byte> _received;

    // The command that runs alone, and one that the gate must see again.
    private PendingCommand? _alone;
    private byte[]? _doubtful;
    private bool _isMuted;

    private enum Step
    {
        Next,

        /// <summary>The pipeline must leave first.</summary>
        Drain,

        NeedMore,

        Close,
    }

    /// <summary>Any thread; about.</summary>
    public long HeldBytes => _parser.HeldBytes + _transaction.HeldBytes + (_subscriptions?.HeldBytes ?? 0) + (_alone?.Raw.Length ?? 0) + (_doubtful?.Length ?? 0);

    /// <summary>Answers all whole commands, and keeps the rest.</summary>
    /// <returns>False: the connection ends.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> TryServeAsync(ReadOnlySequence<byte> received)
    {
        _received = received;
        _gate.HasCaughtUp = false;
        while (true)
        {
            var step = Gather();
            await front.Forwarder.RunAsync(_pipeline, emits: true);
            _pipeline.Dispose();
            if (_doubtful is not null)
            {
                front.Channels.EndIfDismissed();
                await _gate.CatchUpAsync();
            }
            else if (_alone is { } command)
            {
                front.Channels.EndIfDismissed();
                await RunAloneAsync(command);
                if (front.Session.Connection.ClosesAfterReply && !front.Channels.Failures.IsOwnSessionLost)
                {
                    step = Step.Close;
                }
            }

            front.Output.ReleaseOwn();
            if (step != Step.Drain)
            {
                _received = default;
                front.Channels.HasPartialCommand = _parser.BufferedBytes > 0;
                return step == Step.NeedMore;
            }

            if (front.Output.IsFull)
            {
                await front.Output.FlushAsync();
            }
        }
    }

    public void Dispose()
    {
        _subscriptions?.Dispose();
        _node.Dispose();
        _pipeline.Dispose();
        _parser.Dispose();
    }

    private Step Gather()
    {
        front.Channels.FollowLogin();
        _parser.IsOfStranger = !front.Session.Client.IsLoggedIn;
        var step = Step.Next;
        if (_doubtful is { } raw)
        {
            _doubtful = null;
            step = Take(CommandReader.Parse(raw));
        }

        while (step == Step.Next && !_pipeline.IsFull)
        {
            var status = _parser.TryRead(ref _received, out var args);
            if (status == ReadStatus.NeedMore)
            {
                return Step.NeedMore;
            }

            _isMuted = _node.BeginCommand();
            step = status == ReadStatus.Command ? Take(args) : RefuseBytes(status);
        }

        return step == Step.Next ? Step.Drain : step;
    }

    private Step RefuseBytes(ReadStatus status)
    {
        var reply = front.Output.BeginOwn();
        reply.Error(_parser.Error);
        _transaction.Refuse();
        _pipeline.AddAnswered(reply.Written, _isMuted);
        return status == ReadStatus.ProtocolError ? Step.Close : Step.Next;
    }

    private Step Take(CommandArgs sent)
    {
        var reply = front.Output.BeginOwn();
        var args = sent;
        var admission = _gate.Admit(ref args, _transaction.Database, reply, out var spec);
        if (admission == Admission.Doubtful)
        {
            _doubtful = sent.Raw.ToArray();
            return Step.Drain;
        }

        if (admission == Admission.Refused)
        {
            return Refuse(sent[0], reply);
        }

        front.Session.Info.LastCommand = spec!.DisplayName;
        if (!_transaction.IsOpen)
        {
            // CLIENT CACHING speaks of the next command, or of the whole of the next transaction.
            front.Caching = _node.NextCaching;
            _node.NextCaching = [];
        }

        if (_transaction.IsOpen && spec is not (TransactionCommand or LocalCommand { IsNeverQueued: true }))
        {
            _transaction.Enqueue(spec, args, reply);
        }
        else if (!_transaction.TryAnswer(spec, reply) && !TryAnswerSubscriber(spec, args, reply))
        {
            return Route(spec, args);
        }

        _pipeline.AddAnswered(reply.Written, _isMuted);
        return Step.Next;
    }

    private Step Refuse(ReadOnlySpan<byte> name, RespWriter reply)
    {
        // A web page can make a browser send a request here, its body full of commands.
        if (Ascii.EqualsIgnoreCase(name, "POST"u8) || Ascii.EqualsIgnoreCase(name, "Host:"u8))
        {
            throw new FrontClosedException("an HTTP request");
        }

        var isExecute = Ascii.EqualsIgnoreCase(name, "EXEC"u8);
        if (isExecute)
        {
            var error = RespError.ExecRefused(reply.Written[..^2]);
            reply.Reset();
            reply.Error(error);
        }

        _transaction.Refuse();
        _pipeline.AddAnswered(reply.Written, _isMuted);
        if (isExecute && front.Fronts.ClientTable.TryFind("DISCARD"u8, out var discard))
        {
            // A refused EXEC ends the transaction all the same.
            _isMuted = true;
            _alone = new PendingCommand(discard, ChannelWords.Encode(discard.Name));
            return Step.Drain;
        }

        return _gate.MustClose ? Step.Close : Step.Next;
    }

    /// <summary>In RESP2 the reply to a subscriber's PING has the shape of a message. The own session does not know of the subscriptions.</summary>
    private bool TryAnswerSubscriber(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (!front.Messages.IsSubscriber || reply.Protocol != 2 || spec.Name != "PING")
        {
            return false;
        }

        reply.ArrayHeader(2);
        reply.Bulk("pong"u8);
        reply.Bulk(args.Count == 1 ? default : args[1]);
        return true;
    }

    private Step Route(CommandSpec spec, CommandArgs args)
    {
        var crossing = CrossingOf(spec, args);
        if (spec is TransactionCommand { Step: TransactionStep.Execute } && _transaction.TryAddTo(_pipeline, _isMuted))
        {
            return Step.Next;
        }

        if (spec is LocalCommand { IsIndependent: true, Crossing: not (Crossing.Transaction or Crossing.Connection) } && front.Caching.Length == 0)
        {
            _ = _pipeline.Add(new Request { IsLoose = true, IsMuted = _isMuted }, args.Raw);
            return Step.Next;
        }

        var isOfSlot = crossing is Crossing.OneSlot or Crossing.Messages or Crossing.Anchor || crossing.MaySplit;
        // A command that shards would split runs alone also without them, because the first shard may come while it is on its way.
        if (isOfSlot && front.Caching.Length == 0 && spec.Wait?.TryReadTime(args, out _) != true
            && TryMakeRequest(spec, args, out var request, out var keys) && !CrossingRules.Splits(spec, keys))
        {
            _ = _pipeline.Add(request, args.Raw);
            return Step.Next;
        }

        _alone = new PendingCommand(spec, args.Raw.ToArray());
        return Step.Drain;
    }

    private static Crossing CrossingOf(CommandSpec spec, CommandArgs args) => RevisionCommands.IsScript(spec, args) ? Crossing.Scripts : spec.Crossing;

    /// <returns>False: its keys have several slots.</returns>
    private bool TryMakeRequest(CommandSpec spec, CommandArgs args, out Request request, out CallKeys keys)
    {
        var scope = front.Scope;
        keys = CallKeys.Of(spec, args, scope);
        var isSharded = front.Routes.IsSharded;
        request = new Request
        {
            // A script without keys runs where the channels are, because it may publish.
            Slot = keys.Slot ?? scope.Rule.MessageSlot,

            // FT.CURSOR moves its cursor, so it must not run twice.
            IsWrite = spec is not (ReadCommand or LocalCommand { Crossing: not Crossing.Anchor }),
            IsLogged = LostWrites.IsLogged(spec),
            IsLoose = keys.AreLoose,
            IsPlainRead = CallKeys.IsPlainRead(spec) && keys.Slot is not null,
            IsPublish = spec.Routing.Publishes is not null,
            NamesScript = isSharded && FrontTransaction.NamesScript(spec),
            IsMuted = _isMuted,
        };
        return !keys.IsCrossSlot || !isSharded;
    }

    private async ValueTask RunAloneAsync(PendingCommand command)
    {
        front.Output.IsMuted = _isMuted;
        var crossing = CrossingOf(command.Spec, command.Args);
        if (command.Spec.Name == "RESET")
        {
            _transaction.End();
            _subscriptions?.Dispose();
        }

        await (crossing switch
        {
            Crossing.Transaction => _transaction.RunAsync(command),
            Crossing.Subscription => (_subscriptions ??= new FrontSubscriptions(front)).RunAsync(command.Spec, TakeNames(command)),
            Crossing.ShardChannels => ShardChannelCounts.RunAsync(front, command),
            Crossing.Listing => new Listing(front, command).RunAsync(),
            Crossing.Scan => new ShardScan(front, command).RunAsync(),
            Crossing.Count => new AllSlots(front).CountAsync(command),
            Crossing.Prefixes => new AllSlots(front).RankPrefixesAsync(command),
            Crossing.RandomKey => new AllSlots(front).DrawKeyAsync(command),
            Crossing.Deletion => new AllSlots(front).DeleteAsync(command),
            Crossing.Users or Crossing.Functions or Crossing.Settings or Crossing.Scripts when front.Routes.IsSharded => new Broadcast(front, command).RunAsync(),
            Crossing.ScriptLookup when front.Routes.IsSharded => FindScriptsAsync(command),
            Crossing.Report => _node.ReportAsync(command),
            Crossing.OneSlot or Crossing.Messages or Crossing.Anchor => RunInSlotAsync(command),
            _ when crossing.MaySplit => RunInSlotAsync(command),
            _ => _node.RunAsync(command),
        });
        front.Exchange.ReleaseMessages();
        front.Channels.Waits.Advance(Environment.TickCount64);
        _alone = null;
    }

    private async ValueTask FindScriptsAsync(PendingCommand command)
    {
        if (!await ScriptCopies.TryAnswerAsync(front, command))
        {
            _ = await front.Channels.TryWaitAsync(ScriptCopies.SpreadAsync(front.Fronts, command), front.Routes.All);
            await _node.RunAsync(command);
        }
    }

    /// <summary>A command with keys that cannot join a pipeline: it blocks, follows CLIENT CACHING, or has several slots.</summary>
    private async ValueTask RunInSlotAsync(PendingCommand command)
    {
        var spec = command.Spec;
        var isWhole = TryMakeRequest(spec, command.Args, out var request, out var keys);
        if (isWhole && CrossingRules.Splits(spec, keys) && front.Caching.Length == 0)
        {
            var reply = await front.AskAsync(request, command.Raw);
            if (reply.AsSpan().StartsWith("-CROSSSLOT "u8) && front.Routes.IsSharded)
            {
                await RunInSlotAsync(command);
            }
            else
            {
                front.Output.Reply(reply);
            }
        }
        else if (isWhole)
        {
            var milliseconds = 0L;
            using var wait = front.Channels.Blocked = spec.Wait?.TryReadTime(command.Args, out milliseconds) == true ? new BlockedWait(front.Session, milliseconds) : null;
            await front.ForwardAsync(request, command.Raw);
            front.Channels.Blocked = null;
        }
        else if (CrossingRules.RefusalOfKeys(spec, command.Args, front.Scope, keys) is { } refusal)
        {
            front.Refuse(refusal);
        }
        else
        {
            await new SplitCalls(front).RunAsync(command, request.IsLoose);
        }
    }

    /// <summary>The names of a SUBSCRIBE, with those of the same commands that follow it. A client that connects again sends thousands.</summary>
    private List<byte[]> TakeNames(PendingCommand command)
    {
        List<byte[]> names = [.. command.Args.CopyFrom(1)];
        var client = front.Session.Client;
        var mayJoin = FrontSubscriptions.Subscribes(command.Spec) && front.Fronts.Users.AreEqual && front.Session.Services.Executor.State.ClientRenames is null;
        ArgRange[] ranges = [];
        while (mayJoin && CommandReader.TryParse(_received.FirstSpan, ref ranges, out var next, out var bytes) && next.Count > 1
            && Ascii.EqualsIgnoreCase(next[0], command.Spec.Name) && client.Check(command.Spec, next, out _) == Denial.None)
        {
            names.AddRange(next.CopyFrom(1));
            _received = _received.Slice(bytes);
        }

        return names;
    }
}
