using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Snapshots between nodes. A member that needs entries which the leader's log has given up can catch up only by a copy of the whole state. A new
/// node is in that position, and so is one that was down for long. Each node may lead or follow, so it has both <see cref="OutgoingTransfers"/> and
/// <see cref="IncomingTransfers"/>. This class gives them to the engine as one, and ends them together before the state machine closes.
/// </summary>
internal sealed class SnapshotTransfers : ISnapshotTransfers, IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly SnapshotRoom _room;
    private readonly OutgoingTransfers _outgoing;
    private readonly IncomingTransfers _incoming;
    private bool _isDisposed;

    /// <param name="firstLogIndex">The first entry that the log still has. Any thread.</param>
    public SnapshotTransfers(
        string directory,
        IReplicatedStateMachine machine,
        CoreMailbox core,
        ApplyStage apply,
        IPeerTransport links,
        DiskRoom disk,
        Action<bool, string> note,
        Action<Exception> fail,
        TimeProvider time,
        Func<ulong> firstLogIndex)
    {
        var notes = new TransferNotes(note, time);
        _room = new SnapshotRoom(disk, time);
        _outgoing = new OutgoingTransfers(directory, machine, core, links, disk, firstLogIndex, notes, fail, time, _stopping.Token);
        _incoming = new IncomingTransfers(machine, core, apply, _room, notes, fail, time, _stopping.Token);
    }

    /// <summary>The snapshots that are on their way out or in. Any thread.</summary>
    public IReadOnlyList<TransferProgress> Progress
    {
        get
        {
            var all = new List<TransferProgress>();
            _outgoing.ListProgress(all);
            if (_incoming.Progress is { } progress)
            {
                all.Add(progress);
            }

            return all;
        }
    }

    /// <inheritdoc cref="SnapshotRoom.IsLacking"/>
    public bool HasNoRoom => _room.IsLacking;

    /// <inheritdoc/>
    public ulong KeepAfter => _outgoing.KeepAfter;

    /// <summary>Before the first turn. The driver needs the transfers for its construction, so they get its parts afterwards.</summary>
    /// <param name="drain">See <see cref="RaftDriver.Drain"/>.</param>
    public void Attach(DriverView view, Action drain)
    {
        _incoming.Attach(drain);
        _outgoing.Attach(view);
    }

    /// <inheritdoc/>
    public void Send(ulong peer, ulong term) => _outgoing.Send(peer, term);

    /// <inheritdoc cref="IncomingTransfers.Offer"/>
    public ISnapshotReceiver? Offer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal) => _incoming.Offer(from, offer, out refusal);

    /// <inheritdoc/>
    public Action TakeInstall() => _incoming.TakeInstall();

    /// <summary>Gives up what is half sent or received, and waits until nothing of it touches the state machine. No transfer begins
    /// any more. After the last turn, and after the last write to the log.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
        {
            return;
        }

        var work = Task.WhenAll(_incoming.Stop(), _outgoing.Stop());
        await _stopping.CancelAsync();
        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
    }
}
