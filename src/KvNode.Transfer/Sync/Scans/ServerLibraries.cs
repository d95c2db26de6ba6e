using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>The function libraries of a server, as FUNCTION LIST shows them.</summary>
/// <param name="Masters">The sources by their names, for each master. Empty: there is an obstacle.</param>
/// <param name="Obstacle">Why nobody can read them; null: they are read.</param>
/// <param name="HasAny">The server is known to have some.</param>
internal sealed record ServerLibraries(Dictionary<string, string>[] Masters, string? Obstacle, bool HasAny)
{
    public static ServerLibraries Of(ScannedServer server)
    {
        var lists = server.AskAll("FUNCTION", "LIST", "WITHCODE");
        if (Array.Find(lists, static list => list.IsError) is { } error)
        {
            // A server that has never heard of functions has none. One that hides the command may count them.
            var counted = server.Sum("memory", "number_of_libraries");
            return counted == 0 || (counted is null && ScannedServer.IsUnknown(error)) ? new([[with(StringComparer.Ordinal)]], Obstacle: null, HasAny: false)
                : new([], $"{server} refuses FUNCTION LIST: {ScannedServer.TextOf(error)}", HasAny: counted > 0);
        }

        ServerReply[] libraries = [.. lists.SelectMany(static list => list.Items)];
        return Array.Exists(libraries, static library => library.ValueOf("library_name") is null || library.ValueOf("library_code") is null)
            ? new([], $"{server} lists them in a form that is not known", HasAny: true)
            : new(Array.ConvertAll(lists, SourcesIn), Obstacle: null, HasAny: libraries.Length > 0);
    }

    /// <summary>The names of the libraries that one of the masters lacks, or has with another source.</summary>
    public string[] DifferencesTo(ServerLibraries other)
    {
        Dictionary<string, string>[] all = [.. Masters, .. other.Masters];
        return
        [
            .. all.SelectMany(static sources => sources.Keys).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)
                .Where(name => Array.Exists(all, sources => sources.GetValueOrDefault(name) != all[0].GetValueOrDefault(name))),
        ];
    }

    private static Dictionary<string, string> SourcesIn(ServerReply list) =>
        list.Items.ToDictionary(static library => library.ValueOf("library_name")!, static library => library.ValueOf("library_code")!, StringComparer.Ordinal);
}
