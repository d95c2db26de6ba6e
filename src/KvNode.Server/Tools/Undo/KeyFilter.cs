using System.Collections;
using System.IO.Hashing;

namespace KvNode.Server.Tools;

/// <summary>A Bloom filter of keys with one hash function, in 16 MiB. It never misses a key, and ten million keys give 7 % of false positives.</summary>
internal sealed class KeyFilter
{
    private const int Bits = 1 << 27;

    private readonly BitArray _bits = new(Bits);

    public void Add(int database, ReadOnlySpan<byte> key) => _bits[BitOf(database, key)] = true;

    public bool MayContain(int database, ReadOnlySpan<byte> key) => _bits[BitOf(database, key)];

    private static int BitOf(int database, ReadOnlySpan<byte> key) => (int)(XxHash3.HashToUInt64(key, seed: database) % Bits);
}
