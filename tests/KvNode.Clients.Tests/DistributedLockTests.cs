using System.Diagnostics;
using KvNode.Testing;
using Medallion.Threading.Redis;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Three applications share a lock of DistributedLock.Redis. They give StackExchange.Redis all addresses, and leave its timeouts alone.</summary>
public sealed class DistributedLockTests
{
    private static readonly TimeSpan UsableMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan DoneMax = TimeSpan.FromSeconds(8);

    /// <summary>A contender asks for the lock at least every 800 ms.</summary>
    private static readonly TimeSpan HoldTime = TimeSpan.FromSeconds(1);

    // The last one never hears that the leader has changed. That happens to the others by chance, and to version 2.8 with RESP3.
    private static readonly string[] Protocols = ["", ",protocol=resp2", ",protocol=resp3,configChannel="];

    [Fact]
    public async Task TheLockPassesOnAfterTheLeadersDeath()
    {
        if (!Soak.IsOn)
        {
            await BusyMachine.RequireInTimeAsync(static () => TryAsync(0));
            return;
        }

        for (var trial = 0; trial < 30; trial++)
        {
            Assert.DoesNotContain(await TryAsync(trial), static time => time.IsLate);
        }
    }

    private static async Task<MeasuredTime[]> TryAsync(int trial)
    {
        using var directory = new TempDirectory("lock");

        // Load must not cause a second election, which could fail the release.
        using var cluster = new ClusterOfThree(directory.Sub("nodes"), "--election-timeout", Soak.IsOn ? "1000" : "3000");
        var addresses = string.Join(',', cluster.Ports.Select(static port => $"127.0.0.1:{port}"));
        var connections = await Task.WhenAll(
            Enumerable.Range(trial, 3).Select(number => ConnectionMultiplexer.ConnectAsync(addresses + Protocols[number % 3])));
        try
        {
            var held = await LockOf(connections[0]).AcquireAsync();
            using var end = new CancellationTokenSource();
            var contenders = connections[1..].Select(connection => ContendAsync(connection, end.Token)).ToArray();
            await Task.Delay(37 * trial);
            cluster.KillLeader();
            var clock = Stopwatch.StartNew();
            end.CancelAfter(Nodes.Patience);
            var usable = await Task.WhenAll(connections.Select(connection => WhenUsableAsync(connection, cluster.Ports[0], clock, end.Token)));
            await Task.Delay(HoldTime);
            Assert.DoesNotContain(contenders, static contender => contender.IsCompleted);
            await held.DisposeAsync();
            Assert.DoesNotContain(false, await Task.WhenAll(contenders));
            Console.WriteLine($"trial {trial}: usable after {string.Join(", ", usable)} ms, both had the lock after {clock.ElapsedMilliseconds} ms");
            return [new("the holder's reconnect", TimeSpan.FromMilliseconds(usable[0]), UsableMax), new("the hand-over to both contenders", clock.Elapsed, DoneMax)];
        }
        finally
        {
            Array.ForEach(connections, static connection => connection.Dispose());
        }
    }

    private static RedisDistributedLock LockOf(ConnectionMultiplexer connection) => new("lock", connection.GetDatabase());

    /// <returns>Whether it has had the lock in time.</returns>
    private static async Task<bool> ContendAsync(ConnectionMultiplexer connection, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            try
            {
                await using var handle = await LockOf(connection).AcquireAsync(cancellationToken: end);
                return true;
            }
            catch (Exception e) when (e is RedisException or AggregateException or TimeoutException or OperationCanceledException)
            {
                // Its command was on the way to the leader that died.
                await Task.Delay(10, CancellationToken.None);
            }
        }

        return false;
    }

    /// <returns>When the library has a connection for writes again.</returns>
    private static async Task<long> WhenUsableAsync(ConnectionMultiplexer connection, int deadPort, Stopwatch clock, CancellationToken end)
    {
        while (connection.GetServer("127.0.0.1", deadPort).IsConnected || !connection.GetDatabase().IsConnected("lock", CommandFlags.DemandMaster))
        {
            await Task.Delay(10, end);
        }

        return clock.ElapsedMilliseconds;
    }
}
