namespace KvNode.Commands.Settings;

/// <summary>The keys that an eviction policy deletes first.</summary>
internal enum EvictionOrder
{
    None,
    LeastRecent,
    LeastFrequent,
    Random,
    SoonestExpiry,
}
