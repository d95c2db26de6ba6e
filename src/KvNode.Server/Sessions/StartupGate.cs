using KvNode.Commands.Table;

namespace KvNode.Server.Sessions;

/// <summary>Holds clients' commands until the node has its cluster's state. An empty state has no password and no settings, so it would
/// admit anything. Any thread.</summary>
/// <param name="patience"><c>--leader-wait</c>.</param>
internal sealed class StartupGate(TimeSpan patience)
{
    private readonly TaskCompletionSource<bool> _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isClosed;

    public bool IsOpen => _opened.Task is { IsCompletedSuccessfully: true, Result: true } && !_isClosed;

    /// <summary>The checks of an empty node, which take a few seconds at most. A client's patience begins after them.</summary>
    public Task FirstChecks { get; set; } = Task.CompletedTask;

    /// <summary>The reason for which it is closed, if Raft's status does not show that.</summary>
    public string? Problem { get; set; }

    /// <summary>The node has its cluster's users without its state, so it takes logins for the health checks. Set before it listens.</summary>
    public bool KnowsUsers { get; set; }

    /// <summary>The node is a member of a cluster that was below the minimum level at its start. Set before it listens.</summary>
    public bool WaitsForUpgrade { get; set; }

    public static StartupGate CreateOpen()
    {
        var gate = new StartupGate(TimeSpan.Zero);
        gate.Open();
        return gate;
    }

    /// <summary>The command concerns this node only, or logs in for one that does, so it runs while the gate is closed.</summary>
    public bool LetsPass(CommandSpec command) =>
        command.Name is "PING" or "QUIT" or "INFO" or "ROLE" or "RAFT|INFO" or "RAFTSTATE" or "RAFTSTATS" or "RAFTLEADER" or "RAFTPEERS"
        || (KnowsUsers && command.Name is "AUTH" or "HELLO" or "SHUTDOWN");

    public void Open() => _opened.TrySetResult(true);

    /// <summary>The node stops. A gate that is not open yet never opens.</summary>
    public void Abandon() => _opened.TrySetResult(false);

    /// <summary>For good: the node's state is not that of its cluster.</summary>
    public void Close(string problem)
    {
        Problem = problem;
        _isClosed = true;
        Abandon();
    }

    /// <returns>False: the gate is still closed.</returns>
    public async Task<bool> WaitAsync(CancellationToken gone)
    {
        const ConfigureAwaitOptions Quietly = ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing;
        await FirstChecks.WaitAsync(gone).ConfigureAwait(Quietly);
        await ((Task)_opened.Task).WaitAsync(patience, gone).ConfigureAwait(Quietly);
        return IsOpen;
    }
}
