using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>Finds the commands whose result depends on another key, which a late target may have expired by its own clock.</summary>
internal static class ExpiryRisk
{
    /// <summary>The command carries data from one key to another, as SUNIONSTORE, LMOVE and RENAME do.</summary>
    /// <returns>Its keys; null: it is another command.</returns>
    public static List<(SourceKey Key, bool IsWritten)>? KeysOfTransfer(CommandSpec spec, CommandArgs args, int database)
    {
        var places = CommandKeys.Of(spec, args);
        if (spec.Name == "MOVE" && places is [var moved])
        {
            places.Add(moved);
        }

        if (places.Count < 2 || !places.Exists(static place => place.IsRead))
        {
            return null;
        }

        var keys = new List<(SourceKey, bool)>();
        foreach (var place in places)
        {
            var number = keys.Count == 0 ? database : TargetDatabase(spec, args) ?? database;
            keys.Add((new SourceKey(number, Encoding.Latin1.GetString(args[place.At])), place.IsWritten));
        }

        return keys;
    }

    /// <returns>False: the target says that it has no key with a TTL, and has expired none.</returns>
    public static bool MayExpireKeys(this ISyncTarget target) => target.Masters.Any(static master =>
    {
        using var connection = RespClient.Open(master);

        // A KvNode's counts are exact only if the section is named. The keys come first, so that one that expires in between shows in the second reply.
        var keyspace = connection.Ask("INFO", "keyspace");
        return keyspace.IsError
            || keyspace.ToString().Split(",expires=").Skip(1).Any(static count => !count.StartsWith('0'))
            || connection.Ask("INFO", "stats").Field("expired_keys") != "0";
    });

    private static int? TargetDatabase(CommandSpec spec, CommandArgs args)
    {
        for (var at = 2; at < args.Count; at++)
        {
            var isDatabase = spec.Name == "MOVE" || (spec.Name == "COPY" && at > 3 && Ascii.EqualsIgnoreCase(args[at - 1], "DB"u8));
            if (isDatabase && CommandNumbers.TryParseInt(args[at], out var number))
            {
                return number;
            }
        }

        return null;
    }
}
