using System.Runtime.InteropServices;

namespace KvNode.Raft.Wal;

/// <summary>The checksums of a frame's sectors.</summary>
internal static class SectorChecksums
{
    /// <summary>The CRC-32C of each 512-byte sector. Four at a time: the instruction has a latency of three.</summary>
    public static void Compute(ReadOnlySpan<byte> sectors, Span<uint> crcs)
    {
        const int words = WalFormat.SectorBytes / sizeof(ulong);
        var all = MemoryMarshal.Cast<byte, ulong>(sectors);
        var i = 0;
        for (; i + 4 <= crcs.Length; i += 4)
        {
            Crc32C.OfQuarters(all.Slice(i * words, 4 * words), crcs.Slice(i, 4));
        }

        for (; i < crcs.Length; i++)
        {
            crcs[i] = Crc32C.Of(sectors.Slice(i * WalFormat.SectorBytes, WalFormat.SectorBytes));
        }
    }
}
