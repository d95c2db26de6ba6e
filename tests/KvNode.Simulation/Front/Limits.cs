namespace KvNode.Server;

/// <summary>Stands for the server's class, which needs the whole server. The probes compile with it, and no run reaches these bounds.</summary>
internal static class Limits
{
    public const int ProbedKeyBytes = 0;
    public const int ProbedRangeBytesMax = int.MaxValue;
}
