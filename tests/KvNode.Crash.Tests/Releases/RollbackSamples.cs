namespace KvNode.Crash.Tests;

/// <summary>The commands of <see cref="RollbackTests"/>, as redis-cli reads them. A change that stores something new adds its lines here.</summary>
/// <remarks>Each round replaces <c>#</c> by its number. A key without it is changed by both programs in turn.</remarks>
internal static class RollbackSamples
{
    /// <summary>Writes that both programs know, each with a read whose reply does not depend on the time, the node or a restore.</summary>
    public static (string Write, string Read)[] OfBothPrograms { get; } =
    [
        ("SET back:string:# value PXAT 32503680000000", "PEXPIRETIME back:string:#"),
        ("WATCH back:absent:#\nMULTI\nSET back:absent:# value\nEXEC", "GET back:absent:#"),
        ("INCR back:counter", "GETREV back:counter"),
        ("SETRANGE back:chunks #00000 value", "BITCOUNT back:chunks"),
        ($"SET back:compressible:# {new string('x', 5000)}", "GET back:compressible:#"),
        ($"JSON.SET back:document:# $ '\"{new string('x', 5000)}\"'", "JSON.GET back:document:#"),
        ("HSETEX back:hash PXAT 32503680000000 FIELDS 1 f# value", "HPEXPIRETIME back:hash FIELDS 1 f#"),
        ("RPUSH back:list:# a b", "LRANGE back:list:# 0 -1"),
        ("SADD back:set:# a b", "SORT_RO back:set:# ALPHA"),
        ("ZADD back:zset:# 0.1 a", "ZRANGE back:zset:# 0 -1 WITHSCORES"),
        ($"HSET back:whole:hash:# {Words("f{0} value{0}")}", "HGET back:whole:hash:# f59"),
        ($"HSETEX back:whole:timed:# PXAT 32503680000000 FIELDS 60 {Words("f{0} value{0}")}", "HPEXPIRETIME back:whole:timed:# FIELDS 1 f59"),
        ($"SADD back:whole:set:# {Words("long-member{0}")}", "SORT_RO back:whole:set:# ALPHA"),
        ($"ZADD back:whole:zset:# {Words("{0} member{0}")}", "ZRANGE back:whole:zset:# 0 -1 WITHSCORES"),
        ($"RPUSH back:whole:list:# {Words("long-element{0}")}", "LRANGE back:whole:list:# 0 -1"),
        ($"RPUSH back:blocks {Words("#a{0} #b{0} #c{0} #d{0} #e{0}")}\nLINSERT back:blocks AFTER #a30 #\nLREM back:blocks 1 #b20", "LRANGE back:blocks 0 -1"),
        ("RPUSH long-list #", "LINDEX long-list -1"),
        ("SADD long-set back#", "SCARD long-set"),
        ("ZADD long-zset # back#", "ZRANK long-zset back#"),
        ("XADD back:stream #-1 field value", "XRANGE back:stream - +"),
        ("XGROUP CREATE back:stream group# 0", "XLEN back:stream"),
        ("XREADGROUP GROUP group# reader STREAMS back:stream >", "XPENDING back:stream group#"),
        ("FEED CREATE back:feed:# back:item: VALUES", "XRANGE back:feed:# - + COUNT 2"),
        ("JSON.SET back:item:# $ '{\"number\":#}'", "JSON.GET back:item:#"),
        ("FT.CREATE back# PREFIX 1 back:indexed:# SCHEMA name TEXT", "FT._LIST"),
        ("HSET item:back# name boot# color black price #", "FT.SEARCH hashes boot# NOCONTENT"),
        ("FUNCTION LOAD \"\\x23!lua name=back#\\nredis.register_function{function_name='back#', callback=function() return # end, flags={'no-writes'}}\"", "FCALL_RO back# 0"),
        ("ACL SETUSER back# on >password ~back:* +get", "ACL GETUSER back#"),
        ("CONFIG SET slowlog-max-len 10#", "CONFIG GET slowlog-max-len"),
        ("CONFIG SET search-default-language german", "CONFIG GET search-default-language"),
        ("HSET back:ordered:# z 1 a 2", "HKEYS back:ordered:#"),
        ("SELECT 20\nSET back:far:# value\nSELECT 0", "SELECT 20\nGET back:far:#\nSELECT 0"),
        ("EVAL \"redis.call('SET', KEYS[1], redis.call('PUBLISH', 'back', 'm'))\" 1 back:listeners:#", "GET back:listeners:#"),
        ("FT.CREATE options# PREFIX 1 back:german:# LANGUAGE german FILTER @price>1 SCHEMA name TEXT price NUMERIC", "FT._LIST"),
        ("HSET back:german:# name Häuser price 2", "FT.SEARCH options# haus WITHSCORES NOCONTENT TIMEOUT 60000"),
        ("FT.CREATE vamana# PREFIX 1 back:vector:# SCHEMA v VECTOR SVS-VAMANA 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC L2", "FT._LIST"),
        ("HSET back:vector:# v AAAA", "FT.SEARCH vamana# '*=>[KNN 1 @v $q]' PARAMS 2 q AAAA NOCONTENT DIALECT 2 TIMEOUT 60000"),
        ("BF.INSERT back:filter CAPACITY 2 ITEMS a# b# c#", "BF.MEXISTS back:filter a# c# d#\nBF.INFO back:filter"),
        ("BF.INSERT back:wide:# CAPACITY 20000 NONSCALING ITEMS a b", "BF.MEXISTS back:wide:# a b c"),
        ("TS.ADD back:series # 0.# LABELS back all", "TS.RANGE back:series - +"),
        ("TS.CREATE back:means:# LABELS back #\nTS.CREATERULE back:series back:means:# AGGREGATION avg 20", "TS.MRANGE - + LATEST WITHLABELS FILTER back=#"),
        ("TS.MADD back:series #01 1.5 back:series #02 2.5 back:series #50 -1\nTS.DEL back:series #02 #02", "TS.GET back:series"),
        ("HSET t:back# t 'common word back#'", "FT.SEARCH texts '\"word back#\"' NOCONTENT TIMEOUT 60000"),
        ("CONFIG SET redis-version 8.8", "CONFIG GET redis-version"),
        ("CONFIG SET ts-chunk-size-bytes 128 ts-encoding uncompressed ts-duplicate-policy last", "CONFIG GET ts-chunk-size-bytes"),
        ("CONFIG SET bf-error-rate 0.001 bf-initial-size 7 bf-expansion-factor 3\nBF.ADD back:default:# a", "BF.INFO back:default:#"),
        ("CONFIG SET loose-keys cache:* spread-keys session:*", "CONFIG GET spread-keys"),
        ("TS.ADD back:gaps:# 10 1\nTS.ADD back:gaps:# 50 nan\n"
            + "EVAL \"redis.call('SET', KEYS[2], cjson.encode(redis.call('TS.RANGE', KEYS[1], '-', '+', 'AGGREGATION', 'count', 10, 'EMPTY')))\" 2 back:gaps:# back:buckets:#",
            "GET back:buckets:#"),
        ("EVAL \"redis.call('SET', KEYS[1], 1) redis.pcall('PUBLISH', string.rep('c', 1025), 'm')\" 1 back:half:#", "GET back:half:#"),
        ("RAISEREV 1\nSET back:raised:# value", "GET back:raised:#"),
        ("CONFIG SET namespace-back 'back:cache:* maxmemory=#0mb policy=allkeys-lru'\nSET back:cache:# value", "CONFIG GET namespace-back\nGET back:cache:#"),
        ("ACL SETUSER limited# on >password db=0,20 ~back:* +@all work-budget=50 maxclients=20", "ACL GETUSER limited#"),
    ];

    /// <summary>Writes of the newest level. Each must fail while the level is held, and succeed afterwards.</summary>
    public static string[] OfNewestLevel { get; } =
    [
        // The job is paused, so it connects to nothing.
        "CONFIG SET sync-orders '0 127.0.0.1:1=1,0,0' sync-pairs '127.0.0.1:1 127.0.0.1:2 --delete-extra --whole-target'",
    ];

    /// <summary>Sixty items, which are too long together for a head that grows item by item.</summary>
    private static string Words(string form) => string.Join(' ', Enumerable.Range(0, 60).Select(i => form.Replace("{0}", $"{i}", StringComparison.Ordinal)));
}
