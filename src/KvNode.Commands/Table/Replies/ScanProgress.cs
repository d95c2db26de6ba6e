using System.Buffers.Binary;

namespace KvNode.Commands.Table.Replies;

/// <summary>How far a scan has come. Names that arrive ahead of the cursor, such as rising ids, could keep it from ending. So its pages grow once it is overdue.</summary>
/// <remarks>PERSISTED and ON THE WIRE: both numbers in 8 bytes, big-endian.</remarks>
/// <param name="Visited">Names that its calls have looked at.</param>
/// <param name="Expected">It is overdue beyond so many; 0: not known yet.</param>
internal readonly record struct ScanProgress(long Visited, long Expected)
{
    public const int Bytes = 2 * sizeof(long);

    // A short scan does not pay for a count of the keys.
    private const int UncountedMax = 256;

    // Each page of an overdue scan is an eighth longer than the one before.
    private const int GrowthDivisor = 8;

    public bool NeedsSize => Expected == 0 && Visited > UncountedMax;

    /// <summary>The next call looks at so many names beyond its COUNT.</summary>
    public int ExtraNames => Expected == 0 ? 0 : (int)Math.Clamp((Visited - Expected) / GrowthDivisor, 0, CommandLimits.ScanExtraNamesMax);

    public static ScanProgress Read(ReadOnlySpan<byte> bytes) => new(BinaryPrimitives.ReadInt64BigEndian(bytes), BinaryPrimitives.ReadInt64BigEndian(bytes[sizeof(long)..]));

    /// <summary>There are so many names now. Half as many may arrive before the scan is overdue.</summary>
    public ScanProgress WithSize(long names) => this with { Expected = Visited + names + (names / 2) };

    public byte[] Encode()
    {
        var bytes = new byte[Bytes];
        BinaryPrimitives.WriteInt64BigEndian(bytes, Visited);
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(sizeof(long)), Expected);
        return bytes;
    }
}
