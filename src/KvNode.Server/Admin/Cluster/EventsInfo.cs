using System.Globalization;
using KvNode.Commands.Stats;

namespace KvNode.Server.Admin;

/// <summary>INFO's section Events.</summary>
internal static class EventsInfo
{
    public static void Write(InfoFields to, INodeControl node)
    {
        foreach (var (number, each) in (node.Events?.NewestFirst ?? []).Index())
        {
            to.Add($"event{number}", string.Create(
                CultureInfo.InvariantCulture,
                $"kind={each.Kind.ToString().ToLowerInvariant()},unix_ms={each.UnixMs},id={MemberCommands.IdOf(each.Member)},"
                + $"addr={InfoFields.InList(each.Address)}{DetailsOf(each)}"));
        }
    }

    private static string DetailsOf(ClusterEvent each) => each.Kind switch
    {
        ClusterEventKind.Election => string.Create(CultureInfo.InvariantCulture, $",term={each.Term}"),
        ClusterEventKind.Repair => each.IsDone ? ",done=1" : ",done=0",
        ClusterEventKind.Compaction => string.Create(CultureInfo.InvariantCulture, $",old_bytes={each.OldBytes},new_bytes={each.NewBytes}"),
        _ => "",
    };
}
