using KvNode.Commands.Table;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>At ten times the size, no command's counted work or memory grows faster than the complexity that Redis documents for it.</summary>
/// <remarks><see cref="SizedKeyspace"/> has the keys and the words in braces. Other tests would take the pooled buffers that a command reuses.</remarks>
[Collection(nameof(WholeProcess))]
public sealed class CommandGrowthTests(CommandGrowthTests.Keyspaces keyspaces) : IClassFixture<CommandGrowthTests.Keyspaces>
{
    // The middle one is just large enough for the store to count ranks, and not to walk to them.
    private static readonly int[] Sizes = [420, 4_200, 42_000];

    // A rank is found by a walk within a stretch of some hundred items. A walk over a tenth of the largest value costs several times this.
    private static readonly CountedCost Slack = new(Work: 30_000, Steps: 700, Bytes: 16_000);

    /// <summary>O(1) or O(log N) in Redis, for a result of a fixed size.</summary>
    private static readonly string[] Flat = Lines(
        "BF.RESERVE new 0.01 {n}; BF.ADD bloom a; BF.MADD bloom a b; BF.INSERT bloom ITEMS a; BF.EXISTS bloom 1; BF.MEXISTS bloom 1 a; BF.CARD bloom; BF.INFO bloom",
        "BF.DEBUG bloom; BF.SCANDUMP bloom 0; BF.LOADCHUNK bloom {mid} abc; TS.CREATE new LABELS a b; TS.ALTER series LABELS a b; TS.ADD series {n} 1; TS.GET series",
        "TS.ADD series {mid} 1 ON_DUPLICATE SUM; TS.MADD series {n} 1; TS.INCRBY series 1; TS.DECRBY series 1; TS.DEL series {mid} {mid}; TS.INFO series",
        "TS.CREATERULE series sums3 AGGREGATION avg 5; TS.DELETERULE series sums; TS.RANGE series {mid} + COUNT 3; TS.REVRANGE series - {mid} COUNT 3 AGGREGATION twa 5",
        "TS.QUERYINDEX kind=large; TS.MGET FILTER kind=large; TS.MRANGE - + FILTER kind=small; TS.MREVRANGE - + COUNT 2 FILTER kind=large GROUPBY kind REDUCE max",
        "TS.QUERYLABELS VALUES kind; TS.NRANGE 2 series series3 {mid} + COUNT 3; TS.NREVRANGE 2 series series - + COUNT 3 AGGREGATION min,max twa 5",
        "TS.READ series {mid} BLOCK 0 3 MAX_COUNT 3",
        "GET string3; MGET string3 {name}; MSET string v a v; MSETNX string v a v; STRLEN string; SET string v; SETNX string v; SETEX string 9 v",
        "PSETEX string 9 v; GETSET string3 v; GETDEL string3; GETEX string3 EX 9; DELEX string; GETREV string3; GETRANGE string {mid} {mid}",
        "SUBSTR string 0 1; SETRANGE string {mid} v; APPEND string v; INCR string3; DECR string3; INCRBY string3 2; DECRBY string3 2",
        "INCRBYFLOAT string3 2; SETBIT string {mid} 1; GETBIT string {mid}; BITCOUNT string 0 9; BITPOS string 1; BITFIELD string INCRBY u8 {mid} 1",
        "BITFIELD_RO string GET u8 {mid}; PFADD hll a; PFCOUNT hll; PFCOUNT hll hll3; PFMERGE new hll hll3; SET string v IFEQ a",
        "MSETEX 2 string v hash v XX KEEPTTL; INCREX string3 UBOUND 9 EX 9; DELIFEQ string a; GEOSEARCH geo BYPOLYGON 3 1 -0.01 1.01 0.01 0.99 0.01",
        "HSET hash a 1; HMSET hash {name} 2; HSETNX hash a 1; HINCRBY hash {name} 1; HINCRBYFLOAT hash {name} 1; HDEL hash {name}; HGET hash {name}",
        "HMGET hash {name} a; HEXISTS hash {name}; HLEN hash; HSTRLEN hash {name}; HRANDFIELD hash; HRANDFIELD hash -1 WITHVALUES; HSCAN hash 0",
        "HGETALL hash3; HKEYS hash3; HVALS hash3; HRANDFIELD hash3; HSCAN hash3 0",
        "HEXPIRE hash 9 FIELDS 1 {name}; HPEXPIRE hash 9 NX FIELDS 1 {name}; HEXPIREAT hash 1 FIELDS 1 {name}; HPEXPIREAT hash 1900000000000 FIELDS 1 {name}",
        "HTTL hash FIELDS 1 {name}; HPTTL hash FIELDS 1 a; HEXPIRETIME hash FIELDS 1 {name}; HPEXPIRETIME hash FIELDS 1 {name}; HPERSIST hash FIELDS 1 {name}",
        "HGETDEL hash FIELDS 1 {name}; HGETEX hash EX 9 FIELDS 1 {name}; HSETEX hash EX 9 FIELDS 2 a 1 {name} 2",
        "SADD set a; SREM set {name}; SPOP set; SPOP set 2; SMOVE set set3 {name}; SISMEMBER set {name}; SMISMEMBER set a {name}; SCARD set",
        "SRANDMEMBER set; SSCAN set 0; SMEMBERS set3; SPOP set3; SINTER set set3; SINTERSTORE new set set3; SINTERSTORE set set3; SDIFF set3 set",
        "SDIFFSTORE new set3 set; SINTERCARD 2 set set3; SINTERCARD 2 set set LIMIT 2; SUNION set3 set3",
        "LPUSH list a; RPUSH list a; LPUSHX list a; RPUSHX list a; LPOP list; RPOP list 2; LLEN list; LRANGE list {mid} {mid}; LINDEX list {mid}",
        "LSET list {mid} a; LINSERT list AFTER m000001 a; LREM list 1 m000001; LTRIM list 1 -2; LTRIM list 0 1; LPOS list m000001; LPOS list a MAXLEN 9",
        "LMOVE list list3 LEFT RIGHT; RPOPLPUSH list list; LMPOP 1 list LEFT COUNT 2; BLPOP list 0; BRPOP list 0; BLMOVE list list LEFT RIGHT 0",
        "BRPOPLPUSH list list3 0; BLMPOP 0 1 list RIGHT; LRANGE list3 0 -1; LREM list3 0 m000001; SORT_RO set3 ALPHA; SORT list3 BY * ALPHA STORE list",
        "ZADD zset {mid} a; ZINCRBY zset 1 {name}; ZREM zset {name}; ZSCORE zset {name}; ZMSCORE zset {name} a; ZCARD zset; ZRANK zset {name}",
        "ZREVRANK zset {name}; ZRANGE zset {mid} {mid}; ZRANGE zset -1 -1; ZREVRANGE zset 0 9; ZRANGEBYSCORE zset {mid} +inf LIMIT 0 9",
        "ZREVRANGEBYSCORE zset +inf -inf LIMIT 0 9; ZRANGEBYLEX lex [{name} + LIMIT 0 9; ZREVRANGEBYLEX lex + - LIMIT 0 9; ZCOUNT zset 9 {mid}",
        "ZLEXCOUNT lex (m000009 [{name}; ZLEXCOUNT lex - +; ZREMRANGEBYRANK zset {mid} {mid}; ZREMRANGEBYRANK zset -2 -1; ZREMRANGEBYRANK zset 0 1",
        "ZREMRANGEBYSCORE zset -inf 1; ZREMRANGEBYLEX lex [{name} [{name}; ZRANGESTORE new zset {mid} {mid}; ZPOPMIN zset; ZPOPMAX zset 2",
        "ZMPOP 1 zset MIN; BZPOPMIN zset 0; BZPOPMAX zset 0; BZMPOP 0 1 zset MAX; ZRANDMEMBER zset; ZSCAN zset 0; ZRANGE zset3 0 -1",
        "ZRANK zset3 m000002; ZINTER 2 zset zset3; ZINTERSTORE new 2 zset set3; ZINTERCARD 2 zset zset3; ZDIFF 2 zset3 zset; ZDIFFSTORE zset 2 zset3 set",
        "GEOADD geo 1 1 a; GEODIST geo {name} m000001; GEOHASH geo {name}; GEOPOS geo {name}; GEORADIUS geo 1 0 1 km STORE new",
        "GEORADIUSBYMEMBER geo m000100 1 km STOREDIST new; GEORADIUS_RO geo 1 0 1 km ASC; GEORADIUSBYMEMBER_RO geo m000100 1 km",
        "GEOSEARCH geo FROMLONLAT 0 0 BYRADIUS 9000 km COUNT 3 ANY; GEOSEARCHSTORE new geo FROMLONLAT 1 0 BYBOX 1 1 km",
        "XADD stream * f v; XADD stream MAXLEN {n} * f v; XADD stream MINID 1000002 * f v; XLEN stream; XRANGE stream {id} + COUNT 2",
        "XREVRANGE stream + - COUNT 2; XRANGE stream3 - +; XDEL stream {id}; XDEL stream 1000000; XTRIM stream MINID 1000002; XTRIM stream MAXLEN {n}",
        "XSETID stream 9900000; XREAD COUNT 2 STREAMS stream {id}; XREADGROUP GROUP new c COUNT 2 STREAMS stream >",
        "XREADGROUP GROUP g c COUNT 2 STREAMS stream 0; XGROUP CREATE stream h $; XGROUP CREATECONSUMER stream g d; XGROUP DELCONSUMER stream g idle",
        "XGROUP DESTROY stream new; XGROUP DESTROY stream3 g; XGROUP SETID stream g 0; XACK stream g 1000000; XPENDING stream g",
        "XPENDING stream g {id} + 2 c; XCLAIM stream g d 0 {id}; XAUTOCLAIM stream g d 0 0 COUNT 2; XINFO CONSUMERS stream g; XINFO GROUPS stream",
        "XINFO STREAM stream; XINFO STREAM stream FULL; XREAD STREAMS stream +; XDELEX stream DELREF IDS 1 {id}; XACKDEL stream g ACKED IDS 1 {id}",
        "XNACK stream g FAIL IDS 1 {id}; XADD stream IDMP p m * f v; XCFGSET stream IDMP-MAXSIZE 5; XIDMPRECORD stream p m {id}",
        "DEL hash list set zset stream string; UNLINK zset; DELIF a string3; EXISTS string zset; TOUCH string zset; TYPE string; DBSIZE; RANDOMKEY",
        "EXPIRE string 9; PEXPIRE hash 9; EXPIREAT zset 1; PEXPIREAT list 1900000000000; PERSIST expiring; TTL string; PTTL set; EXPIRETIME string",
        "PEXPIRETIME stream; SCAN 0; KEYS hash*; KEYS !*; PDEL {name}*; PDEL ~*; RENAME zset set; RENAME string new; RENAMENX list new; MOVE hash 1",
        "SWAPDB 0 1; COPY hash3 hash REPLACE; DUMP zset3; RESTORE zset 0 {dump:zset3} REPLACE; OBJECT ENCODING zset; OBJECT ENCODING string",
        "OBJECT IDLETIME set; OBJECT REFCOUNT list; MEMORY USAGE hash; MEMORY USAGE string; SLOTSRESTORE set 0 {dump:set3}",
        "RESTORE-ASKING zset 0 {dump:zset3} REPLACE; SLOTSRESTORE-ASYNC object set 0 {dump:set3}; SLOTSRESTORE-ASYNC delete zset");

    /// <summary>O(N) or O(N log N) in Redis.</summary>
    private static readonly string[] Linear = Lines(
        "JSON.SET json $..a 2; JSON.MSET json $[0] 1 new $ 1; JSON.MERGE json $[*][3] {\"b\":1}; JSON.DEL json $..a; JSON.FORGET json $[::-2]; JSON.CLEAR json $[*]",
        "JSON.GET json; JSON.GET json SPACE _ $..*; JSON.MGET json $[?@[0]>0]; JSON.TYPE json $..*; JSON.STRLEN json $..*; JSON.OBJKEYS json $..*; JSON.OBJLEN json $..*",
        "JSON.ARRLEN json; JSON.ARRINDEX json $ 1; JSON.NUMINCRBY json $..a 1; JSON.NUMMULTBY json $..a 0.5; JSON.TOGGLE json $..*; JSON.STRAPPEND json $..* \"a\"",
        "JSON.ARRAPPEND json $[*] 1; JSON.ARRINSERT json $ -1 1; JSON.ARRPOP json $[*]; JSON.ARRTRIM json $ 1 -2; JSON.DEBUG MEMORY json $..*",
        "BF.SCANDUMP bloom 1; TS.RANGE series - +; TS.REVRANGE series - + AGGREGATION avg 7; TS.DEL series 5 +; RESTORE new 0 {dump:series}",
        "TS.NRANGE 2 series series3 - +; TS.READ series -",
        "GET string; GETSET string v; GETDEL string; GETRANGE string 0 -1; LCS string string3; BITCOUNT string; BITOP XOR new string string3; DELIF b string",
        "DIGEST string; SET string v IFDNE 0123456789abcdef; BITOP ONE new string string3; BITOP DIFF new string3 string; ZUNION 2 zset set AGGREGATE COUNT",
        "HGETALL hash; HKEYS hash; HVALS hash; HRANDFIELD hash {mid}; HSCAN hash 0 COUNT {n}; SMEMBERS set; SPOP set {mid}; SRANDMEMBER set -{n}",
        "SINTER set set; SUNION set set3; SDIFF set set3; SUNIONSTORE new set set; SINTERSTORE new set set; SDIFFSTORE new set set3",
        "LRANGE list 0 -1; LPOP list {mid}; LTRIM list {mid} -1; LPOS list a COUNT 0",

        // Positions have no gaps, so these move the shorter side. Redis walks at least that far.
        "LINSERT list BEFORE {name} a; LREM list 1 {name}; LREM list 0 m000001",
        "SORT list ALPHA DESC STORE new; SORT_RO set BY * GET * GET hash->* ALPHA; SORT_RO zset BY nosort",
        "ZRANGE zset 0 -1 WITHSCORES; ZRANGEBYSCORE zset -inf +inf LIMIT {mid} 1; ZREMRANGEBYRANK zset 9 -1; ZREMRANGEBYSCORE zset 0 {mid}",
        "ZREMRANGEBYLEX lex - +; ZRANGESTORE new zset 0 -1; ZPOPMIN zset {mid}; ZRANDMEMBER zset {mid} WITHSCORES; ZUNION 2 zset set",
        "ZUNIONSTORE zset 3 zset lex set; ZINTER 2 zset set; ZINTERSTORE new 2 zset lex; ZDIFFSTORE new 2 zset zset3; ZINTERCARD 2 zset lex",
        "GEOSEARCH geo FROMLONLAT 0 0 BYRADIUS 900 km DESC; GEOSEARCHSTORE new geo FROMLONLAT 0 0 BYRADIUS 900 km",
        "XRANGE stream - +; XTRIM stream MINID {id}; XADD stream MAXLEN 1 * f v; XREAD STREAMS stream 0; XREADGROUP GROUP new c STREAMS stream >",
        "XREADGROUP GROUP g c STREAMS stream 0; XGROUP DESTROY stream g; XGROUP DELCONSUMER stream g c; XPENDING stream g - + {n}",
        "XAUTOCLAIM stream g d 0 0 COUNT {n}; XINFO STREAM stream FULL COUNT 0; XTRIM stream DELREF MAXLEN 1",
        "XREADGROUP GROUP g d CLAIM 0 STREAMS stream >",
        "KEYS *; PDEL m*; FLUSHDB; FLUSHALL; COPY zset new; COPY string new; DUMP hash; DUMP stream; RESTORE new 0 {dump:list}; RESTORE new 0 {dump:stream}");

    /// <summary>Rows that have no case, and why.</summary>
    private static readonly (string Names, string Reason)[] Others =
    [
        ("EVAL EVALSHA EVAL_RO EVALSHA_RO FCALL FCALL_RO SLOTSMGRT-EXEC-WRAPPER SLOTSMGRT-EXEC-WRAPPER_RO", "They cost what their commands cost."),
        ("SCRIPT|LOAD SCRIPT|FLUSH FUNCTION|LOAD FUNCTION|DELETE FUNCTION|FLUSH FUNCTION|RESTORE", "They write only the system database."),
        ("ACL|SETUSER ACL|DELUSER CONFIG|SET RAISEREV RAFT|FOLLOW RAFT|UNFOLLOW", "They write only the system database."),
        ("FEED|CREATE FEED|DROP FEED|LIST", "They need a feed. FeedTests and FeedLimitTests bound the walk and the page."),
        ("MEMORY|PREFIXES", "Its work is bounded only beyond these sizes, where MemoryPrefixesTests counts it."),
        ("SPUBLISH", "Its key is a channel."),
        ("OBJECT|FREQ", "It needs a policy of eviction, and then finds its key as OBJECT IDLETIME does."),
    ];

    /// <summary>At least one call of each row that touches keys, for a <see cref="SizedKeyspace"/>.</summary>
    internal static IEnumerable<string> Cases => Flat.Concat(Linear);

    public static TheoryData<bool> States => [false, true];

    [Fact]
    public void EachRowThatTouchesKeysHasACase()
    {
        var covered = Flat.Concat(Linear).Select(static line => line.Split(' ')).SelectMany(static words => (string[])[words[0], string.Join('|', words.Take(2))]);
        var rows = CommandTable.Default.Rows.ToArray().SelectMany(static row => row.Subcommands.Prepend(row))
            .Where(static row => row is ReadCommand or WriteCommand or ChunkedCommand)
            .Where(static row => row.HasKeys || (row.Flags & (CommandFlags.AnyKey | CommandFlags.Slow)) != CommandFlags.None || row.Acl.HasFlag(AclCategories.Keyspace));
        RequireNone(rows.Select(static row => row.Name).Except(covered).Except(Others.SelectMany(static other => other.Names.Split(' '))));
    }

    [Theory]
    [MemberData(nameof(States))]
    public void ACommandForAFewMembersCostsTheSameAtTenTimesTheSize(bool isChurned) => RequireGrowth(Flat, isChurned, smaller: 1, timesMax: 2);

    /// <summary>A sort has its logarithm, and arrays double. The square would cost a hundred times as much.</summary>
    [Theory]
    [MemberData(nameof(States))]
    public void ACommandForAllMembersCostsAboutTenTimesAsMuch(bool isChurned) => RequireGrowth(Linear, isChurned, smaller: 0, timesMax: 30);

    /// <summary>Nodes have different deleted records, and must refuse the same commands.</summary>
    [Fact]
    public void TheMeterDoesNotCountWhatWasDeleted() => RequireNone(
        from line in Flat.Concat(Linear)
        let fresh = keyspaces.Of(size: 1, isChurned: false).WorkInLog(line)
        let churned = keyspaces.Of(size: 1, isChurned: true).WorkInLog(line)
        where fresh != churned
        select $"{line}: {fresh}, and {churned} after churn");

    private static string[] Lines(params string[] lines) => [.. lines.SelectMany(static line => line.Split("; "))];

    private static void RequireNone(IEnumerable<string> faults)
    {
        var text = string.Join('\n', faults);
        Assert.True(text.Length == 0, text);
    }

    private void RequireGrowth(string[] lines, bool isChurned, int smaller, int timesMax) => RequireNone(
        from line in lines
        let small = keyspaces.Of(smaller, isChurned).Measure(line)
        let large = keyspaces.Of(smaller + 1, isChurned).Measure(line)
        where large.Work > (timesMax * small.Work) + Slack.Work || large.Steps > (timesMax * small.Steps) + Slack.Steps
            || large.Bytes > (timesMax * small.Bytes) + Slack.Bytes
        select $"{line}: from {small} to {large}");

    /// <summary>A keyspace of each size, fresh and after churn.</summary>
    public sealed class Keyspaces : IDisposable
    {
        private readonly SizedKeyspace[] _all = [.. Sizes.SelectMany(static size => (SizedKeyspace[])[new(size, isChurned: false), new(size, isChurned: true)])];

        public void Dispose() => Array.ForEach(_all, static keyspace => keyspace.Dispose());

        /// <param name="size">An index of <see cref="Sizes"/>.</param>
        internal SizedKeyspace Of(int size, bool isChurned) => _all[(2 * size) + (isChurned ? 1 : 0)];
    }
}
