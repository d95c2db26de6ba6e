using System.Buffers.Binary;
using KvNode.Commands.Table.Features;
using KvNode.Native;
using KvNode.Storage;

namespace KvNode.Shards.Moves.Room;

/// <summary>The room on one member's disks, as it tells its leader.</summary>
/// <remarks>ON THE WIRE, little-endian.
/// <code>
/// argument = index:u64      a member that has applied this index flushes it; 0: no flush
/// answer   = spare:i64 reserve:i64 log:i64 import:i64 trim:i64 applied:u64 durable:u64 full:i64      full is a Fullness
/// </code></remarks>
/// <param name="SpareBytes">Free space and free pages of the store, beyond the reserve. Negative: the reserve is touched.</param>
/// <param name="LogBytes">Old log on the store's disk, which the member gives up as the disk fills.</param>
/// <param name="ImportBytes">The next flush certainly has room for so many more bytes of pieces.</param>
/// <param name="TrimBytes">The same for a trim, which may use the reserve.</param>
internal sealed record MemberRoom(long SpareBytes, long ReserveBytes, long LogBytes, long ImportBytes, long TrimBytes, ulong Applied, ulong Durable, Fullness Fullness)
{
    private const int Fields = 8;
    private const int PageBytes = 4096;

    // A value may fill only half of its pages. The log has it too.
    private const int PagesPerByte = 2;
    private const int DiskPerByte = PagesPerByte + 1;

    // The log has so much in its present segment, also on a full disk.
    private const long LogBytesMin = 256 << 10;

    public static MemberQuestion Question { get; } = new("move", ArgumentShape.Numbers(1), firstRelease: "1.2.0");

    /// <summary>The leader fills it in.</summary>
    public string Address { get; init; } = "";

    /// <returns>Empty: the system does not tell, or the node stops.</returns>
    public static byte[] Answer(IFeatureHost host, ulong flushIndex)
    {
        try
        {
            var status = host.Store.Status;
            if (status.DurableIndex < flushIndex && flushIndex <= status.AppliedIndex)
            {
                host.Store.RequestFlush();
            }

            var (raft, data, log) = (host.RaftStatus, DiskSpace.Of(host.Setting("dir")!), DiskSpace.Of(host.Setting("log-dir")!));
            var fullness = raft.WriteRefusal is null ? Fullness.None : Fullness.OnReserve;
            var kept = new KeptSpace(StoreReserve.BytesIn(host.Setting("dir")!), host.Store.Reserve.Bytes);
            return Of(status, data, log, raft.LogBytes, kept, MoveReserves.FailureOf(host) is null ? fullness : Fullness.Stuck).Encode();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            return [];
        }
    }

    public static MemberRoom Of(StoreStatus store, DiskSpace data, DiskSpace log, long logBytes, KeptSpace kept, Fullness fullness)
    {
        // Free pages are of no use to the log, nor to anybody while a long read holds them. So an eighth of the reserve must really be free.
        var least = Math.Min(data.FreeBytes - (data.ReserveBytes / 8), log.FreeBytes - (log.ReserveBytes / 8));

        // An import must not bring the clients to the reserve for deletions, so it leaves half of that reserve more.
        var reserveBytes = Math.Max(data.ReserveBytes, kept.ForMoveBytes + (kept.ForDeletionsBytes * 3 / 2));
        var spare = data.FreeBytes + kept.ForMoveBytes + store.FreeBytes - reserveBytes - store.BufferBytes;
        spare = least < 0 ? Math.Min(least, spare) : spare;
        return new MemberRoom(
            spare,
            reserveBytes,
            data.TotalBytes == log.TotalBytes ? Math.Max(0, logBytes - data.ReserveBytes) : 0,
            Math.Min(spare / DiskPerByte, FittingBytes(store, Math.Min(data.FreeBytes, log.FreeBytes) / 2)),
            Math.Min(Math.Max(log.FreeBytes / 2, LogBytesMin) - store.BufferBytes, FittingBytes(store, (data.FreeBytes + store.FreeBytes) / 2)),
            store.AppliedIndex,
            store.DurableIndex,
            fullness);
    }

    /// <returns>Null for an answer without a room. A newer program may add fields.</returns>
    public static MemberRoom? Decode(byte[]? answer)
    {
        return answer is not { Length: >= Fields * sizeof(long) } ? null : new MemberRoom(At(0), At(1), At(2), At(3), At(4), (ulong)At(5), (ulong)At(6), (Fullness)At(7));

        long At(int field) => BinaryPrimitives.ReadInt64LittleEndian(answer.AsSpan(field * sizeof(long)));
    }

    /// <summary>The room that is left when the member has applied so many more bytes.</summary>
    public MemberRoom Less(long bytes) => this with { SpareBytes = SpareBytes - bytes, ImportBytes = ImportBytes - bytes, TrimBytes = TrimBytes - bytes };

    /// <summary>The bytes of further steps whose flush needs no more than this room.</summary>
    /// <remarks>A flush writes new pages before it frees the old ones: at worst one for each record, and at most all that the store has.</remarks>
    private static long FittingBytes(StoreStatus store, long roomBytes)
    {
        roomBytes -= PagesPerByte * store.BufferBytes;
        return Math.Max((roomBytes - store.LiveBytes) / DiskPerByte, (roomBytes - (store.BufferKeys * PageBytes)) / (DiskPerByte + (PageBytes / RoomLimits.RecordBytes)));
    }

    private byte[] Encode()
    {
        var answer = new byte[Fields * sizeof(long)];
        ReadOnlySpan<long> fields = [SpareBytes, ReserveBytes, LogBytes, ImportBytes, TrimBytes, (long)Applied, (long)Durable, (long)Fullness];
        for (var i = 0; i < Fields; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(i * sizeof(long)), fields[i]);
        }

        return answer;
    }
}

/// <summary>ON THE WIRE.</summary>
internal enum Fullness
{
    None = 0,

    /// <summary>The log or the flush has found the disk full.</summary>
    Stuck = 1,

    /// <summary>The member refuses its clients' writes, and has space for a trim.</summary>
    OnReserve = 2,
}

/// <summary>The parts of a member's disk that its clients cannot fill.</summary>
/// <param name="ForMoveBytes">The <see cref="StoreReserve"/>.</param>
/// <param name="ForDeletionsBytes">The <see cref="DiskReserve"/>.</param>
internal readonly record struct KeptSpace(long ForMoveBytes, long ForDeletionsBytes);

/// <summary>A file system at one moment.</summary>
internal readonly record struct DiskSpace(long FreeBytes, long TotalBytes)
{
    /// <summary>An import leaves at least so much of it to the clients.</summary>
    public long ReserveBytes => Math.Clamp(TotalBytes / RoomLimits.ReserveShare, RoomLimits.DiskReserveBytesMin, RoomLimits.DiskReserveBytesMax);

    /// <exception cref="IOException">The system does not tell.</exception>
    public static DiskSpace Of(string directory)
    {
        var drive = new Volume(directory).Measure();
        return new DiskSpace(drive.FreeBytes, drive.TotalBytes);
    }
}
