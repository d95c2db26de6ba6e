using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>
/// Finds the process at the other end of a loopback connection: a proxy sees only an ephemeral port, and has
/// to know which node is calling.
/// </summary>
internal static class SocketOwners
{
    private const byte DiagByFamily = 20;
    private const int InodeOffset = 84;

    /// <param name="port">The caller's own port.</param>
    /// <param name="listener">The port it called.</param>
    /// <param name="pids">Who may have been.</param>
    /// <returns>One of the pids; null when it was none of them, or is gone already.</returns>
    public static int? Find(int port, int listener, IEnumerable<int> pids)
    {
        var inode = InodeOf(port, listener);
        return inode is null ? null : pids.Cast<int?>().FirstOrDefault(pid => Holds(pid!.Value, $"socket:[{inode}]"));
    }

    /// <summary>Asks for the one socket by sock_diag(7). Reading /proc/net/tcp takes tens of milliseconds, and nodes redial a dead peer all the time.</summary>
    private static uint? InodeOf(int port, int listener)
    {
        byte[] loopback = [127, 0, 0, 1, .. new byte[12]];
        byte[] request =
        [
            72, 0, 0, 0, DiagByFamily, 0, 1, 0, .. new byte[8], // nlmsghdr: length, type, NLM_F_REQUEST
            2, 6, 0, 0, .. BitConverter.GetBytes(-1), // inet_diag_req_v2: AF_INET, TCP, all states
            (byte)(port >> 8), (byte)port, (byte)(listener >> 8), (byte)listener, .. loopback, .. loopback,
            .. new byte[4], .. BitConverter.GetBytes(-1L), // any interface, no cookie
        ];
        var reply = Posix.AskSocketDiagnostics(request);
        return reply[4] == DiagByFamily ? BitConverter.ToUInt32(reply, InodeOffset) : null;
    }

    private static bool Holds(int pid, string socket)
    {
        try
        {
            foreach (var descriptor in Directory.EnumerateFiles($"/proc/{pid}/fd"))
            {
                if (new FileInfo(descriptor).LinkTarget == socket)
                {
                    return true;
                }
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The process ended, or a descriptor was closed while we looked.
        }

        return false;
    }
}
