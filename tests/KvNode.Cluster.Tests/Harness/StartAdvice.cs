using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Does what the message of a node that does not start tells its operator.</summary>
internal static partial class StartAdvice
{
    /// <summary>Starts the node, which must exit with this code.</summary>
    /// <returns>Its last line.</returns>
    public static string OfRefusedStart(ClusterNode node, int exitCode)
    {
        node.Spawn();
        Assert.True(node.WaitForExit() == exitCode, node.Process.ErrorText);
        return node.Process.LogWith("kvnode: ").Split('\n').Last(static line => line.Contains("kvnode: ", StringComparison.Ordinal));
    }

    /// <summary>The message must name exactly one command, or one file to delete.</summary>
    /// <returns>The output of the command.</returns>
    public static string Follow(string message)
    {
        var step = Assert.Single(Step().Matches(message));
        if (step.Groups["path"] is { Success: true } path)
        {
            File.Delete(path.Value);
            return "";
        }

        return Tool.RunOk(Repository.NodeBinary, step.Groups["words"].Value.Split(' ')).Text;
    }

    [GeneratedRegex("'kvnode (?<words>[^']+)'|delete '(?<path>[^']+)'")]
    private static partial Regex Step();
}
