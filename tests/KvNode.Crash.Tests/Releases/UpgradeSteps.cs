using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>The operator's steps and checks during an upgrade.</summary>
internal static class UpgradeSteps
{
    public static void Lead(NodeProcess node) => Poll(
        () =>
        {
            _ = Ask(node, "RAFT", "TRANSFER", $"{node.Options.Address}:{node.Port}");
            return Ask(node, "RAFTSTATE").Text == "Leader";
        },
        "the node does not become the leader");

    public static void WaitForArchive(NodeProcess leader)
    {
        var index = Info(leader, "raft_applied_index");
        Poll(() => Info(leader, "archive_index") >= index && Info(leader, "archive_last_backup_time") > 0, "the leader does not archive");
    }

    public static void WaitForTodaysLevel(params NodeProcess[] nodes) =>
        Poll(() => Array.TrueForAll(nodes, static node => Info(node, "raft_cluster_level") == Info(node, "raft_program_level")), "the level does not rise");

    public static long Info(NodeProcess node, string field) => long.Parse(InfoText(node, field));

    public static string InfoText(NodeProcess node, string field) =>
        Ask(node, "INFO", "everything").Text.Split("\r\n").Single(line => line.StartsWith($"{field}:", StringComparison.Ordinal))[(field.Length + 1)..];

    /// <summary>A node ends the connection after CLUSTERDOWN or UNKNOWN, so each command has its own.</summary>
    public static RespValue Ask(NodeProcess node, params RespArgument[] command)
    {
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        return client.Call(command);
    }

    /// <summary>Asks seldom, because each question takes CPU time from the nodes.</summary>
    private static void Poll(Func<bool> happened, string otherwise) => Waiting.Until(happened, otherwise, pauseMs: 50);
}
