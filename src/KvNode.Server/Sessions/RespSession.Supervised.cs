namespace KvNode.Server.Sessions;

// Commands that a monitor sees, that a pause holds up, that the store has no room for, whose replies the client does not want or caches.
// Other commands do not pay for it: a pass asks once whether there is any of this.
internal sealed partial class RespSession : IMonitor
{
    private ReplyMode _replyMode;

    // A command that a pause holds up, or that waits until the node has caught up, as raw RESP.
    private byte[]? _held;
    private ArgRange[] _heldRanges = [];
    private bool _mustCatchUp;

    // The node has caught up since it received the last bytes.
    private bool _hasCaughtUp;

    public void Monitor()
    {
        if (!Info.IsMonitor)
        {
            Info.IsMonitor = true;
            _services.Node.Monitors.Add(this);
        }
    }

    public void EndMonitor()
    {
        if (Info.IsMonitor)
        {
            _services.Node.Monitors.Remove(this);
            Info.IsMonitor = false;
        }
    }

    public void Push(ReadOnlySpan<byte> line) => _replies.Push(line);

    /// <summary>Nothing is outstanding.</summary>
    public void SetReplies(ReplyMode mode)
    {
        if (mode == _replyMode)
        {
            return;
        }

        // The replies before this one are sent or dropped as it was then.
        SendReply();
        _replyMode = mode == ReplyMode.SkipNext && _replyMode == ReplyMode.Off ? ReplyMode.Off : mode;
        _output.IsMuted = _replyMode != ReplyMode.On;
        EndTurn();
    }

    public void EndTurn() => _turnBegan = 0;

    /// <summary>This node's state refuses a command, but an acknowledged write may have allowed it: ACL SETUSER or REPLICAOF NO ONE, say.</summary>
    /// <returns>True when the command runs again after the node has caught up.</returns>
    private bool TryHoldRefused(CommandArgs args)
    {
        _mustCatchUp = !_hasCaughtUp && _replyMode == ReplyMode.On && !_services.Engine.CanReadLocally(ReadLevel);
        _held = _mustCatchUp ? args.Raw.ToArray() : null;
        return _mustCatchUp;
    }

    private async ValueTask WaitForHeldAsync()
    {
        if (_mustCatchUp)
        {
            await _services.Engine.CatchUpAsync(ReadLevel);
            (_mustCatchUp, _hasCaughtUp) = (false, true);
            return;
        }

        // A write of a client that has gone would come over those of others.
        _ = await _services.Node.Pause.WaitAsync(_ended.Token);
    }

    /// <summary>Whether the commands of the next pass are supervised.</summary>
    private bool BeginSupervision()
    {
        if (_replyMode is ReplyMode.Skipping or ReplyMode.Confirming)
        {
            // The command has been answered: a pass that runs one waits for its reply.
            _output.IsMuted = _replyMode == ReplyMode.Confirming;
            _replyMode = _output.IsMuted ? ReplyMode.Off : ReplyMode.On;
        }

        var node = _services.Node;
        return _replyMode != ReplyMode.On || _held is not null || node.Pause.IsOn || node.Monitors.Any || node.IsFull || IsTracking || _services.Executor.State.IsReadOnly;
    }

    private ref partial struct Pass
    {
        /// <summary>Runs the command that was held up, if there is one.</summary>
        private Turn RunHeld()
        {
            if (_session._held is not { } raw)
            {
                return Turn.Next;
            }

            _session._held = null;
            _ = CommandReader.TryParse(raw, ref _session._heldRanges, out var args, out _);
            return DispatchSupervised(args);
        }

        private Turn DispatchSupervised(CommandArgs args)
        {
            var node = _services.Node;
            if (_services.Table.TryFindForClients(args, out var spec) && !spec.ArityFits(args.Count))
            {
                // It is refused anyway.
                spec = null;
            }

            if (spec is not null && node.Pause.Holds(Writes(spec)))
            {
                _session._held = args.Raw.ToArray();
                return Turn.Full;
            }

            if (spec is not null && Refusal(spec, args) is { IsEmpty: false } refusal)
            {
                if (_session.TryHoldRefused(args))
                {
                    return Turn.Full;
                }

                _ = Interlocked.Increment(ref spec.Stats.Rejected);
                _reply.Error(refusal);
                _session._transaction.Refuse();
                _session.ShowTransaction();
                return Turn.Next;
            }

            var confirms = _session._replyMode != ReplyMode.On && spec is { IsForSubscribers: true } && spec.Flags.HasFlag(CommandFlags.PubSub);
            if (confirms)
            {
                if (_reply.Length > 0 || !Direct)
                {
                    // The replies before this one are dropped first.
                    _session._held = args.Raw.ToArray();
                    return Turn.Full;
                }

                _session._replyMode = _session._replyMode == ReplyMode.Off ? ReplyMode.Confirming : ReplyMode.On;
                _session._output.IsMuted = false;
            }

            // The buffer that the words lie in may be gone after the command.
            var words = spec is not null && node.Monitors.Any ? Monitors.Describe(spec, args) : null;
            var skips = _session._replyMode == ReplyMode.SkipNext;
            _session._replyMode = skips ? ReplyMode.Skipping : _session._replyMode;
            _session.BeginTrackedCommand();
            var turn = Dispatch(args);
            if (words is not null && !_session._mustCatchUp)
            {
                node.Monitors.Show(_session.Info, words);
            }

            var waits = skips || confirms || (_session.IsTracking && !Direct && spec is not null && MayRead(spec));
            return waits && turn is not (Turn.Deferred or Turn.Close) ? Turn.Full : turn;
        }

        /// <summary>Why the state of the node does not allow a command now; empty: it does.</summary>
        private readonly ReadOnlySpan<byte> Refusal(CommandSpec spec, CommandArgs args)
        {
            var node = _services.Node;
            if (_services.Executor.State.IsReadOnly && spec.ShownFlags.HasFlag(CommandFlags.Write))
            {
                return RespError.ReadOnlyReplica;
            }

            return node.IsFull && (spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace) || TakesSpaceWithin(spec, args)) ? RespError.OutOfMemory : default;
        }

        /// <summary>Nothing tells a script within another command that there is no space.</summary>
        private readonly bool TakesSpaceWithin(CommandSpec spec, CommandArgs args) => spec.InnerCommandAt > 0
            && _services.Table.TryFindForClients(args.From(spec.InnerCommandAt), out var inner)
            && (inner.Flags.HasFlag(CommandFlags.DenyOutOfSpace) || (inner is WriteCommand && inner.Acl.HasFlag(AclCategories.Scripting)));

        /// <summary>Redis holds up scripts and messages too: they may reach its replicas.</summary>
        private readonly bool Writes(CommandSpec spec) => (spec.Flags & ~spec.HiddenFlags).HasFlag(CommandFlags.Write)
            || (spec is WriteCommand && spec.Acl.HasFlag(AclCategories.Scripting) && spec.KeyCountAt > 0)
            || (spec is TransactionCommand { Step: TransactionStep.Execute } && _session._transaction.HasWrites);
    }
}
