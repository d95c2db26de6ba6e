using KvNode.Commands.Clients;

namespace KvNode.Shards.Members;

/// <summary>The part of a node that starts it again as an empty member of another cluster. Any thread.</summary>
internal interface IRejoin
{
    /// <summary>The node began its cluster on an empty directory, and has had no other member. So it may be a member that has lost its disk.</summary>
    bool HasBegunAlone { get; }

    /// <summary>Notes the order on disk, and has the node stopped and deleted. The caller has made sure that it has no keys, and can get none.</summary>
    /// <param name="member">The address of a member of the other cluster.</param>
    /// <param name="keepsId">No other node has counted this one's votes, so it may keep its id.</param>
    /// <param name="client">A client that waits for the result. Its command writes no reply if this returns true.</param>
    /// <returns>The client's connection goes on at the new node, which tells it whether it has joined.</returns>
    /// <exception cref="IOException">The order cannot be written.</exception>
    bool Begin(string member, bool keepsId, IClientControl? client = null);
}
