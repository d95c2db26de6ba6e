using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Two shards as the source of <c>kvnode sync</c>, while slots move. The tag <c>{b}</c> has slot 3300, and <c>{c}</c> slot 7365.</summary>
public sealed class ShardSyncTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _directory = new("shard-sync");
    private readonly RedisProcess _target = RedisProcess.Start(Oracle.Redis7);
    private readonly NodeProcess[] _shards;

    public ShardSyncTests() => _shards = [Start("a"), Start("b")];

    public void Dispose()
    {
        Array.ForEach(_shards, static shard => shard.Dispose());
        _target.Dispose();
        _directory.Dispose();
    }

    /// <summary>On the way there the copy of the new shard comes first, and on the way back that of the old one.</summary>
    [Fact]
    public void StoppedCopiesCatchUpWithAMoveInEitherOrder()
    {
        Meet();
        Fill();
        Array.ForEach([0, 1], SyncOnce);
        using var replica = RedisProcess.Start(Oracle.Redis7, "--replicaof", "127.0.0.1", $"{_shards[0].Port}");
        using var copy = replica.Connect(Patience);
        Until(() => copy.Text("EXISTS", "{b}n") == ":1");
        for (var from = 0; from < 2; from++)
        {
            Do(from, "INCR {b}n", "RPUSH {b}list old", "DEL {b}gone", $"RPUSH {{b}}late{from} a", "SET {b}name newest", "XREADGROUP GROUP g c STREAMS {b}log >");
            BeginMove(from);
            WaitForMove(from);
            Do(1 - from, "INCR {b}n", "RPUSH {b}list new", $"LSET {{b}}late{from} 0 b", $"RENAME {{b}}name {{b}}renamed{from}");
            Array.ForEach([1, 0], SyncOnce);
            Assert.Null(Difference());
        }

        // A plain replica passes over the notes of the stream.
        Until(() => copy.Text("EXISTS", "{b}renamed1") == ":1");
        Assert.DoesNotContain("errorstat_ERR", copy.Call("INFO", "errorstats").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void TheCopyOfOneShardSaysWhichSlotsItHas()
    {
        Meet();
        Assert.EndsWith("the target has everything\n", TextOfSync(0), StringComparison.Ordinal);
        BeginMove(0);
        WaitForMove(0);
        const string Slots = @"\(4001 of 16384 slots: 0-4000\)";
        Assert.Matches($"(?s)WARNING: {AddressOf(1)} is one shard {Slots}.*needs its own kvnode sync\n.*the target has the keys of this one shard {Slots}\n$", TextOfSync(1));
    }

    /// <summary>The old shard's copy begins after its keys are gone, so only the new shard can name them.</summary>
    [Fact]
    public void AFullSyncWithinAnImportLosesNoKey()
    {
        Meet();
        Fill();
        Do(0, [.. Enumerable.Range(0, 20).Select(static i => $"SETRANGE {{b}}wide{i} 100000 x"), "CONFIG SET slot-move-rate 10kb"]);
        BeginMove(0);
        Until(() => Ask(1, "INFO", "keyspace").Text.Contains("db0:", StringComparison.Ordinal));
        SyncOnce(1);
        Assert.False(IsAtTarget("{b}0"));
        Do(0, "CONFIG SET slot-move-rate 0");
        WaitForMove(0);
        Array.ForEach([0, 1], SyncOnce);
        Assert.Null(Difference());
    }

    /// <summary>The first copy begins before its source is a shard. The second one is a pair of the setting.</summary>
    [Fact]
    public async Task RunningCopiesFollowMovesUnderLoad()
    {
        Fill();
        using var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", AddressOf(0), $"127.0.0.1:{_target.Port}"] });
        Until(() => IsAtTarget("{b}n"));
        Meet();
        Assert.Equal("OK", Ask(1, "CONFIG", "SET", "sync-pairs", $"{AddressOf(1)} 127.0.0.1:{_target.Port}").Text);
        using var stop = new CancellationTokenSource();
        var load = Task.Factory.StartNew(() => Load(stop.Token), stop.Token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        foreach (var from in (int[])[0, 1, 0])
        {
            BeginMove(from);
            WaitForMove(from);
        }

        await stop.CancelAsync();
        await load;
        _ = SpinWait.SpinUntil(() => sync.HasExited || Difference() is null, Patience);
        Assert.False(sync.HasExited, sync.ErrorText);
        Assert.Null(Difference());
    }

    /// <summary>The old shard's trim does not name the key, because that shard has deleted it.</summary>
    [Fact]
    public void ALateDeletionOfTheOldShardDoesNotTakeTheNewShardsKey()
    {
        Meet();
        Fill();
        SyncOnce(1);
        using var relay = new HoldingRelay(_target.Port, "{b}late");
        using var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", AddressOf(0), $"127.0.0.1:{relay.Port}"] });
        Do(0, "SET {c}followed 1");
        Until(() => IsAtTarget("{c}followed"));
        Assert.False(Ask(0, "EVAL", "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[2])", "2", "{b}late", "{b}name").IsError);
        relay.WhileHeld(() =>
        {
            BeginMove(0);
            WaitForMove(0);
            Do(1, "SET {b}name again");
            SyncOnce(1);
        });
        Do(0, "SET {c}caught-up 1");
        Until(() => IsAtTarget("{c}caught-up"));
        Until(() =>
        {
            SyncOnce(1);
            return Difference() is null;
        });
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, Patience));

    private NodeProcess Start(string name) =>
        NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub(name), Arguments = Harness.ShardedCluster.Options.Arguments });

    private string AddressOf(int shard) => $"127.0.0.1:{_shards[shard].Port}";

    private RespValue Ask(int shard, params string[] words)
    {
        using var client = _shards[shard].Connect(Patience);
        return client.Call([.. words.Select(static word => (RespArgument)word)]);
    }

    private void Do(int shard, params string[] lines) => Array.ForEach(lines, line => Assert.False(Ask(shard, line.Split(' ')).IsError, line));

    private bool IsAtTarget(string key)
    {
        using var client = _target.Connect(Patience);
        return client.Call("EXISTS", key).Integer == 1;
    }

    private void Meet() => Do(1, "DEL none", $"CLUSTER MEET 127.0.0.1 {_shards[0].Port}");

    private void Fill() => Do(0, "SET {b}n 1 PXAT 99999999999999", "SET {c}stays 1", "SET {b}gone 1", "SET {b}name oldest", "RPUSH {b}list a", "RPUSH {b}ping a", "SADD {b}set a",
        "XADD {b}log 1-1 a 1", "XGROUP CREATE {b}log g 0", $"MSET {string.Join(' ', Enumerable.Range(0, 250).Select(static i => $"{{b}}{i} {i}"))}");

    private void BeginMove(int from) => Do(from, $"CLUSTER MIGRATESLOTS SLOTSRANGE 0 4000 NODE {Ask(1 - from, "CLUSTER", "MYID").Text}");

    private void WaitForMove(int from) => Until(() => Ask(from, "CLUSTER", "GETSLOTMIGRATIONS").Items!.All(static job => job.Field("state")!.Text == "success"));

    private void SyncOnce(int shard) => _ = TextOfSync(shard);

    private string TextOfSync(int shard) => Tool.RunOk(Repository.NodeBinary, ["sync", AddressOf(shard), $"127.0.0.1:{_target.Port}", "--once"], timeout: Patience).Text;

    private string? Difference() =>
        Tool.Run(Repository.NodeBinary, ["compare", AddressOf(0), $"127.0.0.1:{_target.Port}"], timeout: Patience) is { ExitCode: not 0 } result ? result.Text + result.Errors : null;

    private void Load(CancellationToken stop)
    {
        using RespClient first = _shards[0].Connect(Patience), second = _shards[1].Connect(Patience);
        var client = first;
        for (var turn = 0; !stop.IsCancellationRequested; turn++)
        {
            var (name, next) = turn % 2 == 0 ? ("{b}ping", "{b}pong") : ("{b}pong", "{b}ping");
            foreach (var line in (string[])["INCR {b}n", $"RPUSH {name} {turn}", $"LSET {name} {turn + 1} x", $"RENAME {name} {next}", $"DEL {{b}}{turn % 250}", "XADD {b}log * a 1"])
            {
                while (client.Call([.. line.Split(' ').Select(static word => (RespArgument)word)]) is { IsError: true } error)
                {
                    Assert.Matches("^(MOVED|TRYAGAIN)", error.Text);
                    client = client == first ? second : first;
                }
            }
        }
    }
}
