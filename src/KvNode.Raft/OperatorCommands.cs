namespace KvNode.Raft;

/// <summary>The commands that a message advises for one stopped node. Each is in quotes and has the node's directories, so an operator can paste it.</summary>
public sealed class OperatorCommands(string dataDirectory, string logDirectory)
{
    public string Claim => $"'kvnode claim --data {WordOf(dataDirectory)}'";

    public string Salvage => $"'kvnode salvage {WordOf(dataDirectory)} {WordOf(Path.Combine(dataDirectory, DataFiles.Rescue, "salvaged"))}{LogFlag}'";

    private string Flags => $"--data {WordOf(dataDirectory)}{LogFlag}";

    private string LogFlag => FullPathOf(dataDirectory) == FullPathOf(logDirectory) ? "" : $" --log-dir {WordOf(logDirectory)}";

    /// <summary>A full path as one word of a shell.</summary>
    public static string WordOf(string path) => FullPathOf(path) is var full && full.Contains(' ', StringComparison.Ordinal) ? $"\"{full}\"" : full;

    /// <param name="members">For <c>--join</c>.</param>
    public string SetAside(params string[] members) => $"'kvnode set-aside {Flags}{(members.Length == 0 ? "" : $" --join {string.Join(',', members)}")}'";

    /// <param name="address">The node's address in the new cluster.</param>
    public string Recover(string address) => $"'kvnode recover --force-new-cluster {Flags} --advertise {address}'";

    private static string FullPathOf(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
}
