using KvNode.Commands.Settings;

namespace KvNode.Server.Options;

/// <summary>The lines with which no cluster may begin: a wrong value, or a guard that a node cannot keep. Earlier releases have started with these lines, and an
/// upgrade or the replacement of a member must not fail. So a node of an existing cluster only warns.</summary>
internal sealed class LineObjections(List<string> warnings)
{
    private const int IdmpDefault = 100;

    private readonly List<string> _found = [];

    /// <summary>Null: there is no such line.</summary>
    public string? Text => _found.Count == 0 ? null
        : $"{string.Join(". ", _found.Select(static found => found.TrimEnd('.')))}. A new cluster does not begin with such a line: correct it or remove it";

    /// <param name="name">Of the setting, as the line spells it.</param>
    public void Add(ConfigLine line, string name, string problem)
    {
        AddWithoutWarning(line, name, problem);
        warnings.Add($"{line.Source}: {name} has no effect: {problem}");
    }

    /// <summary>For a line that keeps its effect in an existing cluster.</summary>
    public void AddWithoutWarning(ConfigLine line, string name, string problem) => _found.Add($"{line.Source}: {name}: {problem}");

    /// <summary>Looks at a line that the node does not use.</summary>
    /// <param name="isLast">No later line has the same name.</param>
    /// <returns>True: it objects.</returns>
    public bool TryAddIgnored(ConfigLine line, string value, bool isLast)
    {
        var problem = ProblemOf(line.Name, value) ?? (isLast ? GuardOf(line.Name, value.ToLowerInvariant()) : null);
        if (problem is not null)
        {
            Add(line, line.Name, problem);
        }

        return problem is not null;
    }

    /// <summary>Redis does not start with such a line either.</summary>
    private static string? ProblemOf(string name, string value)
    {
        if (name is ['t', 's', '-', ..] or ['b', 'f', '-', ..] && Typos.Hint(name, ModuleSettings.Rows.Select(static row => row.Name)) is [_, ..] and var hint)
        {
            return "KvNode has no such setting" + hint;
        }

        return IdleSettings.Rows.FirstOrDefault(row => row.Name == name)?.Change(ClusterSettings.Default, value) is (null, var problem) ? problem : null;
    }

    private static string? GuardOf(string name, string value) => (name, value) switch
    {
        ("stream-idmp-duration" or "stream-idmp-maxsize", _) when !int.TryParse(value, out var number) || number > IdmpDefault =>
            $"streams would let duplicates in sooner, because only XCFGSET changes the default of {IdmpDefault}",
        ("import-mode", not "no") => "keys would expire and be evicted during an import. REPLICAOF and kvnode sync copy keys with their times",
        ("aof-timestamp-enabled", not "no") => "a node keeps no append-only file of single writes. With --backup-to, kvnode restore can go back to any time",
        _ => null,
    };
}
