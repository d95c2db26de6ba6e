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
        ClusterEventKind.Repair or ClusterEventKind.Cut or ClusterEventKind.Aside => each.IsDone ? ",done=1" : ",done=0",
        ClusterEventKind.Compaction => string.Create(CultureInfo.InvariantCulture, $",old_bytes={each.OldBytes},new_bytes={each.NewBytes}"),
        ClusterEventKind.Loss => DetailsOfLoss(each),
        ClusterEventKind.Shard when each.Change == ShardChange.Move => string.Create(CultureInfo.InvariantCulture, $",change=move,slots={each.Slots}"),
        ClusterEventKind.Shard => $",change={each.Change.ToString().ToLowerInvariant()}",
        _ => "",
    };

    private static string DetailsOfLoss(ClusterEvent loss)
    {
        var end = loss.IsDone ? string.Create(CultureInfo.InvariantCulture, $",done=1,silent_ms={loss.SilentMs}") : ",done=0";
        return loss.Observer == 0 ? end : $"{end},seen_by={MemberCommands.IdOf(loss.Observer)}";
    }
}
