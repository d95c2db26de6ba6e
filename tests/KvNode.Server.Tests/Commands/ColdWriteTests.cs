using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>No write reads the disk in the applying thread, because its row has named all its records before.</summary>
/// <remarks>Each case begins with an empty page cache, and its writes are taken back. It counts only the pages of the thread that applies.</remarks>
public sealed class ColdWriteTests
{
    private const int Size = 4200;

    /// <summary>Calls that read other records than the cases of <see cref="CommandGrowthTests"/> do.</summary>
    private static readonly string[] Further = Lines(
        "BF.ADD layers new; BF.ADD layers 77; BF.MADD layers a b c d e f; BF.INSERT full NOCREATE ITEMS a b; BF.ADD wide a; BF.LOADCHUNK wide 150001 abc",
        "TS.CREATE new LABELS a b c d; TS.ADD new 1 1 LABELS a b; TS.INCRBY new 1 LABELS a b; TS.ALTER long RETENTION 9000; TS.ADD long 50000 1; TS.ADD long 20001 1",
        "TS.DEL long 9000 30000; TS.DEL long 39000 +; TS.ADD kept 55000 1; TS.MADD series {n} 1 long 10001 1; TS.DELETERULE long means",
        "RENAME long new; RENAMENX means new; COPY long new; COPY hash3 new DB 1; MOVE zset 1; RESTORE new 0 {dump:long}; SLOTSRESTORE new 0 {dump:long}",
        "HSET timed m002000 v; HDEL timed m002000 m001000; HPERSIST timed FIELDS 1 m002000; HPEXPIRE timed 9001500 FIELDS 1 m003000; HGETEX timed PERSIST FIELDS 1 m001000",
        "HSETEX timed PX 9001500 FIELDS 1 m003000 v; HINCRBY timed m002000 1; SPOP few; SPOP set 99; SMOVE few set m000500; SINTERSTORE new set few3; ZDIFFSTORE new 2 few3 zset",
        "LPOP queue; RPOP queue 300; BLPOP none queue 0; LMOVE queue list LEFT RIGHT; LPUSH queue a; LREM list -1 m003000; LINSERT list AFTER m003000 a; LSET list -900 a",
        "ZPOPMIN ranked; BZPOPMIN ranked 0; ZMPOP 2 none ranked MIN COUNT 300; ZADD zset XX CH 1 m001000 2 m003000; GEOADD geo 1 1 {name}; SORT few BY * GET hash->* ALPHA STORE new",
        "XACK jobs g 2000 3000; XACK jobs g 1001; XCLAIM jobs g c1 0 3500; XAUTOCLAIM jobs g c3 0 2500 COUNT 300; XNACK jobs g FAIL IDS 1 2000; XACKDEL jobs g IDS 1 2000",
        "XREADGROUP GROUP g c2 COUNT 200 STREAMS jobs >; XREADGROUP GROUP g c2 COUNT 9 STREAMS jobs 2500; XREADGROUP GROUP g c9 COUNT 9 CLAIM 0 STREAMS jobs >",
        "XGROUP DELCONSUMER jobs g c2; XGROUP DESTROY jobs g; XTRIM jobs ACKED MAXLEN 3000; XADD jobs MAXLEN ~ 3000 * f v; XDELEX jobs ACKED IDS 1 2000",
        "XADD sent IDMP p7 new * f v; XADD sent IDMPAUTO p9 * f v; XCFGSET sent IDMP-MAXSIZE 5; SLOTSMGRT-EXEC-WRAPPER hash HSET hash {name} 2");

    /// <summary>The calls that still read the disk, and the rows without a case.</summary>
    private static readonly (string Calls, string Reason)[] Others =
    [
        ("SPOP set; SPOP set 2", "The log entry decides which members of a large set they draw."),
        ("EVAL; EVALSHA; FCALL", "Only a run shows what a script reads."),
        ("FEED|CREATE; FEED|DROP", "An operator sends them once, and a new feed walks its keys in steps."),
        ("PUBLISH; SPUBLISH", "They read no record."),
        ("SCRIPT|LOAD; SCRIPT|FLUSH; FUNCTION|LOAD; FUNCTION|DELETE; FUNCTION|FLUSH; FUNCTION|RESTORE", "They read only the system database."),
        ("ACL|SETUSER; ACL|DELUSER; CONFIG|SET; RAISEREV; RAFT|FOLLOW; RAFT|UNFOLLOW", "They read only the system database."),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void NoWriteReadsTheDiskAfterItsRecordsWereWarmed(bool countsLiveBytes)
    {
        using var keyspace = NewKeyspace(countsLiveBytes);
        var disk = new ColdDisk(keyspace.Store);
        var (faults, covered) = (new List<string>(), new HashSet<CommandSpec>());
        var others = Lines([.. Others.Select(static other => other.Calls)]);
        foreach (var line in CommandGrowthTests.Cases.Concat(Further).Except(others, StringComparer.Ordinal))
        {
            var raw = keyspace.Parse(line, out var row);
            if (row is not WriteCommand)
            {
                continue;
            }

            _ = covered.Add(row);
            if (CountColdPages(keyspace, disk, raw) is > 0 and var pages)
            {
                faults.Add($"{line}: {pages} cold pages");
            }
        }

        var rows = CommandTable.Default.Rows.ToArray().SelectMany(static row => row.Subcommands.Prepend(row)).Where(static row => row is WriteCommand { IsOfNodes: false });
        faults.AddRange(rows.Except(covered).Where(row => !others.Contains(row.Name, StringComparer.Ordinal)).Select(static row => $"{row.Name} has no case"));
        Assert.True(faults.Count == 0, string.Join('\n', faults));
    }

    /// <summary>A follower warms an entry before anything has checked its arguments.</summary>
    [Fact]
    public void AnyArgumentsCanBeWarmed()
    {
        const int Calls = 150;
        using var keyspace = NewKeyspace(countsLiveBytes: true);
        string[] keys = ["none", "string", "hash3", "timed", "few", "queue", "zset3", "geo", "jobs", "sent", "layers", "long", "means", "json", "g", "c2"];
        var fuzz = new CommandFuzz(new Random(1), static row => row.Cost.Records is not null) { IsSmall = true, Keys = keys };
        foreach (var row in fuzz.Rows)
        {
            for (var call = 0; call < Calls; call++)
            {
                var words = fuzz.Next(row);
                var failure = Record.Exception(() => Warm(keyspace.Store, CommandArgs.Encode(words)));
                Assert.True(failure is null, $"{CommandFuzz.Describe(words)}: {failure}");
            }
        }
    }

    private static string[] Lines(params string[] lines) => [.. lines.SelectMany(static line => line.Split("; "))];

    /// <summary>The store may flush at any moment, and its new pages are cold. The command then runs again.</summary>
    private static int CountColdPages(SizedKeyspace keyspace, ColdDisk disk, byte[] command)
    {
        while (true)
        {
            var commit = LastCommit(keyspace.Store);
            disk.Evict();
            Warm(keyspace.Store, command);
            var before = disk.LackedByThread;
            _ = keyspace.Run(command, isInLog: true);
            var pages = disk.LackedByThread - before;
            if (pages == 0 || commit == LastCommit(keyspace.Store))
            {
                return pages;
            }
        }
    }

    private static nuint? LastCommit(Store store)
    {
        using var view = store.OpenView();
        return view.Layers.Disk.Leaves?.Transaction;
    }

    private static void Warm(Store store, byte[] command)
    {
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(1, IsLong: false).Write(header);
        new EntryWarmer(store, CommandTable.Default).Warm([(byte[])[.. header, .. command]]);
    }

    private static SizedKeyspace NewKeyspace(bool countsLiveBytes)
    {
        var keyspace = new SizedKeyspace(Size, isChurned: false);
        AddModuleValues(keyspace);
        AddStreams(keyspace);
        keyspace.WriteEach("HSET timed", Size, static i => $"m{i:d6} 1");
        keyspace.Write([.. Enumerable.Range(0, Size).Select(static i => $"HPEXPIRE timed {9_000_000 + i} FIELDS 1 m{i:d6}")]);
        keyspace.WriteEach("SADD few", 1000, static i => $"m{i:d6}");
        keyspace.WriteEach("RPUSH queue", Size, static i => $"m{i:d6}");
        keyspace.WriteEach("ZADD ranked", Size, static i => $"{i} m{i:d6}");
        keyspace.Write("SADD few3 m001000 m002000 m003000");

        // Long neighbors give each key a leaf of its own, so no lookup warms another key.
        using (var view = keyspace.Store.OpenView())
        using (var keys = view.Scan())
        {
            List<string> named = ["new"];
            while (keys.MoveNext())
            {
                named.Add(Wire.Text(keys.Key));
            }

            keyspace.Write([.. named.Where(static key => !key.Contains('0', StringComparison.Ordinal)).SelectMany(static key =>
                Enumerable.Range(0, 4).Select(i => $"SET {key}!{i} {new string('v', 1500)}"))]);
        }

        keyspace.Store.Size.CountsWrites = countsLiveBytes;
        keyspace.Store.Checkpoint();

        // The disk still has the elements that these take.
        keyspace.Write("LPOP queue 900", "ZPOPMIN ranked 900", "XTRIM jobs MAXLEN 3900");
        using var filled = keyspace.Store.OpenView();
        Assert.Equal(countsLiveBytes, filled.ReadsReplacedKeys);
        return keyspace;
    }

    private static void AddModuleValues(SizedKeyspace keyspace)
    {
        keyspace.Write("BF.RESERVE wide 0.01 200000", "BF.RESERVE full 0.0001 9000", "TS.CREATE long LABELS a b", "TS.CREATE kept RETENTION 40000");
        keyspace.WriteEach("BF.MADD layers", 20_000, static i => $"{i}");
        keyspace.WriteEach("BF.MADD wide", 2000, static i => $"{i}");
        keyspace.WriteEach("BF.MADD full", 9000, static i => $"{i}");
        keyspace.Write("TS.CREATE means", "TS.CREATE weighted", "TS.CREATERULE long means AGGREGATION avg 6", "TS.CREATERULE long weighted AGGREGATION twa 9000");
        keyspace.WriteEach("TS.MADD", 20_000, static i => $"long {2 * i} {i * 7919 % 10007}.{i} kept {2 * i} {i * 7919 % 10007}.{i}");
        keyspace.Write([.. Enumerable.Range(0, 1000).Select(static i => $"TS.CREATE t{i:d4} LABELS number {i} text {new string('t', 200)}")]);
        keyspace.Write([.. Enumerable.Range(0, 200).Select(static i => $"DEL t{5 * i:d4}")]);
        keyspace.Write("CONFIG SET ts-compaction-policy avg:10m:0m;max:1h:0m");
    }

    private static void AddStreams(SizedKeyspace keyspace)
    {
        keyspace.Write([.. Enumerable.Range(1, Size).Select(static i => $"XADD jobs {i} f v"), "XGROUP CREATE jobs g 1000"]);
        keyspace.Write([.. Enumerable.Range(1, 3).Select(static i => $"XREADGROUP GROUP g c{i} COUNT 900 STREAMS jobs >")]);
        keyspace.Write([.. Enumerable.Range(0, 2000).Select(static i => $"XADD sent IDMP p{i % 20} m{i} * f v")]);
    }
}
