using System.Diagnostics;
using System.Net.Sockets;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Sockets;

namespace KvNode.Server.Hosting;

/// <summary>The library's start waits until the node is ready. It does not wait for members that do not listen yet, because the caller may start these next.</summary>
internal static class StartWait
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    /// <param name="completion">Of the runner. Its failure ends the wait, and is thrown.</param>
    /// <exception cref="TimeoutException">A new node does not get into the cluster of the one member that it was given.</exception>
    public static async Task RunAsync(NodeOptions options, NodeRunner runner, Task completion, CancellationToken cancellation)
    {
        if (runner.Node is { } first && !await CanBecomeReadyAsync(options, first.Control.Status, cancellation))
        {
            return;
        }

        var clock = Stopwatch.StartNew();
        while (!completion.IsCompleted)
        {
            if (runner is { IsStopping: false, Node.Control: { } node } && IsOver(options, node, isLate: clock.Elapsed > Patience))
            {
                return;
            }

            await Task.Delay(Pause, cancellation);
        }

        await completion;
    }

    private static bool IsOver(NodeOptions options, INodeControl node, bool isLate)
    {
        var problem = HealthCheck.Problem(node);
        if (isLate && options.Join is not null && node.Status.ClusterId == 0)
        {
            throw new TimeoutException(problem);
        }

        return problem is null || isLate;
    }

    private static async Task<bool> CanBecomeReadyAsync(NodeOptions options, NodeStatus status, CancellationToken cancellation)
    {
        if (options.Meet.Length > 0)
        {
            return false;
        }

        var voters = status.Members.Where(static member => member.Voter).ToList();
        if (voters.Count > 0)
        {
            var others = voters.Where(voter => voter.Id != status.NodeId).Select(static voter => voter.Address);
            return 2 * await CountAbsentAsync(others, cancellation) < voters.Count;
        }

        return options.Join != RaftOptions.WaitToBeAdded && await CountAbsentAsync(options.JoinList, cancellation) == 0;
    }

    private static async Task<int> CountAbsentAsync(IEnumerable<string> addresses, CancellationToken cancellation) =>
        (await Task.WhenAll(addresses.Select(address => IsListeningAsync(address, cancellation)))).Count(static isListening => !isListening);

    private static async Task<bool> IsListeningAsync(string address, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(Patience);
        try
        {
            var (host, port) = ClusterCommands.Split(address);
            var addresses = await Resolver.FindAsync(host, timeout.Token);
            timeout.CancelAfter(ProbeTimeout);
            using var socket = await Dialer.ConnectAsync(addresses, port, isUnseen: false, timeout.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
        {
            return false;
        }
    }
}
