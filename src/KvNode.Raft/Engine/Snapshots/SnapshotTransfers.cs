using KvNode.Raft.Core;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Snapshots between nodes. The sender makes one copy for all peers that need one (<see cref="OutgoingSnapshot"/>), and sends it in
/// chunks while it grows. The receiver builds them into a state beside the present one as they come, checks the whole, and installs it
/// when the core says so. Memory stays the same whatever the size.
/// </summary>
internal sealed partial class SnapshotTransfers(
    string directory,
    IReplicatedStateMachine machine,
    CoreMailbox core,
    ApplyStage apply,
    IPeerTransport links,
    DiskRoom room,
    Action<bool, string> note,
    Action<Exception> fail,
    TimeProvider time) : ISnapshotTransfers, IAsyncDisposable
{
    private const string OutgoingPrefix = "outgoing-";

    /// <summary>Wait after a transfer that came to nothing, doubled each time: it costs a copy of the state.</summary>
    private const int BackOffMilliseconds = 100;

    private const int BackOffMillisecondsMax = 2000;

    /// <summary>Wait before a peer without room is asked again.</summary>
    private const int NoRoomMilliseconds = 10_000;

    /// <summary>A peer may refuse a few times, because it has another snapshot or needs none any more.</summary>
    private const int RefusalsBeforeWarning = 10;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    /// <summary>One copy is offered so often; then it is old, and a new one is made.</summary>
    private const int OffersMax = 10;

    private readonly Lock _gate = new();

    // By peer, the position of what it is sent, or one before it.
    private readonly Dictionary<ulong, ulong> _sending = [];

    // By peer, what it is offered or sent.
    private readonly Dictionary<ulong, SnapshotDelivery> _deliveries = [];

    // By peer, attempts in a row that came to nothing.
    private readonly Dictionary<ulong, int> _fruitless = [];
    private readonly Dictionary<(ulong Peer, SnapshotVerdict Reason), long> _warnedAt = [];
    private readonly CancellationTokenSource _stopping = new();

    // One peer at a time looks for a snapshot to share, or opens one. Taken before the gate.
    private readonly Lock _opening = new();

    // The newest snapshot, for the next peer; under _opening.
    private OutgoingSnapshot? _shared;
    private long _copies;

    // All of it that is under way; under the gate.
    private Task _work = Task.CompletedTask;
    private bool _isStopped;
    private IncomingSnapshot? _incoming;
    private RaftDriver? _driver;

    /// <summary>The first entry that the log still has. Any thread.</summary>
    public Func<ulong> FirstLogIndex { get; init; } = static () => 1;

    /// <summary>The snapshots that are on their way out or in. Any thread.</summary>
    public IReadOnlyList<TransferProgress> Progress
    {
        get
        {
            var all = new List<TransferProgress>();
            lock (_gate)
            {
                foreach (var delivery in _deliveries.Values)
                {
                    Add(delivery.Progress);
                }

                Add(_incoming?.Progress);
            }

            return all;

            void Add(TransferProgress? progress)
            {
                if (progress is { } known)
                {
                    all.Add(known);
                }
            }
        }
    }

    /// <summary>Before the first transfer; removes what an earlier life left behind.</summary>
    public void Attach(RaftDriver driver)
    {
        _driver = driver;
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

    /// <inheritdoc/>
    public void Send(ulong peer, ulong term)
    {
        lock (_gate)
        {
            // A new snapshot is opened later, and so at no earlier position. The log is kept for a shared one already.
            if (!_isStopped && _sending.TryAdd(peer, machine.Durable.Index))
            {
                _ = Begin(Task.Run(() => SendAsync(peer, term)));
            }
        }
    }

    /// <inheritdoc/>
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

            leaving = snapshot.LeaveAsync(_stopping.Token);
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
            var delivery = BeginDelivery(peer, term, mustNamePeer: false);
            var offer = delivery.Snapshot.Offer;
            var verdict = await DeliverAsync(delivery, offer);
            if (verdict == SnapshotVerdict.NeedsSize)
            {
                // A node of release 1.0.0 also refuses a snapshot that is older than its membership.
                if (!delivery.Snapshot.Names(peer))
                {
                    await TakeDelivery(peer)!.Snapshot.LeaveAsync(_stopping.Token);
                    delivery = BeginDelivery(peer, term, mustNamePeer: true);
                }

                offer = await delivery.MeasureAsync(_stopping.Token);
                verdict = await DeliverAsync(delivery, offer);
            }

            NoteVerdict(peer, offer, verdict);
            return verdict;
        }
        catch (IOException e)
        {
            // The core asks again when the peer answers.
            Warn(peer, default, $"node {peer:x16} is behind the log and gets no snapshot: {e.Message}");
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            return null;
        }
        catch (OperationCanceledException)
        {
            Warn(peer, default, $"node {peer:x16} is behind the log and gets no snapshot: it was silent for too long");
        }
        catch (Exception e)
        {
            fail(e);
            return null;
        }

        return default(SnapshotVerdict);
    }

    /// <summary>Shares the snapshot that another peer gets, if the log goes on from there. Otherwise it opens a new one.</summary>
    private SnapshotDelivery BeginDelivery(ulong peer, ulong term, bool mustNamePeer)
    {
        SnapshotDelivery delivery;
        var how = ", from the copy that another node gets";
        lock (_opening)
        {
            if (_shared is not { } shared || shared.Offer.Term != term || shared.Offer.Position.Index + 1 < FirstLogIndex()
                || (mustNamePeer && !shared.Names(peer)) || !shared.TryShare())
            {
                // Another attempt at a copy would fill the disk, and so end the transfer that goes without one.
                var path = IsSendingWithoutCopy() ? null : Path.Combine(directory, $"{OutgoingPrefix}{++_copies}");
                _shared = new OutgoingSnapshot(path, machine.OpenSnapshotForPeer(), term, room);
                how = "";
            }

            delivery = new SnapshotDelivery(peer, _shared, time, Inform);
        }

        var index = delivery.Snapshot.Offer.Position.Index;
        lock (_gate)
        {
            (_sending[peer], _deliveries[peer]) = (index, delivery);
        }

        // Once for each time that the peer falls behind, not for each attempt.
        if (FruitlessAttempts(peer) == 0)
        {
            Inform($"node {peer:x16} is behind the log: it is sent a snapshot of entry {index}, about {delivery.TotalBytes} bytes{how}");
        }

        return delivery;
    }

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
            var verdict = await links.SendSnapshotAsync(peer, offer, delivery, _stopping.Token);
            if (verdict is not (SnapshotVerdict.Refused or SnapshotVerdict.NoRoom) || delivery.IsRead || offers == OffersMax)
            {
                return verdict;
            }

            NoteVerdict(peer, offer, verdict);
            await (verdict == SnapshotVerdict.NoRoom
                ? Task.Delay(TimeSpan.FromMilliseconds(NoRoomMilliseconds), time, _stopping.Token)
                : PauseAsync(peer, ok: false));
            if (!IsWanted(peer, offer))
            {
                return verdict;
            }
        }
    }

    private void Inform(string text) => note(false, text);

    private void NoteVerdict(ulong peer, in SnapshotOffer offer, SnapshotVerdict verdict)
    {
        var what = $"the snapshot of entry {offer.Position.Index}";
        switch (verdict)
        {
            case SnapshotVerdict.Installed:
                note(false, $"node {peer:x16} has taken over {what}");
                break;
            case SnapshotVerdict.NoRoom:
                Warn(peer, verdict, $"node {peer:x16} stays behind: its disk has no room for {what}, {offer.SizeBytes} bytes before "
                    + "they are unpacked. Its own log says how many are missing");
                break;
            case SnapshotVerdict.Damaged:
                Warn(peer, verdict, $"node {peer:x16} stays behind: {what} was damaged when it arrived");
                break;
            case SnapshotVerdict.Refused when FruitlessAttempts(peer) >= RefusalsBeforeWarning:
                Warn(peer, verdict, $"node {peer:x16} stays behind: it does not take {what} now");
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

    /// <summary>Warns once a minute of an obstacle to catching up; the transfer is tried again every few seconds.</summary>
    private void Warn(ulong peer, SnapshotVerdict reason, string text)
    {
        lock (_gate)
        {
            if (_warnedAt.TryGetValue((peer, reason), out var before) && time.GetElapsedTime(before) < WarningInterval)
            {
                return;
            }

            _warnedAt[(peer, reason)] = time.GetTimestamp();
        }

        note(true, text);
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

        await Task.Delay(new Backoff(BackOffMilliseconds, BackOffMillisecondsMax).After(attempts), time, _stopping.Token);
    }

    /// <summary>This node leads as it did when it made the copy, and the peer still waits for one no newer.</summary>
    private bool IsWanted(ulong peer, SnapshotOffer offer)
    {
        if (_driver?.View is not { Role: RaftRole.Leader } view || view.Term != offer.Term)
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

    /// <summary>Gives up what is half sent or received, and waits until nothing of it touches the state machine. No transfer begins
    /// any more. After the last turn, and after the last write to the log.</summary>
    public async ValueTask DisposeAsync()
    {
        Task work;
        lock (_gate)
        {
            if (_isStopped)
            {
                return;
            }

            _ = _incoming?.TryDisplace();
            _isStopped = true;
            work = _work;
        }

        await _stopping.CancelAsync();
        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
    }

    /// <summary>Under the gate, and not stopped.</summary>
    private T Begin<T>(T work)
        where T : Task
    {
        _work = Task.WhenAll(_work, work);
        return work;
    }
}
