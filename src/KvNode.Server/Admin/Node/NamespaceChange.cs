using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Refuses a change of namespaces that does not name their keys, or after which the keys of <c>other</c> would be evicted at once.</summary>
/// <remarks>A new limit takes its bytes from <c>other</c>, and a removed one gives its keys to it. Whether the rest still fits depends on counts, which no
/// entry may read. So the node that gets the change decides before the log, as it does for a write.</remarks>
internal static class NamespaceChange
{
    // The keys of a namespace without a count are walked, which takes about a second for so many.
    private const int WalkedKeysMax = 1_000_000;

    public static bool IsNamedBy(CommandArgs args)
    {
        for (var i = 2; i < args.Count; i += 2)
        {
            if (args[i].Length >= Namespace.SettingPrefix.Length && Ascii.EqualsIgnoreCase(args[i][..Namespace.SettingPrefix.Length], Namespace.SettingPrefix))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Judges the names and values of a CONFIG SET. The entry refuses those that are wrong in other ways.</summary>
    public static (string Name, string Reason)? FindRefusal(Store store, IEnumerable<byte[][]> pairs)
    {
        var before = ClusterSettings.Of(store);
        var after = before;
        foreach (var pair in pairs)
        {
            var text = Encoding.Latin1.GetString(pair[1]);
            if (ClusterSettings.Find(pair[0]) is not { } row || row.Change(after, text).Changed is not { } changed)
            {
                return null;
            }

            if (FindUnnamedKeys(before, row.Name, text) is { } refusal)
            {
                return refusal;
            }

            after = changed;
        }

        return NamespaceSet.FindProblem(before, after) is null ? FindEviction(store, before, after) : null;
    }

    /// <param name="text">The value as it was typed. The stored form always names its keys.</param>
    /// <returns>Null: the setting is no namespace, or <see cref="Namespace.FindWholeDefinition"/> has no objection.</returns>
    public static (string Name, string Reason)? FindUnnamedKeys(ClusterSettings before, string setting, string text)
    {
        var present = before.Namespaces.All.FirstOrDefault(space => space.SettingName == setting);
        if (NamespaceSet.FindRow(setting) is null || Namespace.FindWholeDefinition(present, text) is not { } whole)
        {
            return null;
        }

        using var quoted = new RespWriter();
        Monitors.Quote(quoted, Encoding.Latin1.GetBytes(whole), bytesMax: int.MaxValue);
        var remedy = present is null ? "Add prefixes such as cache:* or a db=. For all keys of database 0" : "To keep the keys that the namespace has now";
        return (setting, $"the definition names neither prefixes nor a database. {remedy}, use \"{Encoding.ASCII.GetString(quoted.Written)}\"");
    }

    /// <summary>It may wait for the disk.</summary>
    /// <param name="after">Sound settings.</param>
    /// <returns>Null: the change evicts nothing outside its own namespaces.</returns>
    public static (string Name, string Reason)? FindEviction(Store store, ClusterSettings before, ClusterSettings after)
    {
        if (!after.OtherEvicts || NamespaceSet.FindChanged(before, after) is not { } changed)
        {
            return null;
        }

        if (!TryCount(store))
        {
            return (changed.SettingName, "this node is still counting its data, so it cannot tell whether other keys would be evicted. Try again later");
        }

        // A lower maxmemory in the same command is the operator's wish. So only the excess counts that the namespaces add.
        var total = store.Size.Bytes;
        var allowed = Math.Max(after.MaxMemoryBytes, total + before.Namespaces.ReservedBytes - Measure(store, before.Namespaces, enoughBytes: total).Bytes);
        var needed = total + after.Namespaces.ReservedBytes - allowed;
        var (bytes, isWhole) = Measure(store, after.Namespaces, needed);
        if (bytes >= needed)
        {
            return null;
        }

        return (changed.SettingName, isWhole
            ? $"it would evict {needed - bytes} bytes of keys outside the limited namespaces at once. Raise maxmemory in the same command, or delete keys first"
            : "it might evict keys outside the limited namespaces at once. Define it without maxmemory= first, and add the limit when INFO namespaces shows counting=0");
    }

    private static bool TryCount(Store store)
    {
        try
        {
            if (!store.Size.IsExact)
            {
                store.Checkpoint();
            }
        }
        catch (IOException)
        {
            // The disk is full, so the count lacks the last writes.
        }

        return store.Size.IsCounted;
    }

    /// <summary>Adds up the bytes of the limited namespaces, until there are enough.</summary>
    private static (long Bytes, bool IsWhole) Measure(Store store, NamespaceSet namespaces, long enoughBytes)
    {
        var parts = store.Size.Parts;
        var (bytes, keysLeft, uncounted) = (0L, WalkedKeysMax, new List<Namespace>());
        foreach (var space in namespaces.All.Where(static space => space.HasLimit))
        {
            var part = parts.OfGroups.Where((_, group) => parts.Groups.All[group].HasSameKeys(space.Keys)).FirstOrDefault();
            if (part is { State: SizeState.Exact or SizeState.Lagging })
            {
                bytes += part.Bytes;
            }
            else
            {
                uncounted.Add(space);
            }
        }

        using var view = store.OpenView();
        foreach (var (database, prefix) in uncounted.SelectMany(static space => space.Prefixes.Prefixes.Select(prefix => (space.Database, prefix))))
        {
            view.Database = database;
            using var keys = view.Scan(new KeyRange { Start = prefix });
            for (; bytes < enoughBytes && keysLeft > 0 && keys.MoveNext() && keys.Key.StartsWith(prefix); keysLeft--)
            {
                bytes += view.EstimateBytes(keys.Key);
            }
        }

        return (bytes, keysLeft > 0);
    }
}
