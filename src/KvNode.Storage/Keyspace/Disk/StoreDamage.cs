using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Tells damage in the store's file from other failures, such as a full disk. At the start, a newer format looks the same.</summary>
public static class StoreDamage
{
    public static bool Explains(Exception failure) => failure is DiskFormatException or LmdbException { IsDamage: true };

    /// <summary>The message without its advice, which is for a node that nobody else can repair.</summary>
    public static string FindingOf(Exception damage) => damage switch
    {
        LmdbException lmdb => $"the store is damaged: a page of its B-tree is malformed (LMDB's code {lmdb.Code})",
        DiskFormatException format => format.Finding,
        _ => damage.Message,
    };
}
