using System.Buffers.Binary;

namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>MurmurHash64A with the seed that Redis has for HyperLogLogs. Stored values depend on it.</summary>
internal static class MurmurHash
{
    private const ulong Seed = 0xadc83b19;
    private const ulong Factor = 0xc6a4a7935bd1e995;
    private const int Shift = 47;

    public static ulong Hash64(ReadOnlySpan<byte> data)
    {
        var hash = Seed ^ ((ulong)data.Length * Factor);
        for (; data.Length >= 8; data = data[8..])
        {
            var word = BinaryPrimitives.ReadUInt64LittleEndian(data) * Factor;
            hash = (hash ^ ((word ^ (word >> Shift)) * Factor)) * Factor;
        }

        if (!data.IsEmpty)
        {
            var rest = 0UL;
            for (var i = data.Length - 1; i >= 0; i--)
            {
                rest = (rest << 8) | data[i];
            }

            hash = (hash ^ rest) * Factor;
        }

        hash = (hash ^ (hash >> Shift)) * Factor;
        return hash ^ (hash >> Shift);
    }
}
