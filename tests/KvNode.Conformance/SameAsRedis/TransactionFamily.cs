namespace KvNode.Conformance.SameAsRedis;

/// <summary>MULTI, EXEC, DISCARD, WATCH and UNWATCH.</summary>
internal static class TransactionFamily
{
    public static Family Family { get; } = new(
        "transactions",
        [
            "MULTI; SET a 1; INCR a; GET a; EXEC; GET a; EXEC; DISCARD; MULTI; SET a 5; DISCARD; GET a; MULTI; EXEC; UNWATCH",
            "MULTI; MULTI; WATCH a; SET a 1; EXEC; GET a; MULTI; FOO; SET a 2; EXEC; GET a; MULTI; GET; EXEC; MULTI; SHUTDOWN x; EXEC",
            "MULTI x; EXEC 1; MULTI; EXEC 1; EXEC; MULTI; DISCARD 1; DISCARD; WATCH; UNWATCH x; MULTI; UNWATCH; EXEC; WATCH a; MULTI; DISCARD",
            "SET a x; HSET h f 1; MULTI; INCR a; GET h; SET a y; APPEND a z; HGETALL h; EXEC; GET a; MULTI; HSET a f 1; EXEC",
            "SET a 1; WATCH a; SET a 5; MULTI; GET a; EXEC; MULTI; GET a; EXEC; WATCH a; SET a 6; UNWATCH; MULTI; GET a; EXEC; WATCH a; SET a 7; MULTI; EXEC",
            "WATCH a b a; MULTI; SET a 1; SET b 2; EXEC; WATCH a; SELECT 3; SET a 7; SELECT 0; MULTI; GET a; EXEC; WATCH a; FLUSHALL; MULTI; PING; EXEC",
            "MULTI; PING; SELECT 3; SET q 1; SELECT 99; SELECT x; ECHO hi; GET q; SELECT 0; GET q; EXEC; DBSIZE; SELECT 3; GET q; DBSIZE",
            "MULTI; CLIENT SETNAME foo; CLIENT GETNAME; KEYS *; DBSIZE; EXISTS a; EXEC; MULTI; SET a 1; QUIT; EXEC",
            "SET a 1; SET b 1; WATCH a b; 2> SET b 2; MULTI; SET a 3; EXEC; 2> GET a; WATCH a; 2> GET a; MULTI; SET a 4; EXEC; 2> GET a",
            "SET a 1; WATCH a; 2> FLUSHDB; MULTI; SET a 3; EXEC; WATCH a; 2> SET a 4; MULTI; SET a 5; EXEC; WATCH a; 2> EXPIRE a 100; MULTI; EXEC",
            "SET a 1; WATCH a; 2> PEXPIREAT a 1; MULTI; SET a 3; EXEC; WATCH a; 2> DEL a; MULTI; SET a 4; EXEC; WATCH a; 2> SET a 4; MULTI; GET a; EXEC",
            "WATCH k; SET k 1; DEL k; MULTI; PING; EXEC; WATCH k; 2> SET k 1; 2> DEL k; MULTI; SET a 1; EXEC; WATCH k; 2> SET j 1; 2> DEL j; MULTI; SET a 1; EXEC",
            "WATCH due; 2> ZADD due 1 job; ZRANGE due 0 0; 2> ZREM due job; MULTI; ZREM due job; RPUSH queue job; EXEC; LLEN queue",
            "WATCH k; SWAPDB 0 1; FLUSHALL; MULTI; SET k 1; EXEC; WATCH k; SWAPDB 0 1; SWAPDB 0 1; MULTI; SET k 2; EXEC",
            "MULTI; SETBIT s 7 1; BITCOUNT s; LCS s s; GETRANGE s 0 -1; BITOP NOT t s; GET t; EXEC; MULTI; LCS s t LEN; MGET s t x; EXEC",
        ],
        [
            "MULTI", "MULTI", "EXEC", "EXEC", "DISCARD", "WATCH {key} {key}", "UNWATCH", "SET {key} {int}", "INCR {key}", "GET {key}", "DEL {key}",
            "HSET {key} {field} {int}", "HGET {key} {field}", "MGET {key} {key}", "PING", "ECHO {text}", "SELECT {database}", "APPEND {key} {text}",
        ]);
}
