namespace KvNode;

/// <summary>Stack sizes beyond the program's default of 2 MiB.</summary>
public static class ThreadStacks
{
    /// <summary>For a thread that may apply log entries. An overflow there would end all nodes, so it has a wide margin.</summary>
    public const int ApplyingBytes = 8 << 20;
}
