namespace KvNode.Embedded;

/// <summary>The part that a node plays in its cluster.</summary>
public enum KvNodeRole
{
    /// <summary>The node has stopped, or is stopping. This role is final.</summary>
    Stopped = 0,

    /// <summary>The node runs and does not lead. It may be a non-voter, a candidate, or without a cluster.</summary>
    Follower = 1,

    /// <summary>The node leads, as far as it knows. A leader that is cut off learns of its successor late, so the role is no lock.</summary>
    Leader = 2,
}
