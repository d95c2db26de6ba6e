using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>PERSISTED, with Redis's numbers.</summary>
internal enum DuplicatePolicy : byte
{
    None,
    Block,
    Last,
    First,
    Min,
    Max,
    Sum,
}

/// <summary>PERSISTED. They spare an append the lookups that it does not need.</summary>
[Flags]
internal enum SeriesFlags : byte
{
    None = 0,
    HasRules = 1,
    HasSource = 2,
    Ignores = 4,

    /// <summary>The last trim has ended at its bound, so the next append goes on with it.</summary>
    IsTrimming = 8,
}

/// <summary>The metadata of a series. PERSISTED, little-endian.</summary>
/// <remarks>The last block is open, and its newest bytes are the <see cref="Tail"/>. So about nine appends in ten write only the head, as a SET does.</remarks>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct SeriesHead
{
    public const int TailBytesMax = 26;

    /// <summary>In milliseconds; 0: samples stay.</summary>
    public long Retention;

    /// <summary>All stored samples, with those beyond the retention that no trim has reached yet.</summary>
    public long Count;

    /// <summary>The time of the open block's first sample.</summary>
    public long OpenTime;

    public SampleCoder Coder;

    /// <summary>The length of the open block's item; 0: there is none.</summary>
    public ushort OpenBytes;

    public DuplicatePolicy Policy;
    public SeriesFlags Flags;
    public byte TailBytes;
    public TailRoom Tail;

    /// <summary>All zero without samples.</summary>
    public readonly Sample Last => Coder.Last;

    /// <summary>No command sees a sample before this time.</summary>
    public readonly long Cutoff => Retention == 0 ? 0 : Math.Max(0, Last.Time - Retention);

    public readonly bool Has(SeriesFlags flags) => (Flags & flags) != SeriesFlags.None;

    public void Set(SeriesFlags flags, bool isOn) => Flags = isOn ? Flags | flags : Flags & ~flags;

    [InlineArray(TailBytesMax)]
    public struct TailRoom
    {
        private byte _first;
    }
}

/// <summary>The options that an append rarely needs. PERSISTED, little-endian.</summary>
/// <param name="ChunkBytes">It and <paramref name="IsUncompressed"/> are only kept for TS.INFO and for a Redis.</param>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal readonly record struct SeriesOptions(long IgnoredTime, double IgnoredValue, int ChunkBytes, bool IsUncompressed)
{
    public static SeriesOptions Default => new(0, 0, ChunkBytes: 4096, IsUncompressed: false);

    public bool Ignores => IgnoredTime > 0 || IgnoredValue > 0;
}
