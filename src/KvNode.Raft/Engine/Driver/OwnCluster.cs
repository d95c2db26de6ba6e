using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// The cluster as this node knows it: the configuration in force, and whether the node is all of it or has been removed from it. The core has
/// the configuration too, but only the thread with the turn may look there. Other threads read this copy, for example to answer a client that
/// asks for the members. The transport gets its peers from here, so a removed node calls nobody, whatever entries it still applies.
/// </summary>
/// <remarks>Within a turn, except for <see cref="Membership"/>, <see cref="IsAlone"/> and <see cref="IsBelowLevelMin"/>.</remarks>
/// <param name="addressOf">See <see cref="DriverParts.AddressOf"/>.</param>
/// <param name="levelMin">See <see cref="RaftOptions.LevelMin"/>.</param>
internal sealed class OwnCluster(RaftCore core, IPeerTransport links, Func<ulong, Membership, string?> addressOf, int levelMin)
{
    private volatile Membership _membership = core.Membership;
    private volatile bool _isAlone;

    // The end of the log when this node became the whole cluster: up to there, those who left may have acknowledged.
    private ulong _aloneFrom;

    public Membership Membership => _membership;

    /// <summary>This node is the whole cluster.</summary>
    public bool IsAlone => _isAlone;

    /// <summary>The cluster is still at the level of an earlier release, or this node has not applied that much of its log.</summary>
    public bool IsBelowLevelMin => _membership.Level < levelMin;

    /// <summary>The reason for an operator, if this node is a member of a cluster that <see cref="IsBelowLevelMin"/>. Any thread.</summary>
    public string? WaitForLevel => _membership is var members && members.Level < levelMin && members.Contains(core.NodeId)
        ? $"the cluster is at level {members.Level}, and this release serves only from level {levelMin} on. "
            + "The level rises when a quorum of the voters runs this release, and one of them leads"
        : null;

    /// <summary>This node is the whole cluster, and has applied all that former members may have acknowledged.</summary>
    public bool IsAloneAndCaughtUp => _isAlone && core.Applied >= _aloneFrom;

    /// <summary>Why the cluster has removed this node; null while it has not.</summary>
    public string? Exclusion { get; private set; }

    /// <summary>The core has another configuration, and <see cref="Update"/> is due.</summary>
    public bool IsOutdated => !ReferenceEquals(core.Membership, _membership);

    public string? AddressOf(ulong node) => addressOf(node, _membership);

    public void Update()
    {
        var members = core.Membership;
        var isAlone = members is { Voters.Count: 1, IsJoint: false, Learners.Count: 0 } && members.Voters[0] == core.NodeId;
        if (isAlone && !_isAlone)
        {
            _aloneFrom = core.Log.Last.Index;
        }

        _membership = members;
        _isAlone = isAlone;
        if (Exclusion is null)
        {
            links.SetPeers(members.Addresses);
        }
    }

    public void Exclude(string reason)
    {
        Exclusion = reason;
        links.SetPeers(new Dictionary<ulong, string>());
    }
}
