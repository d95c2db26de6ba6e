using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Commands.Types.Blooms;

/// <summary>PERSISTED by Redis.</summary>
[Flags]
internal enum BloomOptions
{
    None = 0,

    /// <summary>Without it, the bits of a layer are rounded up to a power of two, as RedisBloom 2.0 did.</summary>
    ExactSize = 1,
    WideHash = 4,
    NonScaling = 8,
}

/// <summary>The facts of a whole filter. PERSISTED by Redis, little-endian: the first chunk of BF.SCANDUMP has these bytes, and then each <see cref="BloomLayer"/>.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal record struct BloomChain(long Items, int Layers, BloomOptions Options, uint Expansion)
{
    public readonly bool Scales => (Options & BloomOptions.NonScaling) == BloomOptions.None;
}

/// <summary>One array of bits, which Redis calls a sub-filter. A scaling filter adds a layer when the last one has its capacity.</summary>
/// <param name="Power">Not 0: the items use only 2 to this power of the bits.</param>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal record struct BloomLayer(long Bytes, long Bits, long Items, double ErrorRate, double BitsPerItem, int Hashes, long Capacity, byte Power)
{
    // Redis rounds ln 2 and its square so, and the number of bits depends on each digit.
    private const double Ln2 = 0.693147180559945;
    private const double Ln2Squared = 0.480453013918201;

    private const int PowerMax = 62;

    public readonly ulong UsedBits => Power == 0 ? (ulong)Bits : 1UL << Power;

    public readonly bool IsSound => Bytes is > 0 and <= CommandLimits.BloomBytesMax && Bytes % sizeof(long) == 0 && Bits == Bytes * 8
        && ErrorRate is > 0 and < 1 && BitsPerItem is > 0 and < CommandLimits.BloomHashesMax && Hashes == HashesFor(BitsPerItem)
        && Capacity > 0 && Items >= 0 && Items <= Capacity && Capacity <= 1L << 48 && Power <= PowerMax && UsedBits <= (ulong)Bits;

    /// <returns>Null: the layer would be beyond the bounds of a filter.</returns>
    public static BloomLayer? For(long capacity, double errorRate, BloomOptions options)
    {
        var bitsPerItem = -(PortableMath.Log(errorRate) / Ln2Squared);
        var wanted = capacity * bitsPerItem;
        if (!(wanted <= 8.0 * CommandLimits.BloomBytesMax))
        {
            return null;
        }

        var bits = Math.Max(1, (long)wanted);
        var power = 0;
        if ((options & BloomOptions.ExactSize) == BloomOptions.None)
        {
            power = Math.Max(0, Math.ILogB(wanted) + 1);
            bits = 1L << power;
            capacity += (long)((long)(bits - wanted) / bitsPerItem);
        }

        var bytes = (bits + 63) / 64 * sizeof(long);
        var layer = new BloomLayer(bytes, bytes * 8, Items: 0, errorRate, bitsPerItem, HashesFor(bitsPerItem), capacity, (byte)power);
        return layer.IsSound ? layer : null;
    }

    private static int HashesFor(double bitsPerItem) => (int)Math.Ceiling(Ln2 * bitsPerItem);
}

/// <summary>A filter without its bits.</summary>
internal sealed record BloomShape(BloomChain Chain, BloomLayer[] Layers)
{
    public const string Damaged = "its parts do not fit each other";
    public const string TooLarge = "it has more bytes or hashes than a filter may have here";

    private static readonly int ChainBytes = Unsafe.SizeOf<BloomChain>();
    private static readonly int LayerBytes = Unsafe.SizeOf<BloomLayer>();

    /// <returns>Null: the filter would be beyond the bounds.</returns>
    public static BloomShape? New(long capacity, double errorRate, uint expansion, bool scales)
    {
        // Each further layer has half the rate of the one before, so all together stay below twice that of the first.
        var options = BloomOptions.ExactSize | BloomOptions.WideHash | (scales ? BloomOptions.None : BloomOptions.NonScaling);
        var firstRate = scales ? errorRate / 2 : errorRate;
        return BloomLayer.For(capacity, firstRate, options) is { } first ? new(new BloomChain(0, 1, options, expansion), [first]) : null;
    }

    /// <summary>Reads the first chunk of BF.SCANDUMP. The caller asks for the <see cref="Fault"/>.</summary>
    public static BloomShape? Parse(ReadOnlySpan<byte> header)
    {
        if (!MemoryMarshal.TryRead<BloomChain>(header, out var chain) || chain.Layers is < 1 or > CommandLimits.BloomHashesMax
            || header.Length != ChainBytes + (chain.Layers * LayerBytes))
        {
            return null;
        }

        return new BloomShape(chain, MemoryMarshal.Cast<byte, BloomLayer>(header[ChainBytes..]).ToArray());
    }

    public byte[] Header()
    {
        var header = new byte[ChainBytes + (Layers.Length * LayerBytes)];
        MemoryMarshal.Write(header, Chain);
        MemoryMarshal.AsBytes(Layers.AsSpan()).CopyTo(header.AsSpan(ChainBytes));
        return header;
    }

    /// <summary>The bytes of the layers before one.</summary>
    public long OffsetOf(int layer) => Layers.Take(layer).Sum(static each => each.Bytes);

    /// <summary>Finds a byte by its position among the bytes of all layers.</summary>
    public bool TryLocate(long position, out int layer, out long offset)
    {
        offset = position;
        for (layer = 0; layer < Layers.Length && offset >= Layers[layer].Bytes; layer++)
        {
            offset -= Layers[layer].Bytes;
        }

        return position >= 0 && layer < Layers.Length;
    }

    /// <returns>Why no key may have this shape; null: it is sound.</returns>
    public string? Fault()
    {
        if ((Chain.Options & BloomOptions.WideHash) == BloomOptions.None)
        {
            return "it has the 32-bit hash of RedisBloom 1";
        }

        const BloomOptions Known = BloomOptions.ExactSize | BloomOptions.WideHash | BloomOptions.NonScaling;
        if ((Chain.Options & ~Known) != BloomOptions.None || !Array.TrueForAll(Layers, static layer => layer.IsSound)
            || Layers.Aggregate(Int128.Zero, static (sum, layer) => sum + layer.Items) != Chain.Items)
        {
            return Damaged;
        }

        var isTooLarge = OffsetOf(Layers.Length) > CommandLimits.BloomBytesMax || Layers.Sum(static layer => (long)layer.Hashes) > CommandLimits.BloomHashesMax;
        return isTooLarge ? TooLarge : null;
    }
}
