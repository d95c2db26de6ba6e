namespace KvNode;

/// <summary>The Redis whose commands, replies and error texts the server follows. Clients choose by it what they send.</summary>
public static class RedisVersion
{
    /// <summary>PERSISTED, because scripts can store it: another number needs another cluster level.</summary>
    public static Version Current { get; } = new(7, 4, 7);

    /// <summary>PERSISTED. A cluster with <c>redis-version 8.8</c> reports it.</summary>
    public static Version Redis8 { get; } = new(8, 8, 0);

    /// <summary>PERSISTED. Scripts of cluster level 1 see it.</summary>
    public static Version OfFirstLevel { get; } = new(7, 0, 15);
}
