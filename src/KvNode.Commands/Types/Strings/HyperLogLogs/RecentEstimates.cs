using System.IO.Hashing;

namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>The estimates of the HyperLogLogs that PFCOUNT has read last. Any thread.</summary>
/// <remarks>Redis stores an estimate in its value, which a read must not do here. So the node keeps a copy of the value beside its estimate.
/// A hit compares all bytes, and so no write has to tell this class of a change.</remarks>
internal sealed class RecentEstimates
{
    private static readonly PerNode<RecentEstimates> All = new();

    // By the hash of the key.
    private readonly Entry?[] _entries = new Entry?[CommandLimits.RecentEstimatesMax];

    public static RecentEstimates OfNode => All.Value;

    public bool TryGet(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, out long count)
    {
        var entry = Volatile.Read(ref SlotOf(key));
        count = entry?.Count ?? 0;
        return entry is not null && value.SequenceEqual(entry.Value);
    }

    public void Keep(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long count) => Volatile.Write(ref SlotOf(key), new Entry(value.ToArray(), count));

    private ref Entry? SlotOf(ReadOnlySpan<byte> key) => ref _entries[XxHash3.HashToUInt64(key) % (uint)_entries.Length];

    private sealed record Entry(byte[] Value, long Count);
}
