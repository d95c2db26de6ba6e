using System.Globalization;

namespace KvNode.Archive.Format;

/// <summary>Names one line of entries: an index means one entry in it. PERSISTED, as the name of its folder.</summary>
/// <param name="Branch">From 1. A cluster takes the next one when it has lost entries that are archived.</param>
internal readonly record struct HistoryId(ulong Cluster, int Branch)
{
    public string FullFolder => $"{this}/full/";

    public string LogFolder => $"{this}/log/";

    public static HistoryId? TryParse(string name) =>
        name.TrimEnd('/').Split('-') is [var cluster, var branch]
        && ulong.TryParse(cluster, NumberStyles.AllowHexSpecifier, null, out var id)
        && int.TryParse(branch, NumberStyles.None, null, out var number)
        && new HistoryId(id, number) is var history && $"{history}" == name.TrimEnd('/')
            ? history
            : null;

    public override string ToString() => $"{Cluster:x16}-{Branch}";
}
