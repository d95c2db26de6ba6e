using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Protocol;

namespace KvNode.Server.Hosting;

/// <summary>Runs one node from start to stop: SIGTERM, SIGINT or SHUTDOWN.</summary>
internal static class KvNodeHost
{
    /// <param name="unknownVariables">See <see cref="CommandLine.UnknownVariables"/>.</param>
    /// <returns>The process's exit code.</returns>
    public static async Task<int> RunAsync(NodeOptions options, string[] unknownVariables)
    {
        ProtocolLimits.Halvings = options.Memory.Halvings;
        Malloc.KeepLessThan(ProtocolLimits.PooledBufferBytesMax);
        LargeArrays.GarbageBytesMax = options.Memory.GarbageBytesMax;
        ProtocolLimits.TextSpill = new MemorySpill(options.DataDirectory, options.Memory.SpillFromBytes);
        var (sink, logging) = LogSink.Open(options);
        using var sinkEnd = sink;
        using var loggingEnd = logging;
        var log = logging.CreateLogger("kvnode");
        if (unknownVariables.Length > 0)
        {
            Log.UnknownVariables(log, string.Join(", ", unknownVariables));
        }

        string[] ignored = [.. options.IgnoredSettings.Except(options.RedisFiles.SettingsInUse(options.DataDirectory), StringComparer.Ordinal)];
        if (ignored.Length > 0)
        {
            Log.IgnoredSettings(log, string.Join(", ", ignored));
        }

        foreach (var warning in options.Warnings)
        {
            Log.SettingWarning(log, warning);
        }

        using var service = new ServiceNotifier(log);
        var stop = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        Node? node = null, earlier = null;
        using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Renew);
        while (true)
        {
            await using (node = await Node.StartAsync(options, log, () => stop.TrySetResult("SHUTDOWN"), stop.Task))
            {
                node.Succeed(earlier);
                service.Ready();
                Log.Stopping(log, await Task.WhenAny(stop.Task, node.Stranded) == stop.Task ? await stop.Task : "to start again as a new node");
            }

            if (stop.Task.IsCompleted)
            {
                break;
            }

            earlier = Interlocked.Exchange(ref node, null)!;
            earlier.ForgetIfUnused();
        }

        Log.Stopped(log);
        return node.IsDrained ? ExitCodes.Ok : ExitCodes.Stale;

        // As in Redis, it ends nothing. Programs that renew certificates send it.
        void Renew(PosixSignalContext signal)
        {
            signal.Cancel = true;
            Log.HungUp(log);
            Volatile.Read(ref node)?.ReadSecurityFiles();
        }

        void Stop(PosixSignalContext signal)
        {
            // Cancelling the default keeps the process until the node is down.
            signal.Cancel = true;
            service.Stopping();
            stop.TrySetResult(signal.Signal.ToString());
        }
    }
}
