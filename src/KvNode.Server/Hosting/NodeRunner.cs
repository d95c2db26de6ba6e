using System.Runtime.ExceptionServices;

namespace KvNode.Server.Hosting;

/// <summary>Runs a node from its start to its stop, for the program and for the library. It replaces a stranded node by a new one.</summary>
internal sealed class NodeRunner(NodeOptions options, ILogger log)
{
    private readonly TaskCompletionSource<string> _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Node? _node;

    /// <summary>Null while a node starts, and after the last one has stopped. Any thread.</summary>
    public Node? Node => _node;

    public bool IsStopping => _stop.Task.IsCompleted;

    /// <summary>Any thread, any number of times.</summary>
    public void Stop(string reason) => _stop.TrySetResult(reason);

    /// <summary>Throws the cause of a failed start, or of a guest's fatal error. The node has released its ports and files by then.</summary>
    /// <param name="listening">Runs whenever a node has read its files and listens.</param>
    /// <returns>As <see cref="Node.IsDrained"/>.</returns>
    public Task<bool> RunAsync(Action listening) => options.IsGuest ? NodeScope.RunGuestAsync(() => RunAllAsync(listening)) : RunAllAsync(listening);

    private async Task<bool> RunAllAsync(Action listening)
    {
        WarnOfSettings();
        var node = await RunOneAsync(earlier: null, listening);
        while (!IsStopping)
        {
            node.ForgetIfUnused();
            node = await RunOneAsync(node, listening);
        }

        Log.Stopped(log);
        return node.IsDrained;
    }

    private async Task<Node> RunOneAsync(Node? earlier, Action listening)
    {
        var node = await Node.StartAsync(options, log, () => Stop("SHUTDOWN"), _stop.Task);
        await using (node)
        {
            _node = node;
            node.Succeed(earlier);
            listening();
            if (await Task.WhenAny(node.Failed, _stop.Task, node.Stranded) == node.Failed)
            {
                Stop("a fatal error");
            }

            Log.Stopping(log, IsStopping ? await _stop.Task : "to start again as a new node");
        }

        _node = null;
        if (node.Failed.IsCompleted)
        {
            ExceptionDispatchInfo.Throw(await node.Failed);
        }

        return node;
    }

    private void WarnOfSettings()
    {
        string[] ignored = [.. options.IgnoredSettings.Except(options.RedisFiles.SettingsInUse(options.DataDirectory), StringComparer.Ordinal)];
        if (ignored.Length > 0)
        {
            Log.IgnoredSettings(log, string.Join(", ", ignored));
        }

        foreach (var warning in options.Warnings)
        {
            Log.SettingWarning(log, warning);
        }
    }
}
