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
    ];

    /// <summary>Writes of the newest level. Each must fail while the level is held, and succeed afterwards.</summary>
    public static string[] OfNewestLevel { get; } =
    [
        "FT.CREATE german PREFIX 1 new: LANGUAGE german SCHEMA name TEXT",
        "FT.CREATE filtered PREFIX 1 new: FILTER @price>1 SCHEMA price NUMERIC",
        "FT.CREATE vamana PREFIX 1 new: SCHEMA v VECTOR SVS-VAMANA 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
        "CONFIG SET collection-order redis",
        "CONFIG SET search-default-language german",
    ];
}
