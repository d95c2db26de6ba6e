namespace KvNode.Testing;

/// <summary>At least one case for each write command. The last command of a case is the one that it tries, and must change something.</summary>
/// <remarks>A key is one letter, but not <c>f</c>, so that a test can give all keys a prefix.</remarks>
public static class WriteRowCases
{
    public const string Far = "9999999999999";

    /// <summary>Each case begins with these keys. The stream has two groups, whose pending entries overlap.</summary>
    public const string Keys = $"""
        FLUSHALL; SET s 10 PXAT {Far}; RPUSH l 3 1 2 1; SADD e a b c; ZADD z 1 a 2 b 3 c; HSET h a 1 b 2; HPEXPIREAT h {Far} FIELDS 1 a
        XADD x 1-1 f 1; XADD x 2-1 f 2; XADD x 3-1 f 3; XADD x 4-1 f 4; XADD x 5-1 f 5; XGROUP CREATE x g 0; XGROUP CREATE x h 1-1
        XREADGROUP GROUP g a COUNT 2 STREAMS x >; XREADGROUP GROUP g b COUNT 1 STREAMS x >; XREADGROUP GROUP h a COUNT 1 STREAMS x >
        """;

    private const string Library = @"#!lua\x20name=lib\x0aredis.register_function('f',function(k)return(redis.call('incr',k[1]))end)";
    private const string Places = "GEOADD p 13 38 a 15 37 b";

    // All groups have read all entries, and only 2-1 is pending.
    private const string Read = "XREADGROUP GROUP g a NOACK STREAMS x >; XREADGROUP GROUP h a NOACK STREAMS x >; XACK x g 1-1 3-1";

    private const string Lines = $"""
        APPEND s x | BITFIELD s SET u8 40 7 | BITOP NOT t s | DECR s | DECRBY s 2 | DELEX s IFEQ 10 | DELIF 1 s | DELIFEQ s 10 | GETDEL s | GETEX s PERSIST | GETSET s 1
        INCR s | INCRBY s 2 | INCRBYFLOAT s 0.5 | INCREX s BYINT 2 EX 9000 | MSET s 1 l 2 | MSETEX 2 s 1 t 2 EX 9000 | MSETNX t 1 u 2 | PSETEX s 9000000 1
        SET x 1 | SET s 1 KEEPTTL | SETBIT s 99 1 | SETEX s 9000 1 | SETNX t 1 | SETRANGE s 5 x | PFADD t a b | PFADD t a; PFMERGE u t
        DEL s x | UNLINK l | PDEL [sx] | EXPIRE x 9000 | EXPIREAT l 1 | PEXPIRE h 9000000 | PEXPIREAT z {Far} | PERSIST s | FLUSHALL | FLUSHDB | SWAPDB 0 1
        MOVE x 1 | MOVE h 1 | RENAME x s | RENAME h t | RENAMENX s t | COPY h t | COPY s t DB 1 | COPY l t | COPY e t | COPY z t | COPY x t | SORT l STORE t
        RESTORE t 0 <s> | RESTORE t 9000000 <h> | RESTORE t 0 <l> | RESTORE t 0 <e> | RESTORE-ASKING t 0 <z> | RESTORE s 0 <x> REPLACE
        BLMOVE l t LEFT RIGHT 1 | BLMPOP 1 1 l LEFT COUNT 2 | BLPOP l 1 | BRPOP l 1 | BRPOPLPUSH l l 1 | LINSERT l AFTER 1 x | LMOVE l l LEFT RIGHT | LMPOP 1 l RIGHT
        LPOP l 4 | LPUSH l x y | LPUSHX l x | LREM l -1 1 | LSET l -2 x | LTRIM l 1 2 | RPOP l | RPOPLPUSH l t | RPUSH l x | RPUSHX l x
        SADD e d | SADD t a; SDIFFSTORE s e t | SINTERSTORE t e e | SMOVE e t a | SPOP e 2 | SREM e a | SUNIONSTORE x e
        BZMPOP 1 1 z MAX | BZPOPMAX z 1 | BZPOPMIN z 1 | ZADD z GT 0.1 d 5 a | ZDIFFSTORE t 1 z | ZINCRBY z 0.1 a | ZINTERSTORE z 2 z e | ZMPOP 1 z MIN COUNT 3 | ZPOPMAX z
        ZPOPMIN z | ZRANGESTORE t z 0 1 | ZREM z a | ZREMRANGEBYLEX z - + | ZREMRANGEBYRANK z 1 2 | ZREMRANGEBYSCORE z 1 2 | ZUNIONSTORE t 2 z e WEIGHTS 0.1 3
        {Places} | {Places}; GEORADIUS p 13 38 900 km STOREDIST t | {Places}; GEORADIUSBYMEMBER p a 9 km STORE t | {Places}; GEOSEARCHSTORE t p FROMMEMBER a BYBOX 9 9 km
        HDEL h a | HEXPIRE h 9000 FIELDS 1 b | HEXPIREAT h 1 FIELDS 1 a | HGETDEL h FIELDS 1 a | HGETEX h PERSIST FIELDS 1 a | HINCRBY h a 1 | HINCRBYFLOAT h a 0.5 | HMSET h a 1
        HPERSIST h FIELDS 1 a | HPEXPIRE h 9000000 FIELDS 2 a b | HPEXPIREAT h {Far} FIELDS 1 b | HSET h a 3 | HSETEX h KEEPTTL FIELDS 2 a 5 c 6 | HSETNX h c 1
        XACK x g 1-1 3-1 | XACKDEL x g ACKED IDS 2 1-1 2-1 | XACKDEL x g DELREF IDS 1 2-1 | XADD x MAXLEN 2 * f v | XADD x DELREF MINID 3 6-1 f v | XADD t MAXLEN 0 1-1 f v
        XADD x IDMP p m * f v | XAUTOCLAIM x g c 0 0 | XDEL x 2-1; XAUTOCLAIM x g c 0 0 JUSTID | XCFGSET x IDMP-DURATION 500 | XCLAIM x g c 0 1-1 5-1 FORCE LASTID 5-1
        XDEL x 1-1; XCLAIM x g b 0 1-1 | XDEL x 2-1 5-1 | XDELEX x DELREF IDS 1 2-1 | XDEL x 2-1; XDELEX x DELREF IDS 1 2-1 | XADD x * f v; XIDMPRECORD x p m <last>
        XGROUP CREATE t g $ MKSTREAM | XGROUP CREATE t g 5-5 MKSTREAM ENTRIESREAD 3 | XGROUP CREATE x i 2-1 ENTRIESREAD 2 | XGROUP CREATECONSUMER x g c | XGROUP DELCONSUMER x g a
        XGROUP DESTROY x g | XGROUP SETID x g 0 | XNACK x g FAIL IDS 2 1-1 3-1 | XDEL x 1-1; XNACK x g FATAL IDS 1 1-1 | XNACK x g FAIL IDS 1 1-1; XDEL x 1-1; COPY x t
        XREADGROUP GROUP g c STREAMS x > | XREADGROUP GROUP h c NOACK STREAMS x > | XDEL x 1-1; XREADGROUP GROUP g a STREAMS x 0 | XREADGROUP GROUP g c CLAIM 0 STREAMS x >
        XGROUP SETID x g 0; XREADGROUP GROUP g c STREAMS x > | XSETID x 9-9 ENTRIESADDED 20 MAXDELETEDID 7-7 | XTRIM x MAXLEN 1 | XTRIM x MINID 3 DELREF
        {Read}; XTRIM x MAXLEN 0 ACKED | {Read}; XDEL x 1-1; XADD x ACKED MAXLEN 2 6-1 f v
        XDEL x 2-1; COPY x t | XTRIM x MAXLEN 3; COPY x t DB 1 | XTRIM x MAXLEN 0; COPY x t | XTRIM x MAXLEN 0; XSETID x 1-1; COPY x t
        XDEL x 2-1; RESTORE t 9000000 <x> | XTRIM x MAXLEN 0; RESTORE t 0 <x> | XGROUP CREATE t g $ MKSTREAM; RESTORE u 0 <t> | XGROUP CREATE t g $ MKSTREAM; COPY t u
        FEED CREATE feed p VALUES MAXLEN 2 | FEED CREATE feed p VALUES MAXLEN 2; MSET p1 1 p2 2 p3 3; DEL p1; FEED DROP feed
        FUNCTION LOAD {Library} | FUNCTION LOAD {Library}; FUNCTION DELETE lib | FUNCTION LOAD {Library}; FUNCTION FLUSH | FUNCTION LOAD {Library}; FCALL f 1 s
        FUNCTION LOAD {Library}; FUNCTION RESTORE <none> FLUSH | EVAL redis.call('XDEL','x','1-1')redis.call('COPY','x','t') 0
        SCRIPT LOAD return\x20redis.call('incr',\x20KEYS[1]); EVALSHA 2bab3b661081db58bd2341920e0ba7cf5dc77b25 1 s
        MIGRATE <other> x 0 60000 | SLOTSDEL <slot> | SLOTSRESTORE t 0 <x> | SLOTSRESTORE-ASYNC string t 0 v | SLOTSMGRT-EXEC-WRAPPER s INCR s
        SLOTSMGRT <other> 60000 <slot> | SLOTSMGRTTAG <other> 60000 s | SLOTSMGRTSLOT <other> 60000 <slot> | SLOTSMGRTTAGSLOT <other> 60000 <slot>
        SLOTSMGRTONE <other> 60000 s | SLOTSMGRTTAGONE <other> 60000 s | SLOTSMGRTONE-ASYNC <other> 60000 200 9999 s | SLOTSMGRTTAGONE-ASYNC <other> 60000 200 9999 s
        SLOTSMGRTSLOT-ASYNC <other> 60000 200 9999 <slot> 9 | SLOTSMGRTTAGSLOT-ASYNC <other> 60000 200 9999 <slot> 9
        """;

    private const string DocumentLines = """
        SET j $[0] 2 | MSET j $[0] 2 t $ 1 | MERGE j $[3] {"k":1} | DEL j $[0] | FORGET j $.* | CLEAR j | NUMINCRBY j $[0] 1 | NUMMULTBY j $[0] 0.5 | TOGGLE j $[1]
        STRAPPEND j $[2] "b" | ARRAPPEND j $ 1 | ARRINSERT j $ 0 1 | ARRPOP j | ARRTRIM j $ 1 2
        """;

    private const string OtherModuleLines = """
        BF.RESERVE u 0.01 9 | BF.ADD u a; BF.ADD u b | BF.ADD u a; BF.MADD u a b c | BF.INSERT u CAPACITY 1 ITEMS a b c | BF.ADD u a; BF.LOADCHUNK u 9 abc
        TS.CREATE u RETENTION 9 LABELS a b | TS.ADD u 1 1; TS.ALTER u IGNORE 1 1 LABELS a c | TS.ADD u 1 1; TS.ADD u 1 0.5 ON_DUPLICATE SUM | TS.ADD u 2 1; TS.MADD u 1 1 u 3 2
        TS.ADD u 1 1; TS.INCRBY u 2 | TS.ADD u 1 1; TS.DECRBY u 2 | TS.ADD u 1 1; TS.DEL u 0 9999 | TS.ADD u 1 1; TS.CREATE t; TS.CREATERULE u t AGGREGATION avg 5
        TS.CREATE u; TS.CREATE t; TS.CREATERULE u t AGGREGATION avg 5; TS.DELETERULE u t
        """;

    /// <summary>The cases of Bloom filters and time series. No packaged Redis has these modules.</summary>
    public static string[] OfOtherModules { get; } = OtherModuleLines.Split(['|', '\n'], StringSplitOptions.TrimEntries);

    /// <summary>The cases of JSON. They are not among <see cref="All"/>, because no packaged Redis has the module.</summary>
    public static string[] OfJson { get; } =
        [.. DocumentLines.Split(['|', '\n'], StringSplitOptions.TrimEntries).Select(static line => $"JSON.SET j $ [1,true,\"a\",null]; JSON.{line}")];

    public static string[] All { get; } = Lines.Split(['|', '\n'], StringSplitOptions.TrimEntries);
}
