using System.Globalization;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Crash.Tests;

/// <summary>A fatal error stops its node. The process and its other nodes go on, and the directory opens again.</summary>
public sealed class GuestFailureTests
{
    [Fact]
    public Task AFailedSyncOfTheLogAcknowledgesNothingMore() => BesideSoundNodeAsync(static async () =>
    {
        foreach (var threads in (string[])["1", "3"])
        {
            var guest = await Guest.StartAsync($"bad{threads}", 0, "--threads", threads);
            Assert.Equal("+OK", guest.Ask("SET", "key", "1"));
            using var reader = guest.Connect();
            Assert.Equal("+PONG", reader.Text("PING"));
            await OwnProcess.SetFaultsAsync("fsync=EIO");
            ExpectNoReply(() => guest.Ask("SET", "unsynced", "1"));
            ExpectNoReply(() => reader.Text("GET", "key"));
            _ = Assert.IsType<SyncFailedException>((await guest.EndAsync())?.GetBaseException());
            _ = Assert.ThrowsAny<SocketException>(guest.Connect);

            _ = await Assert.ThrowsAnyAsync<IOException>(() => Guest.StartAsync($"bad{threads}", guest.Port));
            await OwnProcess.SetFaultsAsync("");
            await using var again = await Guest.StartAsync($"bad{threads}", guest.Port);
            Assert.Equal(":2", again.Ask("INCR", "key"));
        }
    });

    [Fact]
    public Task AFailedSyncOfTheStoreLosesNoWrite() => BesideSoundNodeAsync(
        static async () =>
        {
            var guest = await Guest.StartAsync("bad", 0, "--write-buffer", "1mb");
            await OwnProcess.SetFaultsAsync("fsync=EIO");
            var acknowledged = await CountUntilCutOffAsync(guest);
            _ = Assert.IsType<SyncFailedException>(await guest.EndAsync());
            await OwnProcess.SetFaultsAsync("");

            // The last flush of a clean stop may fail too.
            var again = await Guest.StartAsync("bad");
            Assert.True(Count(again) > acknowledged);
            await OwnProcess.SetFaultsAsync("fsync=EIO");
            _ = Assert.IsType<SyncFailedException>(await again.StopAsync());
        },
        faulty: "bad/lmdb");

    [Fact]
    public Task ADeletedDirectoryIsRescued() => BesideSoundNodeAsync(static async () =>
    {
        foreach (var isStopped in (bool[])[false, true])
        {
            var (name, restored) = ($"lost{isStopped}", $"restored{isStopped}");
            var guest = await Guest.StartAsync(name);
            Assert.Equal(":1", guest.Ask("INCR", "count"));
            Directory.Move(OwnProcess.PathOf(name), OwnProcess.PathOf("deleted"));
            Directory.Delete(OwnProcess.PathOf("deleted"), recursive: true);
            var acknowledged = isStopped ? 0 : await CountUntilCutOffAsync(guest);
            Assert.NotNull(isStopped ? await guest.StopAsync() : await guest.EndAsync());

            var backup = Assert.Single(Directory.GetDirectories(OwnProcess.PathOf($"{name}/rescue")));
            Assert.Contains(backup, (await Assert.ThrowsAnyAsync<IOException>(() => Guest.StartAsync(name))).Message, StringComparison.Ordinal);
            _ = Testing.Tool.RunOk(Testing.Repository.NodeBinary, ["restore", backup, "--data", OwnProcess.PathOf(restored)]);
            await using var again = await Guest.StartAsync(restored);
            Assert.True(Count(again) > acknowledged);
        }
    });

    [Fact]
    public Task AClusterOutlivesAFailedLeaderAndARemovedMember() => BesideSoundNodeAsync(static async () =>
    {
        var leader = await Guest.StartAsync("bad");
        await using var second = await Guest.StartAsync("second", 0, "--join", $"127.0.0.1:{leader.Port}");
        await using var third = await Guest.StartAsync("third", 0, "--join", $"127.0.0.1:{leader.Port}");
        Until(() => new[] { second, third }.All(member => leader.Ask("RAFT", "SERVER", "PROMOTE", $"127.0.0.1:{member.Port}")[0] != '-'));
        var counting = CountUntilCutOffAsync(leader);
        Until(() => second.Ask("EXISTS", "count") == ":1");
        await OwnProcess.SetFaultsAsync("fsync=EIO");
        var acknowledged = await counting;
        _ = Assert.IsType<SyncFailedException>((await leader.EndAsync())?.GetBaseException());
        Until(() => second.Ask("SET", "later", "1") == "+OK");
        Assert.True(Count(second) > acknowledged);

        await OwnProcess.SetFaultsAsync("");
        var again = await Guest.StartAsync("bad", leader.Port);
        Until(() => again.Ask("EXISTS", "later") == ":1");
        Until(() => second.Ask("RAFT", "SERVER", "REMOVE", $"127.0.0.1:{again.Port}")[0] != '-');
        _ = Assert.IsType<NodeRemovedException>(await again.EndAsync());
    });

    /// <summary>The write leaves half a batch in the member's first scope.</summary>
    [Fact]
    public Task ADamagedMemberRepairsItselfWithinItsHost() => BesideSoundNodeAsync(static async () =>
    {
        await using var leader = await Guest.StartAsync("leader");
        await using var second = await Guest.StartAsync("second", 0, "--join", $"127.0.0.1:{leader.Port}");
        var third = await Guest.StartAsync("third", 0, "--join", $"127.0.0.1:{leader.Port}");
        Until(() => new[] { second, third }.All(member => leader.Ask("RAFT", "SERVER", "PROMOTE", $"127.0.0.1:{member.Port}")[0] != '-'));
        Assert.Equal("+OK", leader.Ask("SET", "lock", "worker 77"));
        Until(() => third.Ask("EXISTS", "lock") == ":1" && File.Exists(OwnProcess.PathOf("third/position")));
        await third.DisposeAsync();

        var file = OwnProcess.PathOf("third/lmdb/data.mdb");
        var data = await File.ReadAllBytesAsync(file, TestContext.Current.CancellationToken);
        data[data.AsSpan().IndexOf("worker 77"u8)]++;
        await File.WriteAllBytesAsync(file, data, TestContext.Current.CancellationToken);
        await using var again = await Guest.StartAsync("third", third.Port);
        Assert.Equal(":10", leader.Ask("APPEND", "lock", "7"));
        var reply = "";
        Until(() => Record.Exception(() => reply = again.Ask("GET", "lock")) is null && reply[0] != '-');
        Assert.Equal("\"worker 777\"", reply);
    });

    [Fact]
    public Task AnUnhandledExceptionStopsOnlyTheGuest() => BesideSoundNodeAsync(static async () =>
    {
        var defect = new InvariantException("a test");
        Timer? timer = null;
        Action[] places =
        [
            () => NodeWork.NewThread("defect", () => throw defect).Start(),
            () => NodeWork.Queue(static error => throw error, defect),
            () => timer = new Timer(NodeWork.Guard(_ => throw defect), state: null, 0, Timeout.Infinite),
            () => SocketLoop.At(0).Post(new LoopWork(_ => throw defect, State: null)),
        ];
        foreach (var (round, place) in places.Index())
        {
            var guest = await Guest.StartAsync("data", 0, "--backup-to", OwnProcess.PathOf("archive"));
            Assert.Equal(round + 1, Count(guest));
            Assert.Null(await guest.RunAsync(() => Record.Exception(place)));
            Assert.Same(defect, await guest.EndAsync());
        }

        await timer!.DisposeAsync();
    });

    [Fact]
    public Task AReaderKeepsItsPagesAndTheDirectory() => BesideSoundNodeAsync(static async () =>
    {
        var guest = await Guest.StartAsync("data");
        Assert.Equal(1, Count(guest));
        guest.Store.Checkpoint();
        using (var view = guest.Store.OpenView())
        {
            guest.Scope.Fail(new InvariantException("a test"));
            _ = Assert.IsType<InvariantException>(await guest.EndAsync(failedSteps: 1));
            _ = await Assert.ThrowsAsync<DirectoryLockedException>(() => Guest.StartAsync("data"));
            using var keys = view.Scan();
            Assert.True(keys.MoveNext() && keys.Key.SequenceEqual("count"u8));
        }

        Until(static () => Record.Exception(static () => DirectoryLock.Acquire(OwnProcess.PathOf("data")).Dispose()) is null);
    });

    private static Task BesideSoundNodeAsync(Func<Task> test, string faulty = "bad", [CallerMemberName] string name = "") => OwnProcess.RunAsync(
        async () =>
        {
            await using var sound = await Guest.StartAsync("sound");
            Assert.Equal(1, Count(sound));
            var before = Leftovers.List();
            await test();
            Leftovers.ExpectOnly(before);
            Assert.Equal(2, Count(sound));
        },
        faulty,
        name);

    private static long Count(Guest guest) => long.Parse(guest.Ask("INCR", "count").AsSpan(1), CultureInfo.InvariantCulture);

    /// <returns>The acknowledged increments of four clients, which also fill the write buffer.</returns>
    private static async Task<long> CountUntilCutOffAsync(Guest guest)
    {
        var acknowledged = 0L;
        await Task.WhenAll(Enumerable.Range(0, 4).Select(
            _ => Task.Factory.StartNew(() => ExpectNoReply(Write), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        return acknowledged;

        string Write()
        {
            using var client = guest.Connect();
            while (true)
            {
                var count = client.Text("INCR", "count");
                _ = Interlocked.Add(ref acknowledged, count[0] == ':' ? 1 : 0);
                _ = client.Text("SET", count, Random.Shared.GetHexString(4096));
            }
        }
    }

    private static void ExpectNoReply(Func<string> ask) => Assert.True(Record.Exception(ask) is IOException or SocketException);

    private static void Until(Func<bool> holds) => Assert.True(SpinWait.SpinUntil(holds, TimeSpan.FromMinutes(1)));
}
