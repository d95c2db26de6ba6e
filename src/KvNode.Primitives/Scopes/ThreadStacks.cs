namespace KvNode;

/// <summary>Stack sizes of a node's threads. A guest cannot rely on the default of its host.</summary>
public static class ThreadStacks
{
    public const int UsualBytes = 2 << 20;

    /// <summary>For a thread that may apply log entries. An overflow there would end all nodes, so it has a wide margin.</summary>
    public const int ApplyingBytes = 8 << 20;
}
