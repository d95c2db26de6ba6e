using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides whose snapshot this node takes, and makes a received one its state. The node builds one <see cref="IncomingSnapshot"/> at a time,
/// because each needs the disk for a whole state. Offers can compete: a deposed leader may hang in the middle of its transfer, for example, and
/// would keep its successor's out for ever. A complete snapshot is checked, and installed only if the core still needs it.
/// </summary>
/// <remarks>Any thread, but <see cref="TakeInstall"/> within a turn.</remarks>
#pragma warning disable CA1001 // each connection disposes the incoming snapshot when it ends, and Stop closes the snapshot itself
internal sealed class IncomingTransfers(
    IReplicatedStateMachine machine,
    CoreMailbox core,
    ApplyStage apply,
    SnapshotRoom room,
    TransferNotes notes,
    Action<Exception> fail,
    TimeProvider time,
    CancellationToken stopping)
#pragma warning restore CA1001
{
    private readonly Lock _gate = new();
    private IncomingSnapshot? _incoming;

    // Ends when what was given up before is off the disk. Under the gate.
    private Task _cleared = Task.CompletedTask;

    // All of it that is under way; under the gate.
    private Task _work = Task.CompletedTask;
    private bool _isStopped;

    // Within a turn.
    private Action? _install;
    private Action? _drain;

    /// <summary>Null while no connection brings a snapshot.</summary>
    public TransferProgress? Progress
    {
        get
        {
            lock (_gate)
            {
                return _incoming?.Progress;
            }
        }
    }

    /// <summary>Before the first turn.</summary>
    /// <param name="drain">See <see cref="RaftDriver.Drain"/>.</param>
    public void Attach(Action drain) => _drain = drain;

    /// <summary>A peer offers a snapshot. Null: not wanted now, or not possible. I/O thread.</summary>
    public ISnapshotReceiver? Offer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal)
    {
        refusal = SnapshotVerdict.Refused;
        if (!IsAcceptable(offer))
        {
            return null;
        }

        long needed;
        long spare;
        lock (_gate)
        {
            if (_isStopped)
            {
                return null;
            }

            if (_incoming is { } present)
            {
                if (present.IsOf(from, offer) && present.TryReopen())
                {
                    return present;
                }

                // A leader that hangs in the middle of its transfer must not keep its successor's out.
                var isOvertaken = from != present.From && offer.Term > present.Offer.Term;
                if (!(isOvertaken ? present.TryDisplace() : present.TryGiveUp()))
                {
                    return null;
                }

                Clear(present);
                _incoming = null;
            }

            needed = room.BytesNeededFor(offer);
            spare = room.SpareBytes;
            if (spare >= needed || !_cleared.IsCompleted)
            {
                var meter = new TransferMeter(TransferStage.Receive, from, offer.Position.Index, offer.SizeBytes, time, notes.Inform);
                _incoming = new IncomingSnapshot(from, offer, machine, room, meter, _cleared, BeginInstallAsync, Forget, fail);
                return _incoming;
            }
        }

        if (offer.IsStreamed)
        {
            // The estimate is rather too high, so only the exact size can tell.
            refusal = SnapshotVerdict.NeedsSize;
            return null;
        }

        refusal = SnapshotVerdict.NoRoom;
        room.OnRefused();
        notes.Warn(
            from,
            refusal,
            $"this node stays behind: the state that node {from:x16} sends takes {needed} bytes of disk or more, "
            + $"and {needed - Math.Max(0, spare)} bytes are missing");
        return null;
    }

    /// <inheritdoc cref="ISnapshotTransfers.TakeInstall"/>
    public Action TakeInstall()
    {
        var install = _install;
        Invariant.Check(install is not null);
        _install = null;
        return install;
    }

    /// <summary>Gives up what is half received. No transfer begins any more.</summary>
    /// <returns>Ends when nothing touches the state machine any more, which is soon after the cancellation.</returns>
    public Task Stop()
    {
        lock (_gate)
        {
            if (_incoming is { } present && present.TryDisplace())
            {
                Clear(present);
            }

            _isStopped = true;
            return _work;
        }
    }

    private bool IsAcceptable(in SnapshotOffer offer)
    {
        if (machine.IsStandIn)
        {
            // The log may lack the entries between an older snapshot and the state that it would repair.
            return offer.Position.Index >= machine.Durable.Index;
        }

        // No leader has entries of a term after its own.
        return offer.Position.Term <= offer.Term;
    }

    private Task<SnapshotVerdict> BeginInstallAsync(IncomingSnapshot incoming)
    {
        lock (_gate)
        {
            // One that was displaced, by another or by the end of this node, is being closed already.
            return incoming.TryComplete() ? Begin(Task.Run(() => InstallAsync(incoming))) : Task.FromResult(SnapshotVerdict.Refused);
        }
    }

    private async Task<SnapshotVerdict> InstallAsync(IncomingSnapshot incoming)
    {
        try
        {
            if (!incoming.IsSound())
            {
                return SnapshotVerdict.Damaged;
            }

            if (machine.IsStandIn)
            {
                incoming.Commit();
                notes.Inform($"received a snapshot of entry {incoming.Offer.Position.Index} from node {incoming.From:x16}");
                return SnapshotVerdict.Installed;
            }

            return await OfferToCoreAsync(incoming) ? SnapshotVerdict.Installed : SnapshotVerdict.Refused;
        }
        catch (IOException e) when (e is not Native.SyncFailedException)
        {
            // Before the new state is deleted, which may free the disk.
            return incoming.VerdictOnFailure();
        }
        finally
        {
            incoming.Close();
        }
    }

    /// <summary>True once the state and the log have taken it over; false when it is not needed any more.</summary>
    private async Task<bool> OfferToCoreAsync(IncomingSnapshot incoming)
    {
        var (position, state) = (incoming.Offer.Position, incoming.State);
        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var taken = 0;
        core.Post(core =>
        {
            _install = () =>
            {
                try
                {
                    if (Interlocked.Exchange(ref taken, 1) == 1)
                    {
                        throw new OperationCanceledException("this node stops"); // Before the log is told.
                    }

                    apply.Replace(position.Index, state, incoming.Commit);
                    notes.Inform($"took over a snapshot of entry {position.Index} from node {incoming.From:x16}");
                    done.SetResult(true);
                }
                finally
                {
                    _ = done.TrySetCanceled(); // Unless it is done.
                }
            };
            if (!core.OnSnapshotReceived(incoming.From, incoming.Offer.Term, position, state.Membership))
            {
                _install = null;
                done.SetResult(false);
            }

            _drain!();
        });
        try
        {
            return await done.Task.WaitAsync(stopping);
        }
        catch (OperationCanceledException) when (Interlocked.Exchange(ref taken, 1) == 1)
        {
            return await done.Task; // It was begun: the writer is needed until it ends.
        }
    }

    private void Forget(IncomingSnapshot incoming)
    {
        lock (_gate)
        {
            if (ReferenceEquals(_incoming, incoming))
            {
                _incoming = null;
            }
        }
    }

    /// <summary>Deletes a snapshot that was given up or displaced. Under the gate.</summary>
    private void Clear(IncomingSnapshot ended) => _cleared = Begin(Task.Run(ended.Close));

    /// <summary>Under the gate, and not stopped.</summary>
    private T Begin<T>(T work)
        where T : Task
    {
        _work = Task.WhenAll(_work, work);
        return work;
    }
}
