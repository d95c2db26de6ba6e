using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Storage;

/// <summary>The order in which a small collection lists its members, as its head and a snapshot keep it. PERSISTED, from cluster level 4 on.</summary>
/// <remarks>
/// <code>
/// 'n'            all members are integers, and ascend
/// 'r' ranks      for each place the rank of its member in byte order: 1 byte for up to 256 members, else 2 big-endian
/// </code>
/// Members with a time come first, the earliest first. The ranks decide among equal times, and count due members too.
/// </remarks>
public static class StoredOrder
{
    public const int MembersMax = 512;

    internal const int BytesMax = 1 + (MembersMax * sizeof(ushort));

    private const int NarrowMembersMax = 256;

    public static ReadOnlySpan<byte> ByNumber => "n"u8;

    /// <summary>For a collection that has no member yet.</summary>
    public static ReadOnlySpan<byte> ByRanks => "r"u8;

    public static bool IsByNumber(ReadOnlySpan<byte> order) => order.SequenceEqual(ByNumber);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static int RankAt(ReadOnlySpan<byte> order, int place) =>
        order.Length <= 1 + NarrowMembersMax ? order[1 + place] : BinaryPrimitives.ReadUInt16BigEndian(order[(1 + (place * sizeof(ushort)))..]);

    internal static ReadOnlySpan<byte> Write(Span<byte> target, scoped ReadOnlySpan<ushort> ranks)
    {
        ByRanks.CopyTo(target);
        var rest = target[ByRanks.Length..];
        if (ranks.Length <= NarrowMembersMax)
        {
            // Latin-1 keeps the low byte of each character, and the encoder uses vector instructions.
            return target[..(ByRanks.Length + Encoding.Latin1.GetBytes(MemoryMarshal.Cast<ushort, char>(ranks), rest))];
        }

        BinaryPrimitives.ReverseEndianness(ranks, MemoryMarshal.Cast<byte, ushort>(rest));
        return target[..(ByRanks.Length + (ranks.Length * sizeof(ushort)))];
    }

    /// <summary>It gives each of so many members one place.</summary>
    internal static bool IsSound(ReadOnlySpan<byte> order, long members)
    {
        if (members is < 1 or > MembersMax)
        {
            return false;
        }

        var rankBytes = members > NarrowMembersMax ? sizeof(ushort) : 1;
        if (!order.StartsWith(ByRanks) || order.Length != 1 + (members * rankBytes))
        {
            return IsByNumber(order);
        }

        Span<bool> isTaken = stackalloc bool[(int)members];
        isTaken.Clear();
        for (var place = 0; place < members; place++)
        {
            var rank = RankAt(order, place);
            if (rank >= members || isTaken[rank])
            {
                return false;
            }

            isTaken[rank] = true;
        }

        return true;
    }
}
