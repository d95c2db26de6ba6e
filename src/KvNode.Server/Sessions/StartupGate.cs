using KvNode.Commands.Table;

namespace KvNode.Server.Sessions;

/// <summary>Holds clients' commands until the node has its cluster's state. An empty state has no password and no settings, so it would
/// admit anything. Any thread.</summary>
/// <param name="opened">False: the node stops first.</param>
/// <param name="patience"><c>--leader-wait</c>.</param>
internal sealed class StartupGate(Task<bool> opened, TimeSpan patience)
{
    private volatile bool _isClosed;

    public static StartupGate Open { get; } = new(Task.FromResult(true), TimeSpan.Zero);

    public bool IsOpen => opened.IsCompletedSuccessfully && opened.Result && !_isClosed;

    /// <summary>For good: the node's state may not be that of its cluster.</summary>
    public void Close() => _isClosed = true;

    /// <summary>It describes this node only, and does not wait.</summary>
    public static bool IsHealthCheck(CommandSpec command) =>
        command.Name is "PING" or "QUIT" or "INFO" or "ROLE" or "RAFT|INFO" or "RAFTSTATE" or "RAFTSTATS" or "RAFTLEADER" or "RAFTPEERS";

    /// <returns>False: the gate is still closed.</returns>
    public async Task<bool> WaitAsync(CancellationToken gone)
    {
        await ((Task)opened).WaitAsync(patience, gone).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
        return IsOpen;
    }
}
