namespace KvNode.Storage;

/// <summary>A key that is to expire or to be evicted, as a view shows it.</summary>
/// <param name="Revision">It tells whether the key has changed since.</param>
public readonly record struct ExpiringKey(int Database, byte[] Key, long Revision);
