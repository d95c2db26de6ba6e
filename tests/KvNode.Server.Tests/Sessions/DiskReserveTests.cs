using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The writes that a leader admits on its disk reserve. <c>FullQueueTests</c> of the project Crash has real disks.</summary>
public sealed class DiskReserveTests : IDisposable
{
    private const string Refused = $"-MISCONF Errors writing to the AOF file: {DiskReserve.Refusal}\r\n";
    private const string Id = "6f1c1d0e-53b4-4d0a-9f57-2b8e41a7c001";
    private const string ProducerId = "0a9d7c55-1e0f-3b7a-8c21-77d0c3e4b002";
    private const string Job = $"{{id:{Id},root:{Id},reply_to:{ProducerId}}}";

    private static readonly string Large = new('x', 100_000);

    private readonly LoneNode _node = new() { Level = ClusterLevel.Sixth };
    private readonly List<CommittedEntry> _log = [];
    private readonly LoneNode.LoneClient _worker;
    private readonly LoneNode.LoneClient _other;

    public DiskReserveTests()
    {
        _node.AfterEntry = entry => _log.Add(entry with { Payload = entry.Payload.ToArray(), Proposal = null });
        _worker = _node.Connect();
        _other = _node.Connect();
        Assert.Equal(":3\r\n", _other.Ask("LPUSH", "q", Job, Large, "third"));
    }

    public void Dispose()
    {
        _worker.Dispose();
        _other.Dispose();
        _node.Dispose();
    }

    /// <summary>From level 6 on these decide which scripts are undone, so a change needs a new cluster level.</summary>
    [Theory]
    [InlineData("Registers", "SADD SCRIPT|LOAD XGROUP|CREATE XGROUP|CREATECONSUMER")]
    [InlineData("Delegates", "AS EVAL EVALSHA FCALL NOSPACE ONESLOT")]
    [InlineData("Takes", "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN LMOVE LMPOP LPOP LREM RPOP RPOPLPUSH SMOVE SPOP XAUTOCLAIM XCLAIM XREADGROUP ZMPOP ZPOPMAX ZPOPMIN ZREM")]
    [InlineData("Frees", "ACL.LINES ACL|DELUSER ACL|SETUSER CONFIG|SET DEL DELEX DELIF DELIFEQ EVICT FEED|DROP FLUSHALL FLUSHDB FUNCTION|DELETE FUNCTION|FLUSH GETDEL HDEL HGETDEL JSON.ARRPOP JSON.ARRTRIM JSON.CLEAR JSON.DEL JSON.FORGET LTRIM PDEL PUBLISH SCRIPT|FLUSH SLOTS.DEL SPUBLISH SREM TS.DEL TS.DELETERULE UNLINK XACK XACKDEL XDEL XDELEX XGROUP|DELCONSUMER XGROUP|DESTROY XNACK XTRIM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE")]
    public void EachRowKeepsItsUseOfSpace(string use, string names)
    {
        var rows = CommandTable.Default.All.Concat(CommandTable.Default.Features.SelectMany(static feature => feature.NodeCommands)).OfType<WriteCommand>();
        Assert.Equal(names, string.Join(' ', rows.Where(row => $"{row.Space}" == use).Select(static row => row.Name).Order(StringComparer.Ordinal)));
    }

    [Fact]
    public void RemovalsAndRegistrationsPassAndProducersStayOutOfTheLog()
    {
        Assert.DoesNotContain("-ERR", _other.Ask(Lines("XADD s 1 f v", "TS.ADD t 1 1")), StringComparison.Ordinal);
        _node.Reserve = ReserveUse.Little;
        string[] passing = ["BRPOP q 0", "LMOVE q p LEFT LEFT", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XACK s g 1-0", "TS.DEL t 0 9", "SET lock 1 NX PX 99", "SADD workers me"];
        foreach (var line in passing)
        {
            using var client = _node.Connect();
            Assert.DoesNotMatch(@"^(-|.-1|:0)", client.Ask(line.Split(' ')));
        }

        var entries = _node.Entries;
        Assert.Equal(Refused + Refused + Refused, _other.Ask(Lines("LPUSH q new", "SET a b", $"SADD workers {Large}")));
        Assert.Equal(entries, _node.Entries);
        Assert.Contains(_log, static entry => EntryHeader.MarksVerdicts(entry.Payload.Span));
    }

    [Fact]
    public void AWorkerWritesAgainstWhatItTookBeforeTheReserveBegan()
    {
        _ = _worker.Ask(Lines("BRPOP q 0", "BRPOP q 0"));
        _node.Reserve = ReserveUse.Little;
        Assert.Equal(Refused, _other.Ask("SET", "a", "b"));
        Assert.Equal($":1\r\n:1\r\n+OK\r\n{Refused}", _worker.Ask(Lines($"ZADD retry 1 {Large}", $"HSET unacked 1 {Large}", $"SET a {Large}", $"SET b other-{Large}")));
        Assert.Equal(Refused, _worker.Ask("COPY", "retry", "copy"));
        Assert.Equal(":0\r\n", _worker.Ask("EXISTS", "b", "copy"));
        AssertAnotherMemberAgrees();
    }

    [Fact]
    public void APopThatFindsNothingEarnsNothing()
    {
        _node.Reserve = ReserveUse.Little;
        Assert.Equal("$-1\r\n:0\r\n", _worker.Ask(Lines("RPOP none", "LREM q 1 none")));
        Assert.Equal(Refused, _worker.Ask("SET", "a", "b"));
    }

    [Fact]
    public void AnotherConnectionWritesOnlyWhatNamesATakenJob()
    {
        Assert.Equal(":4\r\n", _other.Ask("LPUSH", "earlier", JobOf(11), JobOf(12), JobOf(13), JobOf(14)));
        _node.Reserve = ReserveUse.Little;
        Assert.Equal(Refused, _other.Ask("HSET", "unacked", Id, Job));
        _ = _worker.Ask(Lines("RPOP earlier 4", "BRPOP q 0", "BRPOP q 0"));
        Assert.Equal(Refused, _other.Ask("LPUSH", "q", JobOf(15)));
        Assert.Equal(":1\r\n", _other.Ask("LPUSH", "follow-ups", $"{JobOf(16)},tag:{17:x32},parent:{Id},{Large}"));
        Assert.Equal(Refused, _other.Ask("SET", Id, Large + Large));
        Assert.Equal(":1\r\n+OK\r\n:2\r\n:3\r\n", _other.Ask(Lines($"HSET unacked {Id} [{Job}]", $"SET task-meta-{Id} done", $"LPUSH q {Job}", $"LPUSH q {Large}")));
    }

    /// <summary>The node learns of the reserve only from this batch.</summary>
    [Fact]
    public void EachWriteOfOneBatchHasItsOwnVerdict()
    {
        _node.Reserve = ReserveUse.Little;
        Assert.Equal($"{Refused}$5\r\nthird\r\n{Refused}", _other.Ask(Lines("SET a 1", "LPOP q", "SET b 1")));
        Assert.Equal(3, _node.MostWrites);
        Assert.True(_node.Services.Proposer.ExpectsRefusal);
        AssertAnotherMemberAgrees();

        var cut = Omission.Cut(_log[^1].Payload.Span, [new Omission(Lines("SET b 1")[0].Length, BytesBehind: 0)]).Span;
        Assert.Equal([ReserveVerdicts.Refused, ReserveVerdicts.Unlimited], ReserveVerdicts.Read(cut, EntryHeader.Read(cut)));
        Assert.Null(new EntryCheck(CommandTable.Default).FindFault(cut));

        _node.Reserve = null;
        Assert.Equal(":0\r\n", _other.Ask("DEL", "a", "b"));
        Assert.False(_node.Services.Proposer.ExpectsRefusal);
    }

    [Fact]
    public void AScriptOrTransactionThatStoresTooMuchChangesNothing()
    {
        _node.Reserve = ReserveUse.Little;
        Assert.Equal(Refused, _worker.Ask("EVAL", "redis.call('LPOP', 'q') return redis.pcall('SET', 'a', string.rep('x', 20000))", "0"));
        Assert.EndsWith(Refused, _worker.Ask(Lines("MULTI", "LPOP q", $"SET a {Large}", "EXEC")), StringComparison.Ordinal);
        Assert.Equal(Refused, _worker.Ask("EVAL", "redis.call('LTRIM', 'q', 0, 1) return redis.call('LPUSH', 'q', 'new')", "0"));
        Assert.Equal($":3\r\n:0\r\n{Refused}", _worker.Ask(Lines("LLEN q", "EXISTS a", "SET a b")));
        AssertAnotherMemberAgrees();
    }

    [Fact]
    public void AScriptMayMoveTheJobThatItTakes()
    {
        _node.Reserve = ReserveUse.Little;
        Assert.Equal(":1\r\n", _worker.Ask("EVAL", "redis.call('RPOP', 'q') return redis.call('ZADD', 'reserved', 1, redis.call('RPOP', 'q'))", "0"));
        AssertAnotherMemberAgrees();
    }

    [Fact]
    public void WorkersThatUseUpTheReserveGetNoJobsBeforeTheyLoseTheirWrites()
    {
        _ = _worker.Ask("BRPOP", "q", "0");
        _node.Reserve = ReserveUse.Much;
        Assert.Equal($"{Refused}:1\r\n", _worker.Ask(Lines("BRPOP q 0", "ZADD retry 1 job")));
        _node.Reserve = ReserveUse.Most;
        Assert.Equal($"{Refused}$5\r\nthird\r\n:1\r\n", _worker.Ask(Lines("ZADD retry 2 job", "LPOP q", "DEL retry")));
    }

    [Fact]
    public void OnlyTheGrowthOfTheStoreOnItsReserveCounts()
    {
        var growth = new ReserveGrowth();
        Assert.Equal(ReserveUse.Little, Measure(period: 1, durable: 90, live: 8000, room: 2000));

        // Earlier writes reach the disk, and then another program takes space.
        Assert.Equal(ReserveUse.Little, Measure(period: 1, durable: 200, live: 9000, room: 1000));
        Assert.Equal(ReserveUse.Little, Measure(period: 1, durable: 210, live: 9000, room: 100));
        Assert.Equal(ReserveUse.Much, Measure(period: 1, durable: 220, live: 9050, room: 50));
        Assert.Equal(ReserveUse.Most, Measure(period: 1, durable: 230, live: 9080, room: 20));
        Assert.Equal(ReserveUse.Little, Measure(period: 2, durable: 240, live: 9080, room: 20));

        // On a small disk, the few jobs of a producer that share an ID with a taken one are more than a sixteenth.
        Assert.Equal(ReserveUse.Little, Measure(period: 2, durable: 300, live: 50_000_000, room: 6_000_000));
        Assert.Equal(ReserveUse.Little, Measure(period: 2, durable: 310, live: 50_450_000, room: 5_550_000));
        Assert.Equal(ReserveUse.Some, Measure(period: 2, durable: 320, live: 51_200_000, room: 4_800_000));

        ReserveUse Measure(long period, ulong durable, long live, long room) => growth.Measure(new ReserveSample(period, durable, live, room), term: 1, durable + 10);
    }

    /// <summary>Another job of the same producer.</summary>
    private static string JobOf(int number) => Job.Replace(Id, $"{number:x32}", StringComparison.Ordinal);

    private static byte[][] Lines(params string[] lines) => Array.ConvertAll(lines, static line => Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw);

    private void AssertAnotherMemberAgrees()
    {
        using var directory = new TempDirectory("reserve");
        using var member = new MachineNode(directory.Sub("data"));
        member.Machine.Apply([.. _log], []);
        Assert.Equal(_node.Store.ComputeDigest(), member.Store.ComputeDigest());
    }
}
