using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

internal static class HashFamily
{
    public static Family Family { get; } = new(
        "hashes",
        [
            "HSET h a 1; HSET h a 2 b 3; HGET h a; HGET h x; HGET x a; HGETALL h; HDEL h a x a; HGETALL h; HDEL h b; EXISTS h; HGETALL h; TYPE h",
            "HSET h f v; TYPE h; GET h; STRLEN h; INCR h; APPEND h x; MGET h; SET s 1; HSET s a 1; HGET s a; HGETALL s; HDEL s a; SET h x GET; SET h x; TYPE h",
            "HSET h; HSET h a; HSET h a 1 b; HGET h; HGET h a b; HGETALL; HDEL h; HSET h '' ''; HGET h ''; HGETALL h; EXPIRE h 100; HSET h z 1; TTL h",
            "HMSET h a 1 b 2; HMGET h a x b; HMGET x a b; HEXISTS h a; HEXISTS h x; HEXISTS x a; HSTRLEN h a; HSTRLEN h x; HSTRLEN x a; HKEYS h; HVALS h; HKEYS x; HVALS x; HSETNX h a 9; HSETNX h c 3; HGETALL h",
            "HINCRBY h a 5; HINCRBY h a -7; HINCRBY h a x; HSET h t text; HINCRBY h t 1; HSET h m 9223372036854775807; HINCRBY h m 1; HINCRBY h m -1; HINCRBY h '' 1; HINCRBY h a; HINCRBY h a 1.5",
            "HINCRBYFLOAT h a 1.5; HINCRBYFLOAT h a 1e2; HINCRBYFLOAT h a x; HSET h t text; HINCRBYFLOAT h t 1; HINCRBYFLOAT h a inf; HINCRBYFLOAT h a nan; HINCRBYFLOAT h z -0.1; HINCRBYFLOAT h a; HGET h a",
            "HSET h f v; HRANDFIELD h; HRANDFIELD x; HRANDFIELD h 2; HRANDFIELD h -2; HRANDFIELD h 0; HRANDFIELD x 2; HRANDFIELD h 1 WITHVALUES; HRANDFIELD h -2 WITHVALUES; HRANDFIELD h 1 FOO; HRANDFIELD h x; HRANDFIELD h 1 WITHVALUES 2; HRANDFIELD h 9223372036854775807",
            "SET t 1; HMSET t a 1; HMGET t a; HEXISTS t a; HSTRLEN t a; HKEYS t; HVALS t; HSETNX t a 1; HINCRBY t a 1; HINCRBYFLOAT t a 1; HRANDFIELD t; HRANDFIELD t 1; HSCAN t 0",
            "HMSET h; HMSET h a; HMSET h a 1 b; HMGET h; HEXISTS h; HSTRLEN h; HKEYS; HVALS; HSETNX h a; HINCRBYFLOAT h",
        ],
        [
            "HSET {key} {field} {text} {field} {text}", "HSET {key} {field} {int}", "HGET {key} {field}", "HGETALL {key}",
            "HMGET {key} {field} {field}", "HSETNX {key} {field} {int}", "HINCRBY {key} {field} {long}", "HINCRBYFLOAT {key} {field} {float}",
            "HKEYS {key}", "HVALS {key}", "HLEN {key}", "HSTRLEN {key} {field}", "HEXISTS {key} {field}",
            "HDEL {key} {field} {field} {field}", "DEL {key}", "SET {key} {text}", "TYPE {key}",
        ])
    { Oracles = [Oracle.Redis7, Oracle.Redis8, Oracle.Valkey9] };
}
