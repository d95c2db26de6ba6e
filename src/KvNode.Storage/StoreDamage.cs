using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Tells damage in the store's file from other failures, such as a full disk. At the start, a newer format looks the same.</summary>
public static class StoreDamage
{
    public static bool Explains(Exception failure) => failure is DiskFormatException or LmdbException { IsDamage: true };
}
