using System.Collections.Frozen;
using System.Text;

namespace KvNode.Commands.Table.Help;

/// <summary>The families of commands that Redis 8 has and KvNode lacks as a whole. Of some it lacks only a few from a later cluster level on.</summary>
internal static class MissingFamilies
{
    private const int NameBytesMax = 64;

    // A name that ends in a dot stands for all commands that begin with it, as JSON.GET does.
    private static readonly FrozenDictionary<string, string> FamilyByName = new (string Family, string Names)[]
    {
        ("arrays", "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek arset"),
        ("vector sets", "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim"),
        ("JSON", "json."),
        ("search", "ft. _ft. search."),
        ("Bloom filters", "bf."),
        ("cuckoo filters", "cf."),
        ("count-min sketches", "cms."),
        ("top-k lists", "topk."),
        ("t-digests", "tdigest."),
        ("time series", "ts. timeseries."),
    }.SelectMany(static row => row.Names.Split(' ').Select(name => KeyValuePair.Create(name, row.Family))).ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>The family of a command; null for any other name.</summary>
    public static string? Of(string command)
    {
        var dot = command.IndexOf('.', StringComparison.Ordinal);
        return dot == command.Length - 1 ? null : FamilyByName.GetValueOrDefault(dot < 0 ? command : command[..(dot + 1)]);
    }

    /// <summary>The end of the error for an unknown command; null if it is of no such family.</summary>
    public static string? Explain(ReadOnlySpan<byte> command, int level = ClusterLevel.OfThisProgram) =>
        command.Length <= NameBytesMax && Of(Encoding.Latin1.GetString(command)) is { } family
            ? $"KvNode lacks {(level >= LevelOf(family) ? "this command" : "the commands")} of {family}"
            : null;

    /// <summary>The cluster level that has brought most commands of a family.</summary>
    private static int LevelOf(string family) => family switch
    {
        "JSON" or "search" => Since.Search,
        "Bloom filters" or "time series" => Since.BloomsAndTimeSeries,
        _ => int.MaxValue,
    };
}
