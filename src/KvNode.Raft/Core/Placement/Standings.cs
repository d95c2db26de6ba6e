namespace KvNode.Raft.Core;

/// <summary>The <see cref="Standing"/> of each member, and the order of preference that follows. All members probe each other in rounds.</summary>
/// <remarks>Safety does not depend on it, so the members need not agree.</remarks>
internal sealed class Standings(CoreOptions options)
{
    private const int SilentRoundsMax = 3;

    private readonly Dictionary<ulong, Member> _members = [];
    private Membership _membership = Membership.Empty;

    /// <summary>This node's priority from the next round on.</summary>
    public int Priority { get; set; } = options.Priority;

    /// <summary>As of the last round, so the others compare the same values.</summary>
    public Standing Own { get; private set; } = Standing.Unknown with { Priority = options.Priority };

    public Dictionary<ulong, Member>.KeyCollection Others => _members.Keys;

    public Standing Of(ulong node) => node == options.NodeId ? Own : _members.GetValueOrDefault(node)?.Standing ?? Standing.Unknown;

    /// <summary>A voter that answers probes with its standing, and does not decline.</summary>
    public bool IsWilling(ulong node) => _membership.IsVoter(node) && !Of(node).Declines
        && (node == options.NodeId || _members.GetValueOrDefault(node) is { Answers: true, Standing: not null });

    /// <summary>Another voter could lead, and is clearly better.</summary>
    public bool IsOutranked(ulong node)
    {
        foreach (var voter in _membership.VoterSpan)
        {
            if (IsWilling(voter) && Of(voter).IsClearlyBetterThan(Of(node)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Below 0: the first should rather lead.</summary>
    public int Compare(ulong one, ulong other) => RankOf(one).CompareTo(RankOf(other));

    /// <summary>The order of <see cref="Compare"/>, and among equals that of the ids.</summary>
    public bool Precedes(ulong one, ulong other) => Compare(one, other) is not 0 and var order ? order < 0 : one < other;

    public void SetMembers(Membership membership)
    {
        if (ReferenceEquals(membership, _membership))
        {
            return;
        }

        _membership = membership;
        foreach (var id in _members.Keys)
        {
            if (!membership.Contains(id))
            {
                _ = _members.Remove(id);
            }
        }

        foreach (var id in membership.Addresses.Keys)
        {
            if (id != options.NodeId && !_members.ContainsKey(id))
            {
                _members.Add(id, new Member());
            }
        }
    }

    public void BeginRound(bool declines)
    {
        var reach = 0UL;
        foreach (var (id, member) in _members)
        {
            member.SilentRounds = Math.Min(member.SilentRounds + 1, SilentRoundsMax);
            reach += member.Answers ? ReachSurvey.Weight(id, _membership) : 0;
        }

        Own = new Standing(Priority, MeasureDistance(), reach, declines);
    }

    public void OnPing(in Message ping)
    {
        if (Standing.IsIn(ping) && _members.TryGetValue(ping.From, out var member))
        {
            member.Standing = Standing.Of(ping);
        }
    }

    public void OnPong(in Message pong, long now, bool isCongested)
    {
        if (!_members.TryGetValue(pong.From, out var member))
        {
            return;
        }

        member.SilentRounds = 0;
        member.Standing = Standing.IsIn(pong) ? Standing.Of(pong) : null;
        if (pong.Context != 0 && (long)pong.Context <= now)
        {
            member.RoundTrip.Add(now - (long)pong.Context, isCongested);
        }
    }

    /// <summary>The member outranks nobody until it answers again.</summary>
    public void OnLost(ulong node)
    {
        if (_members.TryGetValue(node, out var member))
        {
            member.SilentRounds = SilentRoundsMax;
        }
    }

    private (bool Declines, long Order, bool IsOutranked) RankOf(ulong node) => (Of(node).Declines, Of(node).Order, IsOutranked(node));

    /// <returns>0: no majority answers, or a voter that answers is not measured yet.</returns>
    private long MeasureDistance()
    {
        var voters = _membership.VoterSpan;
        Span<long> times = stackalloc long[voters.Length];
        var count = 0;
        foreach (var voter in voters)
        {
            if (voter == options.NodeId)
            {
                times[count++] = 0;
            }
            else if (_members[voter] is { Answers: true } member)
            {
                if (member.RoundTrip.Nanoseconds == 0)
                {
                    return 0;
                }

                times[count++] = member.RoundTrip.Nanoseconds;
            }
        }

        times[..count].Sort();
        return count > voters.Length / 2 ? times[voters.Length / 2] : 0;
    }

    internal sealed class Member
    {
        public Standing? Standing { get; set; }

        public RoundTripFloor RoundTrip { get; } = new();

        public int SilentRounds { get; set; } = SilentRoundsMax;

        public bool Answers => SilentRounds < SilentRoundsMax;
    }
}
