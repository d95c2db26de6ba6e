namespace KvNode.Raft.Transport;

/// <summary>The engine's knowledge for the <see cref="CallerCheck"/>. Any thread.</summary>
internal interface ICallerRules
{
    /// <summary>False: the node is in no cluster.</summary>
    bool IsInForce { get; }

    IPeerAccess Access { get; }

    /// <summary>A member or another shard's member has this address, or this node's operator has named it.</summary>
    bool Knows(string address);

    /// <summary>Asks the known members whether the cluster has a member at this address, because this node may have missed its addition. It takes two seconds at most.</summary>
    Task<bool> IsVouchedForAsync(string address);
}
