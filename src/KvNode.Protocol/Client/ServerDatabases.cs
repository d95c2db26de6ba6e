using System.Globalization;

namespace KvNode.Protocol.Client;

/// <summary>Finds the databases and the keys of another server by SELECT and SCAN.</summary>
/// <remarks>INFO and DBSIZE prove nothing: ElastiCache Serverless has no section <c>keyspace</c>, and Kvrocks says 0 until somebody lets it count.
/// Each method throws <see cref="IOException"/> if the server is away, or refuses what is needed.</remarks>
internal static class ServerDatabases
{
    private const int UsualDatabases = 16;

    /// <summary>The databases in which SCAN finds a key, in order. Database 0 is selected before and afterwards.</summary>
    public static List<int> WithKeys(RespClient server)
    {
        List<int> found = HasKey(server) ? [0] : [];
        if (IgnoresSelect(server))
        {
            return found;
        }

        var (next, refusal) = (1, server.Ask("SELECT", "1"));
        for (; !refusal.IsError && next < ProtocolLimits.ProbeDatabasesMax; refusal = server.Ask("SELECT", $"{++next}"))
        {
            if (next == UsualDatabases && server.Ask("INFO", "server", "keyspace") is var own && own.Field("kvnode_version") is not null)
            {
                // KvNode may have thousands, and its INFO is exact.
                _ = server.Ask("SELECT", "0");
                return [.. found, .. NamedIn(own.ToString()).Where(static database => database >= UsualDatabases)];
            }

            found.AddRange(HasKey(server) ? [next] : []);
        }

        // A user may have the right to some databases only. Then INFO is all that tells of the others.
        var info = server.Ask("INFO", "keyspace").ToString();
        if (!refusal.IsUnavailable || (refusal.IsForbidden && !info.Contains("# Keyspace", StringComparison.OrdinalIgnoreCase)))
        {
            throw new IOException($"nobody knows its databases, because it answers SELECT {next} with: {refusal}");
        }

        foreach (var database in NamedIn(info).Where(database => database >= next))
        {
            found.Add(server.Ask("SELECT", $"{database}") is { IsError: true } error
                ? throw new IOException($"it has keys in database {database}, and refuses SELECT: {error}") : database);
        }

        _ = server.Ask("SELECT", "0");
        return found;
    }

    /// <summary>Selects a database. A server without SELECT has database 0 only.</summary>
    /// <returns>The error that says why there is no such database; null: it is selected.</returns>
    public static ServerReply? Select(RespClient server, int database) =>
        database != 0 && IgnoresSelect(server) ? new ServerReply('-', "ERR it takes any number for database 0"u8.ToArray(), [])
        : server.Ask("SELECT", $"{database}") is { IsError: true } error && !(database == 0 && error.IsUnavailable) ? error
        : null;

    /// <summary>The keys of the selected database, page by page. A page may be empty, and a key may come twice.</summary>
    public static IEnumerable<ServerReply[]> Scan(RespClient server, int pageKeys)
    {
        var cursor = "0";
        do
        {
            var page = server.Ask("SCAN", cursor, "COUNT", $"{pageKeys}");
            cursor = page.Items is [var next, _] ? next.ToString() : throw new IOException(page.IsError ? $"it refuses SCAN: {page}" : "its reply to SCAN makes no sense");
            yield return page.Items[1].Items;
        }
        while (cursor != "0");
    }

    private static bool HasKey(RespClient server) => Scan(server, ProtocolLimits.ProbeKeys).Any(static page => page.Length > 0);

    /// <summary>Kvrocks answers OK and stays in its one database. No server has this one.</summary>
    private static bool IgnoresSelect(RespClient server) => !server.Ask("SELECT", $"{int.MaxValue}").IsError;

    /// <summary>The databases for which INFO counts keys, in lines such as <c>db3:keys=5,expires=0</c>.</summary>
    private static IEnumerable<int> NamedIn(string info) =>
        from line in info.Split('\n')
        let words = line.TrimEnd().Split(':', '=', ',')
        where words is [['d', 'b', _, ..], "keys", not "0", ..] && words[0][2..].All(char.IsAsciiDigit)
        select int.Parse(words[0][2..], CultureInfo.InvariantCulture);
}
