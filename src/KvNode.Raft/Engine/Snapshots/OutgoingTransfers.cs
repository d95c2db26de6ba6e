using KvNode.Raft.Core;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Brings the whole state to the peers that are behind the leader's log. A snapshot costs a copy of the state, in time and on disk. So peers that
/// need one at the same time share a copy (<see cref="OutgoingSnapshot"/>), which is sent in chunks while it grows. A peer may also refuse, for
/// example because its disk has no room. The same copy is then offered again, after growing pauses: without them the core would ask again at
/// once, and the leader would do nothing but copy its state.
/// </summary>
/// <remarks>Any thread.</remarks>
/// <param name="firstLogIndex">The first entry that the log still has.</param>
internal sealed class OutgoingTransfers(
    string directory,
    IReplicatedStateMachine machine,
    CoreMailbox core,
    IPeerTransport links,
    DiskRoom room,
    Func<ulong> firstLogIndex,
    TransferNotes notes,
    Action<Exception> fail,
    TimeProvider time,
    CancellationToken stopping)
{
    private const string OutgoingPrefix = DataFiles.OutgoingPrefix;

    /// <summary>Wait after a transfer that came to nothing, doubled each time: it costs a copy of the state.</summary>
    private const int BackOffMilliseconds = 100;

    private const int BackOffMillisecondsMax = 2000;

    /// <summary>A peer may refuse a few times, because it has another snapshot or needs none any more.</summary>
    private const int RefusalsBeforeWarning = 10;

    /// <summary>One copy is offered so often; then it is old, and a new one is made.</summary>
    private const int OffersMax = 10;

    /// <summary>The state is measured so often between two offers to a peer without room.</summary>
    private const int LooksInPause = 10;

    private readonly Lock _gate = new();

    // By peer, the position of what it is sent, or one before it.
    private readonly Dictionary<ulong, ulong> _sending = [];

    // By peer, what it is offered or sent.
    private readonly Dictionary<ulong, SnapshotDelivery> _deliveries = [];

    // By peer, attempts in a row that came to nothing.
    private readonly Dictionary<ulong, int> _fruitless = [];

    // One peer at a time looks for a snapshot to share, or opens one. Taken before the gate.
    private readonly Lock _opening = new();

    // The newest snapshot, for the next peer; under _opening.
    private OutgoingSnapshot? _shared;
    private long _copies;

    // All of it that is under way; under the gate.
    private Task _work = Task.CompletedTask;
    private bool _isStopped;
    private DriverView? _view;

    /// <summary>Before the first transfer; removes what an earlier life left behind.</summary>
    public void Attach(DriverView view)
    {
        _view = view;
        if (!Directory.Exists(directory))
        {
            return;
        }

        foreach (var file in Directory.EnumerateFiles(directory))
        {
            if (Path.GetFileName(file).StartsWith(OutgoingPrefix, StringComparison.Ordinal))
            {
                File.Delete(file);
            }
        }
    }

    /// <inheritdoc cref="ISnapshotTransfers.Send"/>
    public void Send(ulong peer, ulong term)
    {
        lock (_gate)
        {
            // A new snapshot is opened later, and so at no earlier position. The log is kept for a shared one already.
            if (!_isStopped && _sending.TryAdd(peer, machine.Durable.Index))
            {
                _work = Task.WhenAll(_work, Task.Run(() => SendAsync(peer, term)));
            }
        }
    }

    /// <inheritdoc cref="ISnapshotTransfers.KeepAfter"/>
    public ulong KeepAfter
    {
        get
        {
            lock (_gate)
            {
                var lowest = ulong.MaxValue;
                foreach (var (_, index) in _sending)
                {
                    lowest = Math.Min(lowest, index);
                }

                return lowest;
            }
        }
    }

    /// <summary>Adds the snapshots that are on their way out.</summary>
    public void ListProgress(List<TransferProgress> into)
    {
        lock (_gate)
        {
            foreach (var delivery in _deliveries.Values)
            {
                if (delivery.Progress is { } progress)
                {
                    into.Add(progress);
                }
            }
        }
    }

    /// <summary>No transfer begins any more.</summary>
    /// <returns>Ends when those under way have ended, which they do soon after the cancellation.</returns>
    public Task Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
            return _work;
        }
    }

    private async Task SendAsync(ulong peer, ulong term)
    {
        var verdict = await TrySendAsync(peer, term);
        var ok = verdict == SnapshotVerdict.Installed;
        var position = default(EntryId);
        var leaving = Task.CompletedTask;
        if (TakeDelivery(peer) is { Snapshot: var snapshot } delivery)
        {
            position = snapshot.Offer.Position;
            if (delivery.IsRead && verdict is SnapshotVerdict.Damaged or SnapshotVerdict.Refused)
            {
                StopSharing(snapshot);
            }

            leaving = snapshot.LeaveAsync(stopping);
        }

        if (!ok)
        {
            // The next copy needs the room of this one.
            await leaving;
        }

        if (verdict is not null)
        {
            await PauseAsync(peer, ok).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            core.Post(core =>
            {
                // At once: what the log is kept for is in one of the two at any time.
                core.ReportSnapshot(peer, position, ok);
                lock (_gate)
                {
                    _ = _sending.Remove(peer);
                }
            });
        }

        await leaving;
    }

    /// <returns>The peer's verdict; 0 if it gave none. Null: this node stops.</returns>
    private async Task<SnapshotVerdict?> TrySendAsync(ulong peer, ulong term)
    {
        try
        {
            var delivery = BeginDelivery(peer, term);
            var offer = delivery.Snapshot.Offer;
            var verdict = await DeliverAsync(delivery, offer);
            if (verdict == SnapshotVerdict.NeedsSize)
            {
                offer = await delivery.MeasureAsync(stopping);
                verdict = await DeliverAsync(delivery, offer);
            }

            NoteVerdict(peer, offer, verdict);
            return verdict;
        }
        catch (IOException e)
        {
            // The core asks again when the peer answers.
            notes.Warn(peer, default, $"node {peer:x16} {NeedOf(term)} and gets no snapshot: {e.Message}");
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return null;
        }
        catch (OperationCanceledException)
        {
            notes.Warn(peer, default, $"node {peer:x16} {NeedOf(term)} and gets no snapshot: it was silent for too long");
        }
        catch (Exception e)
        {
            fail(e);
            return null;
        }

        return default(SnapshotVerdict);
    }

    /// <summary>Shares the snapshot that another peer gets, if the log goes on from there. Otherwise it opens a new one.</summary>
    private SnapshotDelivery BeginDelivery(ulong peer, ulong term)
    {
        SnapshotDelivery delivery;
        var how = ", from the copy that another node gets";
        lock (_opening)
        {
            if (_shared is not { } shared || shared.Offer.Term != term || shared.Offer.Position.Index + 1 < firstLogIndex() || !shared.TryShare())
            {
                // Another attempt at a copy would fill the disk, and so end the transfer that goes without one.
                var path = IsSendingWithoutCopy() ? null : Path.Combine(directory, $"{OutgoingPrefix}{++_copies}");
                var shrinkage = new StateShrinkage(machine);
                _shared = new OutgoingSnapshot(path, machine.OpenSnapshotForPeer(), term, room.Leaving(() => machine.ReservedDiskBytes)) { Shrinkage = shrinkage };
                how = "";
            }

            delivery = new SnapshotDelivery(peer, _shared, time, notes.Inform);
        }

        var index = delivery.Snapshot.Offer.Position.Index;
        lock (_gate)
        {
            (_sending[peer], _deliveries[peer]) = (index, delivery);
        }

        // Once for each time that the peer falls behind, not for each attempt.
        if (FruitlessAttempts(peer) == 0)
        {
            notes.Inform($"node {peer:x16} {NeedOf(term)}: it is sent a snapshot of entry {index}, about {delivery.TotalBytes} bytes{how}");
        }

        return delivery;
    }

    private static string NeedOf(ulong term) => term == SnapshotOffer.RepairTerm ? "repairs its store" : "is behind the log";

    private bool IsSendingWithoutCopy()
    {
        lock (_gate)
        {
            foreach (var delivery in _deliveries.Values)
            {
                if (delivery.Snapshot.IsWithoutCopy)
                {
                    return true;
                }
            }

            return false;
        }
    }

    private SnapshotDelivery? TakeDelivery(ulong peer)
    {
        lock (_gate)
        {
            return _deliveries.Remove(peer, out var delivery) ? delivery : null;
        }
    }

    /// <summary>A peer had no use for these bytes: the next attempt reads the state again.</summary>
    private void StopSharing(OutgoingSnapshot snapshot)
    {
        lock (_opening)
        {
            _shared = _shared == snapshot ? null : _shared;
        }
    }

    /// <summary>Offers it, again and again while the peer refuses it unseen: it is busy with another, or has no room yet.</summary>
    private async Task<SnapshotVerdict> DeliverAsync(SnapshotDelivery delivery, SnapshotOffer offer)
    {
        var peer = delivery.Peer;
        for (var offers = 1; ; offers++)
        {
            delivery.Snapshot.RequireRoom();
            var verdict = await links.SendSnapshotAsync(peer, offer, delivery, stopping);
            if (verdict is not (SnapshotVerdict.Refused or SnapshotVerdict.NoRoom) || delivery.IsRead || offers == OffersMax)
            {
                return verdict;
            }

            NoteVerdict(peer, offer, verdict);
            if (verdict == SnapshotVerdict.Refused)
            {
                await PauseAsync(peer, ok: false);
            }
            else if (await ShrinksDuringPauseAsync(delivery.Snapshot))
            {
                StopSharing(delivery.Snapshot);
                return verdict;
            }

            if (!IsWanted(peer, offer))
            {
                return verdict;
            }
        }
    }

    /// <summary>The pause between two offers to a peer without room.</summary>
    /// <returns>True: it has ended early, because a new snapshot would be smaller.</returns>
    private async Task<bool> ShrinksDuringPauseAsync(OutgoingSnapshot snapshot)
    {
        for (var look = 0; look < LooksInPause; look++)
        {
            await Task.Delay(SnapshotRoom.OfferInterval / LooksInPause, time, stopping);
            if (snapshot.Shrinkage?.HasShrunk() == true)
            {
                return true;
            }
        }

        return false;
    }

    private void NoteVerdict(ulong peer, in SnapshotOffer offer, SnapshotVerdict verdict)
    {
        var what = $"the snapshot of entry {offer.Position.Index}";
        switch (verdict)
        {
            case SnapshotVerdict.Installed:
                notes.Inform($"node {peer:x16} has taken over {what}");
                break;
            case SnapshotVerdict.NoRoom:
                notes.Warn(peer, verdict, $"node {peer:x16} stays behind: its disk has no room for {what}, {offer.SizeBytes} bytes before "
                    + "they are unpacked. Its own log says how many are missing");
                break;
            case SnapshotVerdict.Damaged:
                notes.Warn(peer, verdict, $"node {peer:x16} stays behind: {what} was damaged when it arrived");
                break;
            case SnapshotVerdict.Refused when FruitlessAttempts(peer) >= RefusalsBeforeWarning:
                notes.Warn(peer, verdict, $"node {peer:x16} stays behind: it does not take {what} now");
                break;
        }
    }

    private int FruitlessAttempts(ulong peer)
    {
        lock (_gate)
        {
            return _fruitless.GetValueOrDefault(peer);
        }
    }

    private async Task PauseAsync(ulong peer, bool ok)
    {
        int attempts;
        lock (_gate)
        {
            if (ok)
            {
                _ = _fruitless.Remove(peer);
                return;
            }

            attempts = _fruitless.GetValueOrDefault(peer);
            _fruitless[peer] = attempts + 1;
        }

        await Task.Delay(new Backoff(BackOffMilliseconds, BackOffMillisecondsMax).After(attempts), time, stopping);
    }

    /// <summary>This node leads as it did when it made the copy, and the peer still waits for one no newer.</summary>
    private bool IsWanted(ulong peer, SnapshotOffer offer)
    {
        if (_view is not { Role: RaftRole.Leader } view || view.Term != offer.Term)
        {
            return false;
        }

        foreach (var other in view.Peers)
        {
            if (other.Id == peer)
            {
                return other.State == PeerState.Snapshot && other.PendingSnapshot <= offer.Position.Index;
            }
        }

        return false;
    }
}
