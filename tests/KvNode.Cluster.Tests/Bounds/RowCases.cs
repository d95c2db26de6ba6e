using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A case for each row of a node's command table, in the form of <see cref="WriteRowCases"/>.</summary>
internal static class RowCases
{
    /// <summary>It stands for the arguments of a row that reaches no key. The size of the run decides on them.</summary>
    public const string AnyWord = "<any>";

    /// <inheritdoc cref="AnyWord"/>
    public const string MoreWords = "<more>";

    private const string Places = "GEOADD p 13 38 a 15 37 b";
    private const string Document = "JSON.SET j $ [1,true,\"a\",{}]";
    private const string Filter = "BF.ADD u a";
    private const string Series = "TS.ADD u 1 1 LABELS a b";
    private const string Index = "FT.CREATE i SCHEMA a NUMERIC b TAG 1 TEXT";
    private const string Library = @"#!lua\x20name=lib\x0aredis.register_function{function_name='f',flags={'no-writes'},callback=function(k)return(redis.call('hgetall',k[1]))end}";

    private const string Reads = $"""
        BITCOUNT s | BITFIELD_RO s GET u8 0 | BITPOS s 0 | DIGEST s | GET s | GETBIT s 9 | GETRANGE s 0 -1 | GETREV s | LCS s s | MGET s s | STRLEN s | SUBSTR s 0 -1
        PFADD t a; PFCOUNT t t | DBSIZE | DUMP s | DUMP z | DUMP x | EXISTS s h | EXPIRETIME h | PEXPIRETIME h | PTTL s | TTL s | TOUCH s h | TYPE h | RANDOMKEY | WATCH h
        KEYS s WITHVALUES | SCAN 0 | MEMORY PREFIXES | MEMORY USAGE h SAMPLES 0 | OBJECT ENCODING z | OBJECT IDLETIME h | OBJECT REFCOUNT h | RAFT DUMP h | LOLWUT
        CONFIG SET maxmemory-policy allkeys-lfu; OBJECT FREQ h | SORT_RO l ALPHA | LINDEX l -1 | LLEN l | LPOS l none | LRANGE l 0 -1
        HEXISTS h 1 | HEXPIRETIME h FIELDS 1 1 | HGET h 1 | HGETALL h | HKEYS h | HLEN h | HMGET h 1 2 | HPEXPIRETIME h FIELDS 1 1 | HPTTL h FIELDS 1 1 | HTTL h FIELDS 1 1
        HRANDFIELD h -9 WITHVALUES | HSCAN h 0 COUNT 9999 | HSTRLEN h 1 | HVALS h
        SCARD e | SDIFF e t | SINTER e e | SINTERCARD 2 e e | SISMEMBER e a | SMEMBERS e | SMISMEMBER e a b | SRANDMEMBER e 9 | SSCAN e 0 MATCH *none COUNT 9999 | SUNION e e
        ZCARD z | ZCOUNT z 0 9999 | ZDIFF 1 z | ZINTER 2 z e | ZINTERCARD 2 z e | ZLEXCOUNT z - + | ZMSCORE z a b | ZRANDMEMBER z 9 | ZRANGE z 0 -1 | ZRANGEBYLEX z - +
        ZRANGEBYSCORE z 0 3 | ZRANK z c | ZREVRANGE z 0 -1 | ZREVRANGEBYLEX z + - | ZREVRANGEBYSCORE z +inf 0 | ZREVRANK z a | ZSCAN z 0 | ZSCORE z a | ZUNION 2 z e
        XINFO CONSUMERS x g | XINFO GROUPS x | XINFO STREAM x FULL | XLEN x | XPENDING x g | XRANGE x - + | XREAD BLOCK 1 STREAMS x 0 | XREVRANGE x + -
        {Places}; GEODIST p a b | {Places}; GEOHASH p a | {Places}; GEOPOS p a | {Places}; GEORADIUS_RO p 13 38 900 km ASC | {Places}; GEORADIUSBYMEMBER_RO p a 900 km
        {Places}; GEOSEARCH p FROMMEMBER a BYBOX 900 900 km COUNT 1 | FEED CREATE feed h VALUES; FEED LIST feed
        {Document}; JSON.ARRINDEX j $ 7 | {Document}; JSON.ARRLEN j | {Document}; JSON.DEBUG MEMORY j | {Document}; JSON.GET j INDENT ---- $..* | {Document}; JSON.MGET j j $
        {Document}; JSON.OBJKEYS j $..* | {Document}; JSON.OBJLEN j $..* | {Document}; JSON.STRLEN j $..* | {Document}; JSON.TYPE j $..*
        {Filter}; BF.EXISTS u a | {Filter}; BF.MEXISTS u a b | {Filter}; BF.CARD u | {Filter}; BF.INFO u | {Filter}; BF.DEBUG u | {Filter}; BF.SCANDUMP u 1 | {Filter}; DUMP u
        {Series}; TS.GET u | {Series}; TS.INFO u DEBUG | {Series}; TS.RANGE u - + | {Series}; TS.REVRANGE u - + AGGREGATION twa 1 EMPTY | {Series}; TS.QUERYINDEX a=b
        {Series}; TS.MGET WITHLABELS FILTER a=b | {Series}; TS.MRANGE - + FILTER a=b | {Series}; TS.MREVRANGE - + FILTER a=b GROUPBY a REDUCE sum | {Series}; DUMP u
        {Series}; TS.QUERYLABELS LABELS | {Series}; TS.NRANGE 2 u u - + | {Series}; TS.NREVRANGE 2 u u - + AGGREGATION min,twa sum 1 | {Series}; TS.READ u - BLOCK 1 1
        {Index} | {Index}; FT._LIST | {Index}; FT.INFO i | {Index}; FT.SEARCH i * | {Index}; FT.TAGVALS i b | {Index}; FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1
        {Index} vector VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2; FT.HYBRID i SEARCH * VSIM @vector ab LOAD *
        {Index}; FT.ALTER i SCHEMA ADD 2 TEXT | {Index}; FT.DROPINDEX i DD | {Index}; FT.DROP i
        EVAL_RO return(redis.call('hgetall',KEYS[1])) 1 h | SCRIPT LOAD return\x201; EVALSHA_RO e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0 | FUNCTION LOAD {Library}; FCALL_RO f 1 h
        EVAL redis.call('append',KEYS[1],1)return(redis.call('get',KEYS[1])) 1 s | SET s 1 NX GET | SPUBLISH channel {AnyWord}
        SLOTINFO | SLOTSINFO | SLOTSCHECK | SLOTSHASHKEY s | SLOTSSCAN <slot> 0 | SLOTSMGRT-EXEC-WRAPPER_RO s GET s
        SLOTSMGRTONE-ASYNC-DUMP 9000 200 h | SLOTSMGRTTAGONE-ASYNC-DUMP 9000 200 z
        """;

    // These end or pause a connection or the node, wait on purpose, send several replies, or call other servers.
    private static readonly string[] LeftOut = """
        auth client|kill client|pause client|reply failover monitor multi psubscribe psync punsubscribe quit raftaddpeer raftbackup raft|follow raft|mirror raft|server replconf
        replicaof reset shutdown slaveof slotsrestore-async-ack slotsrestore-async-auth slotsrestore-async-select ssubscribe subscribe sunsubscribe sync unsubscribe wait waitaof
        """.Split([' ', '\n']);

    public static string[] Written { get; } =
        [.. WriteRowCases.All, .. WriteRowCases.OfJson, .. WriteRowCases.OfOtherModules, .. Reads.Split(['|', '\n'], StringSplitOptions.TrimEntries)];

    /// <summary>The written cases, and one for each other row. It fails for a row that reaches keys and has no written case.</summary>
    public static List<string> Of(RespClient node)
    {
        var known = Written.Select(static line => line.Split("; ")[^1].ToLowerInvariant().Split(' '))
            .SelectMany(static words => (string[])[words[0], string.Join('|', words.Take(2))]).Concat(LeftOut).ToHashSet(StringComparer.Ordinal);
        List<string> cases = [.. Written];
        foreach (var row in node.Call("COMMAND").Items!.SelectMany(static row => row[9].Count > 0 ? row[9].Items! : [row]).Where(row => !known.Contains(row[0].Text)))
        {
            Assert.False(row[8].Count > 0 || row[2].Texts().Any(static flag => flag is "write" or "readonly"), $"{row[0].Text} needs a case in {nameof(RowCases)}");
            var words = row[0].Text.ToUpperInvariant().Split('|').ToList();
            var arity = (int)row[1].Integer;
            words.AddRange(Enumerable.Repeat(AnyWord, Math.Abs(arity) - words.Count));
            cases.Add(string.Join(' ', arity < 0 ? words.Append(MoreWords) : words));
        }

        return cases;
    }
}
