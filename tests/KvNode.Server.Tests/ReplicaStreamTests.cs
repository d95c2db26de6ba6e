using System.IO.Pipelines;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Testing;
using KvNode.Transfer;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Replicas;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The writes that plain Redis replicas get.</summary>
public sealed class ReplicaStreamTests : IDisposable
{
    private readonly TempDirectory _directory = new("stream");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("SET a 1", "SET a 1")]
    [InlineData("SET a 1 PX 500", "MULTI|SET a 1|PEXPIREAT a 1501|EXEC")]
    [InlineData("SET k 1 NX", "")]
    [InlineData("INCRBY k 4", "SET k 9")]
    [InlineData("EXPIRE k 1", "PEXPIREAT k 2001")]
    [InlineData("PERSIST soon", "PERSIST soon")]
    [InlineData("GETDEL k", "DEL k")]
    [InlineData("DEL k soon none", "DEL k soon")]
    [InlineData("PDEL *oo*", "DEL soon")]
    [InlineData("RENAME k l", "RENAME k l")]
    [InlineData("COPY list l2", "MULTI|DEL l2|RPUSH l2 a b a c|EXEC")]
    [InlineData("MOVE k 2", "MULTI|SELECT 2|DEL k|SELECT 0|MOVE k 2|EXEC")]
    [InlineData("SWAPDB 0 1", "SWAPDB 0 1")]
    [InlineData("FLUSHALL", "FLUSHALL")]
    [InlineData("LPUSH list x y", "LPUSH list x y")]
    [InlineData("LINSERT list AFTER a x", "LINSERT list AFTER a x")]
    [InlineData("LREM list -1 a", "LREM list -1 a")]
    [InlineData("LTRIM list 2 2", "LTRIM list 2 2")]
    [InlineData("RPOP list 2", "LTRIM list 0 -3")]
    [InlineData("RPOPLPUSH one one", "MULTI|LTRIM one 0 -2|LPUSH one a|PEXPIREAT one 9000|EXEC")]
    [InlineData("HSET new f v g w", "MULTI|DEL new|HMSET new f v g w|EXEC")]
    [InlineData("HSET hash f v", "HMSET hash f v")]
    [InlineData("HDEL hash a none", "HDEL hash a")]
    [InlineData("ZINCRBY board 1.5 a", "ZADD board 2.5 a")]
    [InlineData("ZPOPMIN board", "ZREM board a")]
    [InlineData("SUNIONSTORE s2 set set", "MULTI|DEL s2|SADD s2 a b|EXEC")]
    [InlineData("SPOP set 2", "SREM set a b")]
    [InlineData("XADD stream 5-1 f v", "XADD stream 5-1 f v")]
    [InlineData("XGROUP CREATE stream g 0", "MULTI|XGROUP CREATE stream g 0 MKSTREAM|XGROUP SETID stream g 0-0 ENTRIESREAD -1|EXEC")]
    [InlineData("EVAL return{redis.call('SET','k',1),redis.call('INCR','k')} 0", "MULTI|SET k 1|SET k 2|EXEC")]
    [InlineData("PUBLISH news hello", "PUBLISH news hello")]
    [InlineData("GETEX k", "")]
    public void AWriteReachesReplicasAsWhatItHasChanged(string command, string expected)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "SET k 5", "SET soon 1 PXAT 9000", "RPUSH list a b a c", "RPUSH one a", "PEXPIREAT one 9000", "HSET hash a 1 b 2", "ZADD board 1 a 2 b",
            "SADD set a b", "XADD stream 1-1 a 1", "REPLICAS");
        Apply(node, 2, 1001, command);
        Assert.Equal(expected, Text(node));
    }

    /// <summary>All writes of a case are one entry. A Redis without the module would discard a transaction with <c>BF.MADD</c>.</summary>
    [Theory]
    [InlineData("BF.ADD f x;BF.ADD g x", "BF.MADD f x|BF.MADD g x")]
    [InlineData("SET a 1;BF.ADD f x;SET b 2", "MULTI|SET a 1|SET b 2|EXEC|BF.MADD f x")]
    [InlineData("TS.ADD t 5 1;PEXPIREAT t 9000;SET a 1;TS.DEL t 5 5", "MULTI|SET a 1|EXEC|TS.ADD t 5 1 ON_DUPLICATE block|MULTI|PEXPIREAT t 9000|EXEC|TS.DEL t 5 5")]
    [InlineData("BF.ADD f x;DEL k f;SET f 1;SET a 1", "MULTI|DEL k|SET a 1|EXEC|BF.MADD f x|MULTI|DEL f|SET f 1|EXEC")]
    [InlineData("BF.ADD f x;RENAME f h;RENAME h k;SET a 1;BF.ADD k y", "MULTI|DEL h|DEL k|SET a 1|EXEC|BF.MADD f x|MULTI|RENAME f h|RENAME h k|EXEC|BF.MADD k y")]
    [InlineData("BF.ADD f x;MOVE f 2;SET a 1", "MULTI|SET a 1|EXEC|BF.MADD f x|MULTI|SELECT 2|DEL f|SELECT 0|MOVE f 2|EXEC")]
    [InlineData("BF.ADD f x;SWAPDB 0 1;SET a 1", "BF.MADD f x|MULTI|SWAPDB 0 1|SET a 1|EXEC")]
    [InlineData("BF.ADD f x;FLUSHDB;SET a 1", "BF.MADD f x|MULTI|FLUSHDB|SET a 1|EXEC")]
    [InlineData("BF.ADD f x;PUBLISH news f", "BF.MADD f x|MULTI|PUBLISH news f|EXEC")]
    [InlineData("BF.ADD f x;DEL f;XGROUP CREATE f r 0 MKSTREAM", "BF.MADD f x|MULTI|DEL f|XGROUP CREATE f r 0 MKSTREAM|XGROUP SETID f r 0-0 ENTRIESREAD -1|EXEC")]
    public void TheWritesOfModulesFollowTheTransaction(string commands, string expected)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "SET k 5", "BF.ADD f a", "BF.ADD g a", "TS.CREATE t", "REPLICAS");
        Apply(node, 2, 1001, commands.Split(';'));
        Assert.Equal(expected, Text(node));
    }

    /// <summary>The entry 1-1 is deleted and 2-1 is not, and both are pending. Nodes of an older release make the bytes of level 2.</summary>
    [Theory]
    [InlineData(2, "COPY x y", "XADD y 2-1 f v|XADD y 3-1 f v|XSETID y 3-1 ENTRIESADDED 3 MAXDELETEDID 0-0|XGROUP", "FORCE|EXEC")]
    [InlineData(3, "COPY x y", "XADD y 1-1 x y|XADD y 2-1 f v|XADD y 3-1 f v|XGROUP", "FORCE|XTRIM y MAXLEN 2|XSETID y 3-1 ENTRIESADDED 3 MAXDELETEDID 0-0|XGROUP SETID y g 3-1 ENTRIESREAD 3|EXEC")]
    [InlineData(2, "XTRIM x MAXLEN 0 ACKED", "XDEL x 3-1", "XDEL x 3-1")]
    [InlineData(3, "XTRIM x MAXLEN 0 ACKED", "XDEL x 3-1", "XSETID x 3-1 ENTRIESADDED 3 MAXDELETEDID 0-1|EXEC")]
    public void TheCommandsForAStreamWithGroupsDependOnTheLevel(int level, string command, string part, string end)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        string[] first = ["XADD x 1-1 f v", "XADD x 2-1 f v", "XADD x 3-1 f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "XACK x g 3-1", "XTRIM x MAXLEN 2", "REPLICAS"];
        node.Machine.Apply([Entry(1, 1000, level, first), Entry(2, 1000, level, [command])], "x"u8);
        Assert.Contains(part, Text(node), StringComparison.Ordinal);
        Assert.EndsWith(end, Text(node), StringComparison.Ordinal);
    }

    /// <summary>Nodes of an older release refuse the first two, and take the others.</summary>
    [Theory]
    [InlineData("redis://:pw@a:1/0", false)]
    [InlineData("valkey://a:1", false)]
    [InlineData("redis://a:1?db=3", true)]
    [InlineData("redis://a:1#x@b", true)]
    public void TheAddressesOfSyncPairsDependOnTheLevel(string address, bool isOld)
    {
        foreach (var level in (int[])[ClusterLevel.Second, ClusterLevel.Third])
        {
            using var node = new MachineNode(_directory.Sub($"{level}"));
            node.Machine.Apply([Entry(1, 1000, level, [$"CONFIG SET sync-pairs {address}\tc:1", "RAFT FOLLOW a@b 1"])], "x"u8);
            using var view = node.Store.OpenView();
            Assert.Equal(isOld == (level == ClusterLevel.Second), ClusterSettings.In(view).SyncPairs.Length > 0);
            Assert.Equal(level == ClusterLevel.Second, node.State.Source.Current is not null);
        }
    }

    [Theory]
    [InlineData(ClusterLevel.Third, "--keep-extra", false)]
    [InlineData(ClusterLevel.Fourth, "--keep-extra", true)]
    [InlineData(ClusterLevel.Seventh, "--flush\t--whole-target", false)]
    [InlineData(ClusterLevel.Eighth, "--flush\t--whole-target", true)]
    public void TheFlagsOfSyncPairsDependOnTheLevel(int level, string flags, bool isTaken)
    {
        using var node = new MachineNode(_directory.Sub("flags"));
        node.Machine.Apply([Entry(1, 1000, level, [$"CONFIG SET sync-pairs a:1\tc:1\t{flags}"])], "x"u8);
        using var view = node.Store.OpenView();
        Assert.Equal(isTaken, ClusterSettings.In(view).SyncPairs.Length > 0);
    }

    [Theory]
    [InlineData(ClusterLevel.Third, false)]
    [InlineData(ClusterLevel.Fourth, true)]
    public void AProxyDeletesNoKeyOfAnAbandonedBatch(int level, bool stays)
    {
        using var node = new MachineNode(_directory.Sub("batch"));
        node.Machine.Apply([Entry(1, 1000, level, ["MSET a 1 b 1 c 1", "SLOTS.BEGIN 5000 0 KEYS a b"])], "x"u8);
        node.Machine.Apply([Entry(2, 7000, level, ["SLOTSMGRT-EXEC-WRAPPER a DEL a", "SLOTS.BEGIN 5000 0 KEYS c", "SLOTSMGRT-EXEC-WRAPPER b DEL b"])], "x"u8);
        using var view = node.Store.OpenView();
        Assert.Equal((stays, stays), (view.Exists("a"u8), view.Exists("b"u8)));
    }

    /// <summary>Most of the keys have no tombstone of their own.</summary>
    [Fact]
    public void ReplicasGetEachKeyOfALargePdel()
    {
        using var node = new MachineNode(_directory.Sub("a"));
        var keys = Enumerable.Range(0, 3000).Select(static i => $"k{i:d4}").ToArray();
        Apply(node, 1, 1000, $"MSET {string.Join(" 1 ", keys)} 1 other 1", "REPLICAS");
        Apply(node, 2, 1001, "PDEL k*");
        Assert.Equal(keys, Text(node).Split(' ', '|').Except(["MULTI", "DEL", "EXEC"]));
    }

    /// <summary>How a node stores a part of a long string depends on its batches. Its replicas must not see that.</summary>
    [Fact]
    public void ASmallChangeOfALongStringIsSmallAndTheSameOnAllNodes()
    {
        var random = new Random(1);
        string[] writes =
        [
            "REPLICAS", $"SET long {new string('x', 4000)}", "SET long2 x",
            .. Enumerable.Range(0, 200).Select(_ => random.Next(5) switch
            {
                0 => $"SETBIT long {random.Next(40_000)} {random.Next(2)}",
                1 => $"APPEND long {new string('y', random.Next(20))}z",
                2 => $"SETRANGE long2 {random.Next(900)} {new string('q', random.Next(1, 600))}",
                3 => $"SET long2 {new string('q', random.Next(1, 1000))} KEEPTTL",
                _ => $"SETRANGE long {random.Next(5000)} {new string('x', random.Next(1, 50))}",
            }),
        ];
        var streams = new HashSet<string>(StringComparer.Ordinal);
        foreach (var size in (int[])[1, 7, writes.Length])
        {
            using var node = new MachineNode(_directory.Sub($"by{size}"));
            var index = 0ul;
            foreach (var group in writes.Chunk(size))
            {
                node.Machine.Apply([.. group.Select(write => Entry(++index, 1000, write))], "x"u8);
            }

            _ = streams.Add(Text(node));
        }

        Assert.True(Assert.Single(streams).Length < 100_000);
    }

    /// <summary>The leader deletes expired keys at the replicas a moment later, in the database that has them then.</summary>
    [Theory]
    [InlineData("SWAPDB 0 1", "1:soon")]
    [InlineData("SWAPDB 0 1|SWAPDB 1 2", "2:soon")]
    [InlineData("SWAPDB 0 1|EXPIRED soon", "1:soon")]
    [InlineData("SWAPDB 0 1|SWAPDB 1 0|EXPIRED soon", "")]
    [InlineData("EVAL redis.call('SWAPDB',0,3) 0", "3:soon")]
    [InlineData("SWAPDB 0 1|EVAL redis.call('SWAPDB',1,2)redis.call('SWAPDB',2,3)string.rep('x',2^28) 0", "1:soon")]
    public void AnExpiredKeyIsDeletedInTheDatabaseThatItWasSwappedTo(string commands, string expected)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "REPLICAS");
        node.Machine.Checkpoint();
        Apply(node, 2, 1000, "SET soon 1 PXAT 2000");
        Apply(node, 3, 2000, commands.Split('|'));
        Assert.Equal(expected, Expired(node));
    }

    /// <summary>What no command can say ends the history, so that replicas take a new copy.</summary>
    [Fact]
    public void KeysThatTakeThePlaceOfAllOthersBeginANewHistory()
    {
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "REPLICAS", "RAFT FOLLOW other 1");
        var before = node.State.Replicas.Backlog!;
        using var cursor = before.Open(before.End);
        var place = node.State.Source.Current! with { Phase = SourcePhase.Copy };
        Apply(node, 2, 1000, [.. new[] { place, place with { Phase = SourcePhase.Follow } }.Select(static one => $"SOURCE {Encoding.UTF8.GetString(one.Text)}")]);
        Assert.Equal(before.History + 1, node.State.Replicas.Backlog!.History);
        Assert.Equal(-1, before.Read(cursor!, new byte[1]));
    }

    [Fact]
    public void ANodeThatStopsKeepsTheStreamForItsNextStart()
    {
        var directory = _directory.Sub("a");
        string before;
        using (var node = new MachineNode(directory))
        {
            Apply(node, 1, 1000, "REPLICAS", "SET a 1", "SET b 2");
            before = Text(node);
            ReplicaTail.Save(directory, node.State.Replicas);
        }

        using var next = new MachineNode(directory);
        Assert.Equal("", Text(next));
        ReplicaTail.Load(directory, next.State.Replicas);
        Assert.Equal(before, Text(next));
        Apply(next, 2, 1000, "SET c 3");
        Assert.Equal($"{before}|SET c 3", Text(next));
    }

    [Fact]
    public void ANodeThatStopsRemembersTheExpiredKeysThatItsReplicasStillHave()
    {
        var directory = _directory.Sub("a");
        using (var node = new MachineNode(directory))
        {
            Apply(node, 1, 1000, "REPLICAS");
            node.Machine.Checkpoint();
            Apply(node, 2, 1000, "SET soon 1 PXAT 2000", "COPY soon other DB 3");
            Apply(node, 3, 2000, "SET a 1");
            ReplicaTail.Save(directory, node.State.Replicas);
        }

        using var next = new MachineNode(directory);
        ReplicaTail.Load(directory, next.State.Replicas);
        Assert.Equal("0:soon 3:other", Expired(next));
    }

    [Fact]
    public void WithoutReplicasTheStreamEndsAfterAnHour()
    {
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "SET a 1");
        Assert.Null(node.State.Replicas.Backlog);
        Apply(node, 2, 1000, "REPLICAS");
        Apply(node, 3, 1000 + TransferLimits.ReplicaLingerMilliseconds, "SET a 2");
        Assert.Equal("SET a 2", Text(node));
        Apply(node, 4, 1001 + TransferLimits.ReplicaLingerMilliseconds, "SET a 3");
        Assert.Null(node.State.Replicas.Backlog);
        Apply(node, 5, 1001 + TransferLimits.ReplicaLingerMilliseconds, "REPLICAS");
        Assert.Equal(2u, node.State.Replicas.Backlog!.History);
    }

    /// <summary>The state's clock stands still while the cluster follows a source, and then jumps.</summary>
    [Fact]
    public void TheStreamGoesOnWhenTheClusterHasFollowedASourceForHours()
    {
        const long Later = 1000 + (2L * TransferLimits.ReplicaLingerMilliseconds);
        using var node = new MachineNode(_directory.Sub("a"));
        Apply(node, 1, 1000, "REPLICAS", "RAFT FOLLOW other 1");
        Apply(node, 2, Later - (TransferLimits.ReplicaLingerMilliseconds / 4 * 5), "REPLICAS");
        Apply(node, 3, Later - (TransferLimits.ReplicaLingerMilliseconds / 4), "REPLICAS");
        Apply(node, 4, Later, "RAFT UNFOLLOW");
        Apply(node, 5, Later + 1, "SET a 1");
        Assert.EndsWith("SET a 1", Text(node), StringComparison.Ordinal);
    }

    /// <summary>A replica says nothing while it takes its copy.</summary>
    [Fact]
    public async Task TheSilenceOfAReplicaCountsFromTheEndOfItsCopy()
    {
        await using var node = new PortNode(CommandTable.Default);
        var services = await node.StartAsync(clientsMax: 1, NullLogger.Instance);
        using var gone = new CancellationTokenSource();
        var replica = new ReplicaInfo("replica") { HeardAtMs = 0 };
        var output = new SessionOutput(new Pipe(new PipeOptions(pauseWriterThreshold: 0)).Writer, services.Stats, bytesMax: 1 << 20, static _ => { });
        var stream = services.Executor.State.Replicas;
        var feeds = new ReplicaFeeds(services.Node, new ReplicaHeartbeat(services.Node, stream), stream);
        var info = new ClientInfo { Id = 1, RemoteAddress = "replica", LocalAddress = "", FileDescriptor = -1, ConnectedAtMs = 0 };
        using var parser = new CommandReader(services.RespLimits);
        var feed = new ReplicaFeed(feeds, new HandedConnection(info, new Pipe().Reader, parser, output, services.ChunkedReplies), replica, gone.Token);
        var feeding = feed.RunAsync(new ReplicaRequest("?", -1));
        Assert.True(SpinWait.SpinUntil(() => replica.IsOnline || feeding.IsCompleted, TimeSpan.FromMinutes(2)));
        Assert.True(replica.IsOnline);
        Assert.NotEqual(0, replica.HeardAtMs);
        await gone.CancelAsync();
        await feeding;
    }

    private static string Expired(MachineNode node) =>
        string.Join(' ', node.State.Replicas.Expired.Some(10).Select(static key => $"{key.Database}:{Wire.Text(key.Key)}"));

    private static void Apply(MachineNode node, ulong index, long clockMs, params string[] commands) =>
        node.Machine.Apply([Entry(index, clockMs, commands)], "x"u8);

    internal static CommittedEntry Entry(ulong index, long clockMs, params string[] commands) => Entry(index, clockMs, ClusterLevel.First, commands);

    /// <param name="commands">A tab is a blank within a word.</param>
    private static CommittedEntry Entry(ulong index, long clockMs, int level, string[] commands)
    {
        var payload = new byte[EntryHeader.Bytes];
        new EntryHeader(commands.Length, IsLong: false).Write(payload);
        payload = commands.Aggregate(payload,
            static (bytes, command) => [.. bytes, .. Wire.Encode([.. command.Split(' ').Select(static word => Wire.Bytes(word.Replace('\t', ' ')))]).Raw]);
        return new CommittedEntry(new EntryId(1, index), EntryKind.Normal, payload, null, new EntryStamp(level, clockMs));
    }

    /// <summary>The whole stream, with a bar between commands.</summary>
    private static string Text(MachineNode node)
    {
        var stream = node.State.Replicas.Backlog!;
        using var cursor = stream.Open(stream.First);
        var bytes = new byte[stream.End - stream.First];
        for (var count = 0; count < bytes.Length;)
        {
            count += stream.Read(cursor!, bytes.AsSpan(count));
        }

        var commands = Wire.Text(bytes).Split('*', StringSplitOptions.RemoveEmptyEntries);
        return string.Join('|', commands.Select(static command => string.Join(' ', command.Split("\r\n").Where(static (_, i) => i > 0 && i % 2 == 0))));
    }
}
