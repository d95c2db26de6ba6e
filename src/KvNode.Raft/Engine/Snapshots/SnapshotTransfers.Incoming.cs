using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>The receiving half: whose offer is taken, and how what was received becomes the state.</summary>
internal sealed partial class SnapshotTransfers
{
    /// <summary>Room that was too little once is tried again after this long, or when it has grown by the margin.</summary>
    private const double RoomMargin = 1.1;

    private static readonly TimeSpan RoomInterval = TimeSpan.FromMinutes(10);

    private Action? _install;

    // Ends when what was given up before is off the disk. Under the gate.
    private Task _cleared = Task.CompletedTask;

    // Bytes of disk for each byte of a snapshot, measured when the disk was full, and when that was. Under the gate.
    private double _unpacked = 1;
    private long _unpackedAt;

    // When an offer was refused for lack of room.
    private long _noRoomAt;

    /// <summary>This node needs the whole state, and has no room for it. A leader offers it again and again. Any thread.</summary>
    public bool HasNoRoom => Volatile.Read(ref _noRoomAt) is not 0 and var at && time.GetElapsedTime(at).TotalMilliseconds < 2 * NoRoomMilliseconds;

    private DiskRoom Room => room;

    private IReplicatedStateMachine Machine => machine;

    /// <summary>A peer offers a snapshot. Null: not wanted now, or not possible. I/O thread.</summary>
    public ISnapshotReceiver? Offer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal)
    {
        refusal = SnapshotVerdict.Refused;

        // No leader has entries of a term after its own.
        if (offer.Position.Term > offer.Term)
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

                _incoming = null;
            }

            if (time.GetElapsedTime(_unpackedAt) > RoomInterval)
            {
                // Something else may have filled the disk then.
                _unpacked = 1;
            }

            needed = (long)(offer.SizeBytes * _unpacked);
            spare = room.SpareBytes;
            if (spare >= needed || !_cleared.IsCompleted)
            {
                return _incoming = new IncomingSnapshot(this, from, offer, _cleared);
            }
        }

        if (offer.IsStreamed)
        {
            // The estimate is rather too high, so only the exact size can tell.
            refusal = SnapshotVerdict.NeedsSize;
            return null;
        }

        refusal = SnapshotVerdict.NoRoom;
        Volatile.Write(ref _noRoomAt, time.GetTimestamp());
        Warn(
            from,
            refusal,
            $"this node stays behind: the state that node {from:x16} sends takes {needed} bytes of disk or more, "
            + $"and {needed - Math.Max(0, spare)} bytes are missing");
        return null;
    }

    /// <inheritdoc/>
    public Action TakeInstall()
    {
        var install = _install;
        Invariant.Check(install is not null);
        _install = null;
        return install;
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
            return !incoming.IsSound() ? SnapshotVerdict.Damaged
                : await OfferToCoreAsync(incoming) ? SnapshotVerdict.Installed
                : SnapshotVerdict.Refused;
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
                    note(false, $"took over a snapshot of entry {position.Index} from node {incoming.From:x16}");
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

            _driver!.Drain();
        });
        try
        {
            return await done.Task.WaitAsync(_stopping.Token);
        }
        catch (OperationCanceledException) when (Interlocked.Exchange(ref taken, 1) == 1)
        {
            return await done.Task; // It was begun: the writer is needed until it ends.
        }
    }

    private TransferMeter BeginMeter(ulong from, SnapshotOffer offer) =>
        new(TransferStage.Receive, from, offer.Position.Index, offer.SizeBytes, time, Inform);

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

    /// <summary>The disk had less room than the offer promised: the next one is measured by what this one took.</summary>
    private void LearnRoom(IncomingSnapshot incoming, long takenBytes)
    {
        lock (_gate)
        {
            _unpacked = RoomMargin * Math.Max(1, (double)takenBytes / Math.Max(1, incoming.HaveBytes));
            _unpackedAt = time.GetTimestamp();
        }
    }

    private void Fail(Exception e) => fail(e);
}
