using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

internal static class SetFamily
{
    // Redis returns small numbers in their order, so the replies of these scripts can be compared to the byte.
    public static Family Family { get; } = new(
        "sets",
        [
            "SADD s 3 1 2 1; SADD s 1; SCARD s; SMEMBERS s; SISMEMBER s 1; SISMEMBER s 9; SMISMEMBER s 1 9 2; SREM s 1 9 1; SMEMBERS s; SREM s 2 3; EXISTS s; TYPE s",
            "SCARD x; SMEMBERS x; SISMEMBER x 1; SMISMEMBER x 1 2; SREM x 1; SPOP x; SPOP x 3; SRANDMEMBER x; SRANDMEMBER x 2; SRANDMEMBER x -2; SSCAN x 0",
            "SADD s 7; SPOP s; SPOP s; SADD s 7; SPOP s 0; SPOP s 5; EXISTS s; SADD s 8; SRANDMEMBER s; SRANDMEMBER s 0; SRANDMEMBER s 3; SRANDMEMBER s -3; SSCAN s 0",
            "SADD s 1; SPOP s -1; SPOP s x; SPOP s 1 2; SRANDMEMBER s x; SRANDMEMBER s 1 2; SRANDMEMBER s 99999999999999999999; SADD s; SADD; SREM s; SMOVE s; SISMEMBER s; SMISMEMBER s",
            "SADD a 1 2 3; SADD b 2 3 4; SINTER a b; SUNION a b; SDIFF a b; SDIFF b a; SINTER a x; SINTER x a; SUNION x a; SUNION x y; SDIFF x a; SDIFF a x; SDIFF a a; SINTER a a; SINTER a",
            "SADD a 1 2 3; SADD b 2 3 4; SADD c 3; SINTER a b c; SUNION a b c; SDIFF a b c; SINTERSTORE d a b; SMEMBERS d; SUNIONSTORE d a b; SMEMBERS d; SDIFFSTORE d a b; SMEMBERS d; SINTERSTORE a a b; SMEMBERS a; SINTERSTORE a x; EXISTS a; SDIFFSTORE b b b; EXISTS b",
            "SADD a 1 2 3 4; SADD b 2 3 4; SINTERCARD 2 a b; SINTERCARD 2 a b LIMIT 2; SINTERCARD 2 a b LIMIT 0; SINTERCARD 1 a LIMIT 9; SINTERCARD 2 a x",
            "SINTERCARD 0 a; SINTERCARD -1 a; SINTERCARD x a; SINTERCARD 3 a b; SINTERCARD 1 a LIMIT; SINTERCARD 1 a LIMIT -1; SINTERCARD 1 a LIMIT x; SINTERCARD 1 a FOO 1; SINTERCARD 1",
            "SADD a 1 2; SADD b 3; SMOVE a b 1; SMEMBERS a; SMEMBERS b; SMOVE a b 9; SMOVE a a 2; SMOVE a a 9; SMOVE x b 1; SMOVE a c 2; EXISTS a; SMEMBERS c",
            "SET t 1; SADD t 1; SREM t 1; SCARD t; SMEMBERS t; SISMEMBER t 1; SMISMEMBER t 1; SPOP t; SPOP t 1; SRANDMEMBER t; SRANDMEMBER t 1; SSCAN t 0; SMOVE t a 1; SADD a 1; SMOVE a t 1; SMOVE x t 1; SMOVE a t 9",
            "SET t 1; SADD a 1; SINTER t a; SINTER a t; SINTER x t; SUNION t a; SDIFF a t; SINTERCARD 2 a t; SINTERSTORE t a; TYPE t; SUNIONSTORE d x; EXISTS d; HSET h f v; SADD h 1; SUNIONSTORE h a; TYPE h; GET a; HGET a f; HSET a f v",
            "Redis8 Valkey9: SADD s 1 2 3; EXPIRE s 100; SADD s 4; TTL s; SMOVE s d 1; TTL d; SUNIONSTORE s s; TTL s; OBJECT ENCODING s; SADD s a; OBJECT ENCODING s; COPY s e; SCARD e; RENAME e f; SCARD f; SCAN 0 TYPE set COUNT 100 MATCH f",
            "MULTI; SADD s 1; SCARD s; SMEMBERS s; SPOP s; EXEC; EVAL return(redis.call('SADD',KEYS[1],'5')) 1 s; EVAL return(redis.call('SMEMBERS',KEYS[1])) 1 s",
        ],
        [
            "SADD {key} {member} {member} {member}", "SADD {key} {member}", "SREM {key} {member} {member}", "SCARD {key}", "SMEMBERS {key}",
            "SISMEMBER {key} {member}", "SMISMEMBER {key} {member} {member}", "SMOVE {key} {key} {member}", "SINTER {key} {key}", "SUNION {key} {key} {key}",
            "SDIFF {key} {key}", "SDIFF {key} {key} {key}", "SINTERSTORE {key} {key} {key}", "SUNIONSTORE {key} {key} {key}", "SDIFFSTORE {key} {key} {key}",
            "SINTERCARD 2 {key} {key}", "SINTERCARD 2 {key} {key} LIMIT 2", "SPOP {key} 9999", "DEL {key}", "SET {key} {text}", "TYPE {key}", "RENAME {key} {key}",
        ])
    { Oracles = [Oracle.Redis7, Oracle.Redis8, Oracle.Valkey9] };
}
