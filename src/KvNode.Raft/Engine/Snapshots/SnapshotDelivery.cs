using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>One peer's use of an <see cref="OutgoingSnapshot"/>: what the transport reads from, and how far that has come.</summary>
internal sealed class SnapshotDelivery(ulong peer, OutgoingSnapshot snapshot, TimeProvider time, Action<string> log) : ISnapshotSource
{
    private static readonly TimeSpan PrepareLook = TimeSpan.FromSeconds(1);

    private volatile TransferMeter? _meter;
    private bool _hasSaidHow;

    public ulong Peer => peer;

    public OutgoingSnapshot Snapshot => snapshot;

    /// <summary>The peer has taken it up, so far as a connection went.</summary>
    public bool IsRead { get; private set; }

    /// <summary>Null while it is only offered.</summary>
    public TransferProgress? Progress => _meter?.Progress;

    public long TotalBytes => snapshot.TotalBytes;

    /// <inheritdoc cref="OutgoingSnapshot.MeasureAsync"/>
    public async Task<SnapshotOffer> MeasureAsync(CancellationToken cancellation)
    {
        var meter = _meter = Begin(TransferStage.Prepare);
        var measured = snapshot.MeasureAsync(peer, cancellation);
        while (!measured.IsCompleted)
        {
            meter.Note(snapshot.ProducedBytes, TotalBytes);
            await ((Task)measured).WaitAsync(PrepareLook, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        (_meter, IsRead) = (null, false);
        return await measured;
    }

    public async ValueTask<int> ReadAsync(long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        IsRead = true;
        var meter = _meter ??= Begin(TransferStage.Send);
        var count = await snapshot.ReadAsync(peer, offset, buffer, cancellation);
        if (!_hasSaidHow && snapshot.IsWithoutCopy)
        {
            _hasSaidHow = true;
            log($"node {peer:x16} is sent the snapshot straight from the store, for the disk has no room for a copy");
        }

        meter.Note(offset + count, TotalBytes);
        return count;
    }

    private TransferMeter Begin(TransferStage stage) => new(stage, peer, snapshot.Offer.Position.Index, TotalBytes, time, log);
}
