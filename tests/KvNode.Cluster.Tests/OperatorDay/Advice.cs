using System.Text.RegularExpressions;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>The first command in a line of a node's log.</summary>
/// <param name="Words">The arguments of <c>kvnode</c>; empty if a path is to be deleted.</param>
internal sealed partial record Advice(Machine Machine, string Words, string Path, string Line)
{
    public bool MakesCluster => Words.Contains("--force-new-cluster", StringComparison.Ordinal);

    public bool ComesSecond => Line.Contains("first follow the advice", StringComparison.Ordinal);

    /// <summary>Without the arguments, because a node may name another member to join in each round.</summary>
    public string Gist => $"{Machine}: {(Path.Length > 0 ? "delete" : Words.Split(' ')[0])}{(ComesSecond ? ", after another node" : "")}";

    /// <summary>Of the last line that names a command. Null: there is none, or the node has taken part in its cluster since.</summary>
    public static Advice? Of(Machine machine)
    {
        var line = Array.FindLast(machine.Process!.ErrorText.Split('\n'), line => Command().IsMatch(line) || (!machine.HasExited && EndOfWait().IsMatch(line)));
        return Command().Match(line ?? "") is { Success: true } found
            ? new Advice(machine, found.Groups["words"].Value, found.Groups["path"].Value, line!)
            : null;
    }

    public override string ToString() => Path.Length > 0 ? $"{Machine}: delete {Path}" : $"{Machine}: kvnode {Words}";

    [GeneratedRegex("'kvnode (?<words>[^']+)'|[Dd]elete '(?<path>/[^']+)'", RegexOptions.ExplicitCapture)]
    private static partial Regex Command();

    [GeneratedRegex("the other members accept this node|so run no command here|Leader of term [0-9]+: (?!not known)", RegexOptions.ExplicitCapture)]
    private static partial Regex EndOfWait();
}
