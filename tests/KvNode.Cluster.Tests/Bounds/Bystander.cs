using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A plain client that sends SET and GET beside a load, and a watch of the nodes' memory. Tests print its latency, and never judge it.</summary>
internal sealed class Bystander
{
    private const int PauseMilliseconds = 5;

    private readonly List<long> _latenciesMs = [];
    private volatile bool _isOver;

    public long PeakBytes { get; private set; }

    /// <param name="nodes">The client is at the first one.</param>
    public static Bystander Beside(NodeProcess[] nodes, Action load)
    {
        var bystander = new Bystander();
        Task[] tasks = [SmallNode.OnThread(() => bystander.Ask(nodes[0])), SmallNode.OnThread(() => bystander.Watch(nodes))];
        try
        {
            load();
        }
        finally
        {
            bystander._isOver = true;
            Task.WaitAll(tasks);
        }

        bystander._latenciesMs.Sort();
        return bystander;
    }

    public override string ToString() =>
        $"peak {PeakBytes >> 20} MiB, p99 {_latenciesMs[_latenciesMs.Count * 99 / 100]} ms, longest {_latenciesMs[^1]} ms of {_latenciesMs.Count}";

    private void Ask(NodeProcess node)
    {
        RespArgument[][] commands = [["SET", "plain", "1"], ["GET", "plain"]];
        using var client = node.Connect(SmallNode.Patience);
        _ = client.Call("SELECT", "9");
        do
        {
            var clock = Stopwatch.StartNew();
            var reply = client.Call(commands[_latenciesMs.Count % 2]);
            Assert.False(reply.IsError, reply.Text);
            _latenciesMs.Add(clock.ElapsedMilliseconds);
            Thread.Sleep(PauseMilliseconds);
        }
        while (!_isOver);
    }

    private void Watch(NodeProcess[] nodes)
    {
        while (!_isOver)
        {
            PeakBytes = Math.Max(PeakBytes, nodes.Max(static node => node.Process.PrivateMemoryBytes));
            Thread.Sleep(PauseMilliseconds);
        }
    }
}
