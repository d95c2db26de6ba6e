using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Protocol;
using KvNode.Server.Configuration;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;

namespace KvNode.Server.Hosting;

/// <summary>Runs the program's node, with all that belongs to a process: standard error, signals, systemd and the exit code.</summary>
internal static class KvNodeHost
{
    private static readonly TimeSpan HealthPause = TimeSpan.FromMilliseconds(10);

    /// <param name="unknownVariables">See <see cref="CommandLine.UnknownVariables"/>.</param>
    /// <returns>The process's exit code.</returns>
    public static async Task<int> RunAsync(NodeOptions options, RestartSettings kept, string[] unknownVariables)
    {
        Malloc.KeepLessThan(ProtocolLimits.PooledBufferBytesMax);
        var isCacheHidden = PageCache.AvoidFatalCall();
        using var standIn = options.AsRedis is { } redis ? new RedisStandIn(options, redis) : null;
        var (sink, logging) = LogSink.Open(options.LogFormat, standIn?.WriteLog);
        using var sinkEnd = sink;
        using var loggingEnd = logging;
        var runner = new NodeRunner(options, logging.CreateLogger("kvnode"), kept);
        var log = runner.Log;
        if (isCacheHidden)
        {
            Log.PageCacheHidden(log);
        }

        if (unknownVariables.Length > 0)
        {
            Log.UnknownVariables(log, string.Join(", ", unknownVariables));
        }

        using var service = new ServiceNotifier(log);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        OwnProgram.StopIgnoringHangUp();
        using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Renew);
        var running = runner.RunAsync(OnListening);
        await (standIn?.AnnounceAsync(log, running, () => AwaitHealthAsync(runner)) ?? Task.CompletedTask);
        return await running ? ExitCodes.Ok : ExitCodes.Stale;

        void OnListening()
        {
            standIn?.OnListening();
            service.Ready();
        }

        // As in Redis, it ends nothing. Programs that renew certificates send it.
        void Renew(PosixSignalContext signal)
        {
            signal.Cancel = true;
            Log.HungUp(log);
            runner.Node?.ReadSecurityFiles();
        }

        void Stop(PosixSignalContext signal)
        {
            // Cancelling the default keeps the process until the node is down.
            signal.Cancel = true;
            service.Stopping();
            runner.Stop(signal.Signal.ToString());
        }
    }

    private static async Task<bool> AwaitHealthAsync(NodeRunner runner)
    {
        while (!runner.IsStopping && (runner.Node is not { } node || HealthCheck.Problem(node.Control) is not null))
        {
            await Task.Delay(HealthPause);
        }

        return !runner.IsStopping;
    }
}
