namespace KvNode.Raft.Engine;

/// <summary>
/// Finds that this node's port is closed: no member has a connection to it. The cluster goes on over the connections that the node has
/// opened. But clients that look for the leader, and the requests of other members, would not reach it. So it should not lead.
/// </summary>
internal struct PortWatch
{
    /// <summary>Longer than the members wait between two calls.</summary>
    private const long ClosedAfterNs = 2_000_000_000;

    /// <summary>A handover that fails holds up writes.</summary>
    private const long RetryAfterNs = 10_000_000_000;

    private long? _uncalledSince;
    private long? _handedOverAt;

    /// <summary>At each tick.</summary>
    public bool IsClosed(bool isCalled, long now)
    {
        _uncalledSince = isCalled ? null : _uncalledSince ?? now;
#if PLANTED_BUGS
        _uncalledSince = Planted.Is(Bug.LeadsBehindClosedPort) ? null : _uncalledSince;
#endif
        return now - _uncalledSince >= ClosedAfterNs;
    }

    public bool TryBeginHandover(long now)
    {
        if (now - _handedOverAt < RetryAfterNs)
        {
            return false;
        }

        _handedOverAt = now;
        return true;
    }
}
