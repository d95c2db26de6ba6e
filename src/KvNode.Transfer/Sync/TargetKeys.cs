using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync;

/// <summary>A key as the target calls it.</summary>
internal readonly record struct TargetKey(int Database, byte[] Name);

/// <summary>Lists the keys of a target, beside its batches.</summary>
internal static class TargetKeys
{
    /// <summary>The keys, page by page. A key may come twice.</summary>
    /// <param name="wants">Asked for a database before each of its pages.</param>
    /// <exception cref="IOException">The target is away, or refuses to list its keys.</exception>
    public static IEnumerable<TargetKey[]> Scan(this ISyncTarget target, Func<int, bool> wants)
    {
        foreach (var master in target.Masters.ToArray())
        {
            using var connection = RespClient.Open(master);
            foreach (var database in (target.IsCluster ? [0] : ServerDatabases.WithKeys(connection)).Where(wants))
            {
                if (database != 0)
                {
                    _ = connection.Require("SELECT", $"{database}");
                }

                foreach (var page in ServerDatabases.Scan(connection, TransferLimits.ScanPageKeys).TakeWhile(_ => wants(database)))
                {
                    yield return Array.ConvertAll(page, key => new TargetKey(database, key.Text!));
                }
            }
        }
    }

    /// <summary>Adds a deletion to the target's batch.</summary>
    public static void Delete(this ISyncTarget target, TargetKey key, long offset) =>
        target.Begin(key.Database, ClusterSlots.Of(key.Name), offset).Command("DEL"u8, key.Name);

    /// <summary>Adds a member of one of the sync's own sets to the target's batch.</summary>
    public static void AddMember(this ISyncTarget target, string set, string member, long offset)
    {
        var name = Encoding.Latin1.GetBytes(set);
        target.Begin(database: 0, ClusterSlots.Of(name), offset).Command("SADD"u8.ToArray(), name, Encoding.Latin1.GetBytes(member));
    }

    /// <summary>The keys of the source that the rules copy to this one.</summary>
    public static IEnumerable<SourceKey> SourcesOf(this SyncRules rules, TargetKey key) =>
        from database in rules.Databases.Keys.Union([key.Database])
        where rules.Databases.GetValueOrDefault(database, database) == key.Database && !SyncKeys.IsNote(key.Name)
        from name in rules.Keys.SourcesOf(key.Name)
        select new SourceKey(database, Encoding.Latin1.GetString(name));
}
