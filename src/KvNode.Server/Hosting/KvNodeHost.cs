using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Protocol;

namespace KvNode.Server.Hosting;

/// <summary>Runs the program's node, with all that belongs to a process: standard error, signals, systemd and the exit code.</summary>
internal static class KvNodeHost
{
    /// <param name="unknownVariables">See <see cref="CommandLine.UnknownVariables"/>.</param>
    /// <returns>The process's exit code.</returns>
    public static async Task<int> RunAsync(NodeOptions options, string[] unknownVariables)
    {
        Malloc.KeepLessThan(ProtocolLimits.PooledBufferBytesMax);
        var (sink, logging) = LogSink.Open(options);
        using var sinkEnd = sink;
        using var loggingEnd = logging;
        var log = logging.CreateLogger("kvnode");
        if (unknownVariables.Length > 0)
        {
            Log.UnknownVariables(log, string.Join(", ", unknownVariables));
        }

        using var service = new ServiceNotifier(log);
        var runner = new NodeRunner(options, log);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Renew);
        return await runner.RunAsync(service.Ready) ? ExitCodes.Ok : ExitCodes.Stale;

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
}
