using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Tells damage in the store's file from other failures, such as a full disk or a newer format.</summary>
public static class StoreDamage
{
    public static bool Explains(Exception failure) => failure is DiskFormatException { IsDamage: true } or LmdbException { IsDamage: true };
}
