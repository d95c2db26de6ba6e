namespace KvNode.Commands.Settings;

/// <summary>A value of <c>maxmemory-policy</c>, or of a namespace's <c>policy=</c>.</summary>
/// <param name="Name">Redis's. PERSISTED.</param>
/// <param name="EvictsAnyKey">Also keys that do not expire.</param>
internal sealed record EvictionPolicy(string Name, EvictionOrder Order, bool EvictsAnyKey)
{
    public static EvictionPolicy None { get; } = new("noeviction", EvictionOrder.None, EvictsAnyKey: false);

    /// <summary>In the order in which Redis's error lists them.</summary>
    public static IReadOnlyList<EvictionPolicy> All { get; } =
    [
        new("volatile-lru", EvictionOrder.LeastRecent, EvictsAnyKey: false),
        new("volatile-lfu", EvictionOrder.LeastFrequent, EvictsAnyKey: false),
        new("volatile-random", EvictionOrder.Random, EvictsAnyKey: false),
        new("volatile-ttl", EvictionOrder.SoonestExpiry, EvictsAnyKey: false),
        new("allkeys-lru", EvictionOrder.LeastRecent, EvictsAnyKey: true),
        new("allkeys-lfu", EvictionOrder.LeastFrequent, EvictsAnyKey: true),
        new("allkeys-random", EvictionOrder.Random, EvictsAnyKey: true),
        None,
    ];

    public static string[] Names => [.. All.Select(static policy => policy.Name)];

    /// <summary>Keys beyond the limit are deleted.</summary>
    public bool Evicts => Order != EvictionOrder.None;

    /// <summary>The order depends on how clients use the keys.</summary>
    public bool CountsUses => Order is EvictionOrder.LeastRecent or EvictionOrder.LeastFrequent;

    public static EvictionPolicy? Find(string name) => All.FirstOrDefault(policy => policy.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
}
