namespace KvNode.Native;

/// <summary>The twin of memmem(3): the search of Rabin and Karp. Its base is random, so no client can choose bytes that make it slow.</summary>
internal static class LinearSearch
{
    // A prime whose remainders need no division.
    private const int PrimeBits = 61;
    private const ulong Prime = (1UL << PrimeBits) - 1;

    public static bool Contains(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> wanted)
    {
        if (wanted.Length > bytes.Length)
        {
            return false;
        }

        var radix = (ulong)Random.Shared.NextInt64(byte.MaxValue + 1, (long)Prime);
        var (target, window, power) = (0UL, 0UL, 1UL);
        for (var i = 0; i < wanted.Length; i++)
        {
            target = Reduce(Multiply(target, radix) + wanted[i]);
            window = Reduce(Multiply(window, radix) + bytes[i]);
            power = Multiply(power, radix);
        }

        for (var start = 0; window != target || !bytes[start..].StartsWith(wanted); start++)
        {
            if (start + wanted.Length == bytes.Length)
            {
                return false;
            }

            window = Reduce(Multiply(window, radix) + bytes[start + wanted.Length] + Prime - Multiply(power, bytes[start]));
        }

        return true;
    }

    private static ulong Multiply(ulong left, ulong right)
    {
        var product = (UInt128)left * right;
        return Reduce(((ulong)product & Prime) + (ulong)(product >> PrimeBits));
    }

    private static ulong Reduce(ulong value)
    {
        value = (value & Prime) + (value >> PrimeBits);
        return value >= Prime ? value - Prime : value;
    }
}
