namespace KvNode.Raft;

/// <summary>The host's part in deciding who is a node, in a cluster that has only certificates for that. Any thread.</summary>
public interface IPeerAccess
{
    /// <summary>A client needs no password to add a node, so a node needs none either.</summary>
    bool IsOpen { get; }

    /// <summary>The hashes of the present passwords with which a client could add a node.</summary>
    IEnumerable<byte[]> AcceptedPasswords { get; }

    /// <summary>The hashes that this node shows to others, the most promising first.</summary>
    IEnumerable<byte[]> OwnPasswords { get; }

    /// <summary>For each other shard, the addresses of its members.</summary>
    IEnumerable<string[]> OtherShards { get; }
}
