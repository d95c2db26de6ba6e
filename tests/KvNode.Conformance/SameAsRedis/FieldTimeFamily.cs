using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Fields of a hash that expire. The times are far away or past, so that no reply depends on a clock.</summary>
internal static class FieldTimeFamily
{
    private const string Times = "HPEXPIRETIME h FIELDS 4 a b c x";

    public static Family Family { get; } = new(
        "field times",
        [
            $"HSET h a 1 b 2 c 3; HPEXPIREAT h 4000000000001 FIELDS 3 a b x; {Times}; HEXPIREAT h 4000000009 NX FIELDS 2 a c; HEXPIREAT h 4000000005 GT FIELDS 2 a c; {Times}; HEXPIRETIME h FIELDS 2 a x; TYPE h; TTL h; HLEN h",
            $"HSET h a 1 b 2; HEXPIREAT h 4000000000 XX FIELDS 1 a; HEXPIREAT h 4000000000 GT FIELDS 1 a; HEXPIREAT h 4000000000 LT FIELDS 1 a; HEXPIREAT h 4000000000 LT FIELDS 1 a; HEXPIREAT h 4000000000 GT FIELDS 1 a; {Times}",
            "HSET h a 1 b 2 c 3; HEXPIRE h 0 FIELDS 2 a a; HEXPIRE h 0 GT FIELDS 1 b; HPEXPIREAT h 1 LT FIELDS 1 b; HGETALL h; HEXPIREAT h 1 FIELDS 1 c; EXISTS h; HEXPIRE h 9 FIELDS 2 a b; HTTL h FIELDS 1 a; HPERSIST h FIELDS 1 a",
            $"HSETEX h PXAT 4000000000000 FIELDS 3 a 1 b 2 c 3; HSET h a 5; HINCRBY h b 1; HINCRBYFLOAT h c 0.5; HSETNX h c 1; {Times}; HPERSIST h FIELDS 3 a b x; HTTL h FIELDS 2 a b; HDEL h c; HSET h c 1; {Times}",
            "HSETEX h EXAT 4000000000 FIELDS 1 a 1; TTL h; PERSIST h; EXPIREAT h 4100000000 NX; EXPIRETIME h; COPY h c; RENAME h r; HEXPIRETIME c FIELDS 1 a; EXPIRETIME r; PERSIST r; TTL r; MOVE r 1; SELECT 1; HEXPIRETIME r FIELDS 1 a; SET r x KEEPTTL; TTL r",
            $"HSET h a 1 b 2 c 3; HGETEX h FIELDS 2 a x; HGETEX h PXAT 4000000000000 FIELDS 2 a b; HGETEX h PERSIST FIELDS 2 b c; {Times}; HGETEX h PXAT 1 FIELDS 1 b; HGETDEL h FIELDS 3 a a x; HGETDEL h FIELDS 1 c; EXISTS h; HGETDEL h FIELDS 1 a; HGETEX h EX 5 FIELDS 1 a",
            $"HSETEX h FXX FIELDS 1 a 1; EXISTS h; HSETEX h FNX EXAT 4000000000 FIELDS 2 a 1 b 2; HSETEX h FNX FIELDS 2 c 1 a 2; HSETEX h FXX KEEPTTL FIELDS 1 a 7; HSETEX h FXX FIELDS 1 b 7; HMGET h a b c; {Times}; HSETEX h PXAT 1 FIELDS 2 a 1 b 1; EXISTS h",
            "SET s 1; HEXPIRE s 1 FIELDS 1 a; HTTL s FIELDS 1 a; HPERSIST s FIELDS 1 a; HGETEX s FIELDS 1 a; HGETDEL s FIELDS 1 a; HSETEX s FIELDS 1 a 1; HSETEX h EX 900 FIELDS 1 a 1; GET h; SSCAN h 0; LPUSH h a; HSCAN h 0; HRANDFIELD h -2 WITHVALUES; SCAN 0 TYPE hash",
            "RPUSH l 1; HSETEX w1 EX 900 FIELDS 1 f v; SORT l GET w*->f; MULTI; HSETEX h EXAT 4000000000 FIELDS 1 a 1; HEXPIRETIME h FIELDS 1 a; EXEC; EVAL return(redis.call('HPERSIST','h','FIELDS',1,'a')) 0",
        ],
        [
            "HSET {key} {field} {int} {field} {text}", "HPEXPIREAT {key} {field-time} FIELDS 2 {field} {field}", "HPEXPIREAT {key} {field-time} {field-condition} FIELDS 1 {field}",
            "HPERSIST {key} FIELDS 2 {field} {field}", "HPEXPIRETIME {key} FIELDS 3 {field} {field} {field}", "HGETDEL {key} FIELDS 2 {field} {field}",
            "HGETEX {key} PXAT {field-time} FIELDS 1 {field}", "HGETEX {key} PERSIST FIELDS 2 {field} {field}", "HSETEX {key} PXAT {field-time} FIELDS 1 {field} {int}",
            "HSETEX {key} FXX KEEPTTL FIELDS 1 {field} {int}", "HSETEX {key} FNX PXAT 4000000000007 FIELDS 2 {field} 1 {field} 2", "HINCRBY {key} {field} 1", "HDEL {key} {field}",
            "HLEN {key}", "HMGET {key} {field} {field}", "RENAME {key} {key}", "COPY {key} {key} REPLACE", "PEXPIREAT {key} 4000000000002", "PEXPIRETIME {key}", "TYPE {key}",
        ])
    { Oracles = [Oracle.Redis8, Oracle.Valkey9] };

    /// <summary>Valkey has other limits and texts, and takes its options only in one order.</summary>
    public static Family OfRedis { get; } = new(
        "field times of Redis",
        [
            "HSET h a 1; HEXPIRE h 100 FIELDS 1; HEXPIRE h x FIELDS 0 a; HEXPIRE h -1 FIELDS 1 a; HEXPIRE h 70368744177 FIELDS 1 a; HEXPIREAT h 70368744178 FIELDS 1 a; HPEXPIREAT h 70368744177663 FIELDS 1 a; HPEXPIREAT h 70368744177664 FIELDS 1 a; HEXPIRE h 9223372036854775807 FIELDS 1 a",
            "HSET h a 1; HEXPIRE h 9 FIELDS 0 a; HEXPIRE h 9 FIELDS x a; HEXPIRE h 9 FIELDS 2 a; HEXPIRE h 9 FIELDS 1 a b; HEXPIRE h 9 fields 1 a nx; HEXPIRE h 9 NX XX FIELDS 1 a; HEXPIRE h 9 NX NX FIELDS 1 a; HEXPIRE h 9 FNX FIELDS 1 a",
            "HEXPIRE h 9 NX 1 a; HEXPIRE h 9 NX FIELDS 1; HEXPIRE h 9 NX GT FIELDS; HEXPIRE h 9 NX NX NX; HEXPIRE h 9 FIELDS 1 a FIELDS 1 b; HEXPIRE h 9 FIELDS 1 a FIELDS; HEXPIRE h 9 FIELDS 9999999999 a; SET s 1; HEXPIRE s x FIELDS 2 a; HTTL s X 1 a; HGETEX s X 1 a; HSETEX s EX x FIELDS 1 a 1",
            "HTTL h FIELDS 0 a; HTTL h FIELDS x a; HTTL h FIELDS 2 a; HTTL h X 1 a; HPERSIST h FIELDS 0 a; HPERSIST h FIELDS 1 a b; HPERSIST h X 1 a; HGETDEL h FIELDS -1 a; HGETDEL h FIELDS 2 a; HGETDEL h X 1 a",
            "HSET h a 1; HGETEX h FIELDS 0 a; HGETEX h FIELDS 2 a; HGETEX h FIELDS 1 a b; HGETEX h FIELDS 1 a EX 900; HGETEX h FIELDS 1 a EX; HGETEX h EX 1 PERSIST; HGETEX h EX 1 FIELDS; HGETEX h EX 1 FIELDS 1; HGETEX h EX 1 FIELDS x; HGETEX h EX -1 FIELDS 1 a; HGETEX h KEEPTTL FIELDS 1 a; HGETEX h FNX FIELDS 1 a; HGETEX h EX 0 FIELDS 2 a a",
            "HSETEX h PERSIST FIELDS 1 a 1; HSETEX h FIELDS 0 a 1; HSETEX h FIELDS 2 a 1; HSETEX h FIELDS 1 a 1 b; HSETEX h FNX FXX FIELDS 1 a 1; HSETEX h FNX FNX FIELDS 1 a 1; HSETEX h EX 1 KEEPTTL FIELDS 1 a 1; HSETEX h GT FIELDS 1 a 1; HSETEX h EX 1 FNX FIELDS; HSETEX h EX 0 FIELDS 1 a 1; EXISTS h",
            "HSETEX h FIELDS 1 a 1 PXAT 4000000000400; HEXPIRETIME h FIELDS 1 a; OBJECT ENCODING h",
        ],
        ["HSET {key} {field} 1", "HGETEX {key} FIELDS {int} {field} {field}", "HPEXPIREAT {key} {field-time} FIELDS {int} {field} {field-condition}"])
    { Oracles = [Oracle.Redis8] };

    public static Family OfValkey { get; } = new(
        "field times of Valkey",
        ["HSETEX h XX FIELDS 1 a 1; EXISTS h; HSETEX h NX FIELDS 1 a 1; HSETEX h NX FIELDS 1 b 1; HSETEX h XX FNX FIELDS 1 b 1; HSETEX h XX FNX FIELDS 1 b 2; HSETEX h NX XX FIELDS 1 a 1; HMGET h a b"],
        ["HSETEX {key} NX FIELDS 1 {field} {int}", "HSETEX {key} XX FXX FIELDS 1 {field} {int}", "HGETDEL {key} FIELDS 1 {field}"])
    { Oracles = [Oracle.Valkey9] };
}
