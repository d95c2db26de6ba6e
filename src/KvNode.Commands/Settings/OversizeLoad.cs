namespace KvNode.Commands.Settings;

/// <summary>The keys of a Redis do not fit under <c>maxmemory</c>. Redis packs small values more tightly, so a limit that was ample there can be too low
/// here. A load that went on would lose keys to eviction at once, or end in a cluster that refuses each write.</summary>
/// <param name="Bytes">The keys, as <c>maxmemory</c> counts them.</param>
/// <param name="BytesMax">The limit.</param>
internal sealed record OversizeLoad(long Bytes, long BytesMax)
{
    private const int Mebibyte = 1 << 20;

    // One in so many bytes of the limit must stay free for the users and settings that a start stores after the load.
    private const int FreeShare = 1000;

    /// <summary>Names a limit with a quarter more than the keys need.</summary>
    public string Problem => $"its keys take {MebibytesOf(Bytes)}mb here, which leaves no room under a maxmemory of {BytesMax} bytes. "
        + $"Set maxmemory to {MebibytesOf(Bytes + (Bytes / 4))}mb or more";

    /// <returns>Null: the keys fit, or there is no limit.</returns>
    public static OversizeLoad? Find(long bytes, long bytesMax) => bytesMax > 0 && bytes > bytesMax - (bytesMax / FreeShare) ? new(bytes, bytesMax) : null;

    private static long MebibytesOf(long bytes) => (bytes + Mebibyte - 1) / Mebibyte;
}
