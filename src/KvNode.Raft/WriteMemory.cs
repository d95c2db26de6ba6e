namespace KvNode.Raft;

/// <summary>The memory that applying one write may take, in MiB. The default is no bound.</summary>
/// <remarks>Each node's host says what it can afford, and the leader stamps the least of all members on each entry.</remarks>
public readonly record struct WriteMemory(uint MiB)
{
    public long Bytes => MiB == 0 ? long.MaxValue : (long)MiB << 20;

    public static WriteMemory Least(WriteMemory one, WriteMemory other) => one.Bytes <= other.Bytes ? one : other;
}
