namespace KvNode.Server.Network;

/// <summary>
/// How .NET polls the sockets that are left to it: those to servers other than nodes.
/// The switches are read once, when the first socket of the process is made, so <see cref="Prepare"/> is the first line of the program.
/// </summary>
internal static class SocketEngine
{
    private const string InlineCompletions = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";
    private const string ThreadCount = "DOTNET_SYSTEM_NET_SOCKETS_THREAD_COUNT";

    /// <summary>The AWS SDK renews the credentials of a machine or a container with blocking calls on the pool, which also runs handshakes and timers.</summary>
    private const int SparePoolThreads = 2;

    public static void Prepare()
    {
        // .NET's poller only hands completions to the pool, whatever the user has set. A library that blocks on the poller would wait for itself.
        Environment.SetEnvironmentVariable(InlineCompletions, "0");
        if (string.IsNullOrEmpty(Environment.GetEnvironmentVariable(ThreadCount)))
        {
            Environment.SetEnvironmentVariable(ThreadCount, "1");
        }

        ThreadPool.GetMinThreads(out var workers, out var ports);
        _ = ThreadPool.SetMinThreads(workers + SparePoolThreads, ports);
    }
}
