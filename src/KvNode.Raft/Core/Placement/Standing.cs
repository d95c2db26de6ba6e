namespace KvNode.Raft.Core;

/// <summary>How well a member would lead, by its own report. ON THE WIRE, in a Ping and a Pong.</summary>
/// <param name="Priority">As Redis's <c>replica-priority</c>: the lower one is preferred, and 0 comes last.</param>
/// <param name="DistanceNs">The round trip to a majority of the voters; 0: not known.</param>
/// <param name="Reach">As in <see cref="ReachSurvey"/>.</param>
/// <param name="Declines">It should not lead now: it stops, lags, or has trouble with its disk or its port.</param>
internal readonly record struct Standing(int Priority, long DistanceNs, ulong Reach, bool Declines)
{
    public const int DefaultPriority = 100;

    private const int NearerTimes = 2;
    private const long NearerByNs = 10_000_000;

    /// <summary>Of a member that has reported none.</summary>
    public static Standing Unknown => new(DefaultPriority, DistanceNs: 0, Reach: 0, Declines: false);

    /// <summary>The priority as a number that sorts.</summary>
    public long Order => Priority == 0 ? long.MaxValue : Priority;

    /// <summary>The pings of <see cref="ReachSurvey"/> report none.</summary>
    public static bool IsIn(in Message message) => message.Hint.Term != 0;

    public static Standing Of(in Message message) => new((int)message.Entry.Term, (long)message.Entry.Index, message.Hint.Index, message.Reject);

    public Message Into(in Message message) =>
        message with { Entry = new EntryId((ulong)Priority, (ulong)DistanceNs), Hint = new EntryId(1, Reach), Reject = Declines };

    /// <summary>The difference is worth a transfer. This is a strict partial order, so transfers cannot go round in a circle.</summary>
    public bool IsClearlyBetterThan(in Standing other)
    {
        if (Order != other.Order)
        {
            return Order < other.Order;
        }

        return DistanceNs > 0 && other.DistanceNs >= NearerTimes * DistanceNs && other.DistanceNs - DistanceNs >= NearerByNs;
    }
}
