using KvNode.Storage;

namespace KvNode.Commands.Table.Level1;

/// <summary>The price that a script of cluster level 1 pays for the items of a collection. PERSISTED: these numbers decide which command of such a script
/// gets an error, so they stay when the estimates of today are tuned.</summary>
internal static class ItemPrice
{
    /// <summary>One step of a walk over members.</summary>
    public const int Step = 64;

    /// <summary>A walk beyond this price counts as long, and looks at no further keys or items.</summary>
    public const long LongWalk = 1024 * 1024;

    private const int Item = 256;
    private const int SampledItems = 64;

    /// <summary>All items of a collection. In a large one the first stand for all.</summary>
    public static long OfAll(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var count = view.CountItems(key);
        var price = count * Item;
        var (sampled, bytes) = view.SampleItems(key, price > LongWalk ? SampledItems : count);
        return sampled == 0 ? price : price + (bytes * count / sampled);
    }
}
