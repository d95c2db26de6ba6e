using System.Diagnostics;
using KvNode.Testing;
using Medallion.Threading.Redis;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Three applications share a lock of DistributedLock.Redis. They give StackExchange.Redis all addresses, and leave its timeouts alone.</summary>
public sealed class DistributedLockTests
{
    private static readonly TimeSpan ReleaseAfter = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan DoneAfter = TimeSpan.FromSeconds(8);

    // The last one never hears that the leader has changed. That happens to the others by chance, and to version 2.8 with RESP3.
    private static readonly string[] Protocols = ["", ",protocol=resp2", ",protocol=resp3,configChannel="];

    [Fact]
    public async Task TheLockPassesOnAfterTheLeadersDeath()
    {
        if (!Soak.IsOn)
        {
            await BusyMachine.RetryAsync(static () => TryAsync(0));
            return;
        }

        for (var trial = 0; trial < 30; trial++)
        {
            await TryAsync(trial);
        }
    }

    private static async Task TryAsync(int trial)
    {
        using var directory = new TempDirectory("lock");
        using var cluster = new ClusterOfThree(directory.Sub("nodes"));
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
            end.CancelAfter(DoneAfter);
            var usable = connections.Select(connection => WhenUsableAsync(connection, clock, end.Token)).ToArray();
            await Task.Delay(ReleaseAfter);
            Assert.DoesNotContain(contenders, static contender => contender.IsCompletedSuccessfully && contender.Result);
            var release = held.DisposeAsync().AsTask();
            await release.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var served = await Task.WhenAll(contenders);
            var story = $"trial {trial}: usable after {string.Join(", ", await Task.WhenAll(usable))} ms, "
                + $"{served.Count(static had => had)} of 2 had the lock after {clock.ElapsedMilliseconds} ms";
            Console.WriteLine(story);
            BusyMachine.Require(release.IsCompletedSuccessfully && !served.Contains(false), $"{story}; release: {release.Exception?.Message}");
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

    /// <returns>When the library has a connection for writes again; -1: not in time.</returns>
    private static async Task<long> WhenUsableAsync(ConnectionMultiplexer connection, Stopwatch clock, CancellationToken end)
    {
        while (!connection.GetDatabase().IsConnected("lock", CommandFlags.DemandMaster))
        {
            if (end.IsCancellationRequested)
            {
                return -1;
            }

            await Task.Delay(10, CancellationToken.None);
        }

        return clock.ElapsedMilliseconds;
    }
}
