using System.IO.Enumeration;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>The table of the data directory, as the reference has it. Tidy holds that page to the program's <c>DataFiles</c>.</summary>
internal static class Inventory
{
    private static readonly string[] Patterns =
    [
        .. File.ReadLines(Path.Combine(Repository.Root, "docs/reference/data-directory.md"))
            .Where(static line => line.StartsWith("| `", StringComparison.Ordinal))
            .Select(static line => line.Split('`')[1].Replace("ID", new string('?', 16), StringComparison.Ordinal)),
    ];

    /// <summary>The files and folders without a row, in a stopped node's directory and in its store's folder.</summary>
    public static IEnumerable<string> FindUnlisted(string data) =>
        from path in Directory.GetFileSystemEntries(data).Concat(Directory.GetFileSystemEntries(Path.Combine(data, "lmdb")))
        let name = Path.GetRelativePath(data, path) + (Directory.Exists(path) ? "/" : "")
        where !Array.Exists(Patterns, pattern => Matches(pattern, name) || Matches(pattern + ".draft", name))
        select name;

    private static bool Matches(string pattern, string name) => FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false);
}
