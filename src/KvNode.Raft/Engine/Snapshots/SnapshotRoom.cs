using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Estimates the disk that an offered snapshot will take. An offer tells only the bytes that are sent, and the state may take five times as many
/// once it is unpacked. A node that went by the offer alone would accept it, fill its disk, delete the half-built state, and accept the next
/// offer again. So a transfer that has filled the disk teaches the factor for the next ones.
/// </summary>
/// <remarks>Any thread.</remarks>
internal sealed class SnapshotRoom(DiskRoom disk, TimeProvider time)
{
    /// <summary>A sender waits for so long before it asks a peer without room again.</summary>
    public static readonly TimeSpan OfferInterval = TimeSpan.FromSeconds(10);

    // Room that was too little once is tried again when it has grown by the margin, or after the interval.
    private const double RetryMargin = 1.1;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();

    // Bytes of disk for each byte of a snapshot, measured when the disk was full, and when that was.
    private double _unpacked = 1;
    private long _unpackedAt;

    // When an offer was refused for lack of room.
    private long _refusedAt;

    public long SpareBytes => disk.SpareBytes;

    /// <summary>This node needs the whole state, and has no room for it. A leader offers it again and again.</summary>
    public bool IsLacking => Volatile.Read(ref _refusedAt) is not 0 and var at && time.GetElapsedTime(at) < 2 * OfferInterval;

    public long BytesNeededFor(in SnapshotOffer offer)
    {
        lock (_gate)
        {
            if (time.GetElapsedTime(_unpackedAt) > RetryInterval)
            {
                // Something else may have filled the disk then.
                _unpacked = 1;
            }

            return (long)(offer.SizeBytes * _unpacked);
        }
    }

    public void OnRefused() => Volatile.Write(ref _refusedAt, time.GetTimestamp());

    /// <summary>A snapshot has filled the disk: so many bytes of it were taken for so many that had arrived.</summary>
    public void Learn(long takenBytes, long receivedBytes)
    {
        lock (_gate)
        {
            _unpacked = RetryMargin * Math.Max(1, (double)takenBytes / Math.Max(1, receivedBytes));
            _unpackedAt = time.GetTimestamp();
        }
    }
}
