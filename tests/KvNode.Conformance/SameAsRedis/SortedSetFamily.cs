using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Sorted sets. Random commands by name have keys of their own: Redis's answers are defined only where all scores are equal.</summary>
internal static class SortedSetFamily
{
    public static Family Family { get; } = new(
        "sorted sets",
        [
            "ZADD z 1 a 2 b; ZADD z 3 a 2 b 1 c; ZADD z CH 4 a 2 b 5 d; ZSCORE z a; ZSCORE z x; ZSCORE x a; ZCARD z; ZCARD x; ZMSCORE z a x b; ZMSCORE x a b; TYPE z; OBJECT ENCODING z",
            "ZADD z; ZADD z 1; ZADD z 1 a 2; ZADD z x a; ZADD z nan a; ZADD z '' a; ZADD z 1e400 a; ZADD z 1e-400 a; ZADD z NX; ZADD z NX XX 1 a; ZADD z NX GT 1 a; ZADD z GT LT 1 a; ZADD z INCR 1 a 2 b; ZADD z 1 a FOO; EXISTS z",
            "ZADD z NX 1 a; ZADD z NX 2 a 2 b; ZADD z XX 3 a 3 c; ZADD z XX CH 4 a 4 c; ZADD y XX 1 a; EXISTS y; ZADD y XX INCR 1 a; ZADD z GT 1 a 9 b 1 n; ZADD z LT CH 1 a 10 b; ZRANGE z 0 -1 WITHSCORES; ZADD z nx ch 1 a 1 q",
            "ZADD z INCR 1.5 a; ZADD z INCR 1.5 a; ZADD z NX INCR 1 a; ZADD z XX INCR 1 b; ZADD z GT INCR -1 a; ZADD z GT INCR 1 a; ZADD z LT INCR 1 a; ZINCRBY z 0.1 a; ZINCRBY z x a; ZINCRBY z 1; ZINCRBY z -inf b; ZINCRBY z inf b; ZINCRBY z +inf c; ZRANGE z 0 -1 WITHSCORES",
            "ZADD z 0.1 a 1e17 b 1e16 c 123456789012345678 d 1e-5 e 0.0001 f 3.14159265358979 g -2.5 h 1e300 i 1.7976931348623157e308 j 4.9e-324 k 1125899906842624.25 l 1e21 m .5 n 5. o +7 p; ZRANGE z 0 -1 WITHSCORES; ZINCRBY z 0.2 a",
            "ZADD z inf a -inf b Infinity c -INF d 0 e; ZRANGE z 0 -1 WITHSCORES; ZRANGEBYSCORE z -inf +inf; ZRANGEBYSCORE z (-inf (+inf; ZCOUNT z inf inf; ZCOUNT z (inf inf; ZSCORE z a; ZSCORE z b; ZPOPMAX z; ZPOPMIN z",
            "ZADD z 1 a 2 b 3 c; ZREM z a x a; ZREM z b c; EXISTS z; ZREM z a; ZREM z; SET s 1; ZADD s 1 a; ZREM s a; ZSCORE s a; ZCARD s; ZRANK s a; ZRANGE s 0 -1; ZINCRBY s 1 a; ZMSCORE s a; ZPOPMIN s; ZCOUNT s 0 1; ZADD s x a",
            "ZADD z 1 a 1 b 1 c 2 aa 0 x; ZRANK z a; ZRANK z x; ZREVRANK z x; ZREVRANK z aa; ZRANK z nothing; ZRANK nothing a; ZREVRANK nothing a; ZRANGE z 0 -1; ZREVRANGE z 0 -1; ZRANK z; ZRANK z a WITHSCORE; ZREVRANGE z 1 2 WITHSCORES; ZREVRANGE z 1 2 REV",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZRANGE z 1 3; ZRANGE z -2 -1; ZRANGE z 3 1; ZRANGE z -100 1; ZRANGE z 2 100; ZRANGE z 5 9; ZRANGE z 0 -1 REV; ZRANGE z 1 2 REV WITHSCORES; ZRANGE z 0 1 withscores; ZRANGE x 0 -1; ZRANGE z a 1; ZRANGE z 0 1.5; ZRANGE z 0",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZRANGE z 2 4 BYSCORE; ZRANGE z (2 (4 BYSCORE; ZRANGE z 4 2 BYSCORE REV; ZRANGE z +inf -inf BYSCORE REV LIMIT 1 2 WITHSCORES; ZRANGE z -inf +inf BYSCORE LIMIT 1 -1; ZRANGE z 0 9 BYSCORE LIMIT -1 2; ZRANGE z 0 9 BYSCORE LIMIT 0 0; ZRANGE z 0 9 BYSCORE LIMIT 9 9",
            "ZADD z 1 a; ZRANGE z 0 -1 LIMIT 0 1; ZRANGE z 0 -1 LIMIT 0 -1; ZRANGE z 0 -1 LIMIT 0; ZRANGE z 0 -1 LIMIT x 1; ZRANGE z 0 -1 BYLEX WITHSCORES; ZRANGE z 0 -1 BYLEX BYSCORE; ZRANGE z 0 -1 REV REV; ZRANGE z 0 -1 FOO; ZRANGE z x 1 BYSCORE; ZRANGE z a b BYLEX; ZRANGE z x 1 FOO",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZRANGEBYSCORE z 2 4; ZRANGEBYSCORE z (2 4 WITHSCORES LIMIT 1 1; ZREVRANGEBYSCORE z 4 2; ZREVRANGEBYSCORE z (4 2 LIMIT 0 1 WITHSCORES; ZRANGEBYSCORE z 4 2; ZRANGEBYSCORE z x 2; ZRANGEBYSCORE z '' 2; ZRANGEBYSCORE z ( 2; ZRANGEBYSCORE z 1 2 REV; ZRANGEBYSCORE x 1 y; ZRANGEBYSCORE z 1",
            "Redis8: ZADD z 1 a 2 b 3 c 4 d 5 e; ZCOUNT z 2 4; ZCOUNT z (2 (4; ZCOUNT z 4 2; ZCOUNT x 1 2; ZCOUNT x a 2; ZCOUNT z nan 2; ZCOUNT z \\x201 2; ZCOUNT z 2\\x20 3; ZCOUNT z (3 (3; ZCOUNT z 3 3; ZCOUNT z; ZCOUNT z 1 2 3; ZCOUNT z 1e400 5; ZCOUNT z -1e400 1e400",
            "ZADD z 0 a 0 aa 0 b 0 c 0 d 0 ''; ZRANGEBYLEX z - +; ZRANGEBYLEX z [a [c; ZRANGEBYLEX z (a (c; ZRANGEBYLEX z [aa +; ZRANGEBYLEX z - (b; ZRANGEBYLEX z + -; ZRANGEBYLEX z [c [a; ZRANGEBYLEX z - + LIMIT 1 2; ZRANGEBYLEX z - + LIMIT 4 -1; ZRANGEBYLEX z [ [; ZRANGEBYLEX z - -; ZRANGEBYLEX z + +",
            "ZADD z 0 a 0 aa 0 b 0 c 0 d; ZREVRANGEBYLEX z + -; ZREVRANGEBYLEX z [c [a; ZREVRANGEBYLEX z (c (a; ZREVRANGEBYLEX z [bb - LIMIT 1 1; ZREVRANGEBYLEX z [a [c; ZRANGE z [c (a BYLEX REV; ZRANGE z [a [c BYLEX LIMIT 1 9; ZLEXCOUNT z - +; ZLEXCOUNT z (a [c; ZLEXCOUNT z [x +; ZLEXCOUNT z a b; ZLEXCOUNT z -x +; ZLEXCOUNT x - +; ZLEXCOUNT x - b; ZRANGEBYLEX z - + WITHSCORES",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZREMRANGEBYRANK z 1 2; ZRANGE z 0 -1; ZREMRANGEBYRANK z -1 -1; ZREMRANGEBYRANK z 5 9; ZREMRANGEBYRANK z x 1; ZREMRANGEBYRANK x 0 1; ZREMRANGEBYRANK z 0 -1; EXISTS z; ZREMRANGEBYRANK z 0",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZREMRANGEBYSCORE z (1 2; ZREMRANGEBYSCORE z 9 10; ZREMRANGEBYSCORE z a 1; ZREMRANGEBYSCORE x a 1; ZRANGE z 0 -1; ZREMRANGEBYSCORE z -inf +inf; EXISTS z; ZADD l 0 a 0 b 0 c; ZREMRANGEBYLEX l [a (c; ZRANGE l 0 -1; ZREMRANGEBYLEX l x y; ZREMRANGEBYLEX l - +; EXISTS l; SET s 1; ZREMRANGEBYLEX s - +; ZREMRANGEBYRANK s 0 1",
            "ZADD z 1 a 2 b 3 c 4 d; ZRANGESTORE t z 1 2; ZRANGE t 0 -1 WITHSCORES; ZRANGESTORE z z 2 3 BYSCORE; ZRANGE z 0 -1 WITHSCORES; ZRANGESTORE t x 0 -1; EXISTS t; ZRANGESTORE t z 0 -1 WITHSCORES; ZRANGESTORE t z 0 -1 REV; SET s 1; ZRANGESTORE s z 0 0; TYPE s; SET s 1; ZRANGESTORE t s 0 -1; ZRANGE t 0 -1; ZRANGESTORE t z - + BYLEX LIMIT 0 1; ZRANGESTORE t z 0; ZRANGESTORE t z 9 9; EXISTS t",
            "ZADD z 1 a 2 b 3 c 4 d 5 e; ZPOPMIN z; ZPOPMAX z; ZPOPMIN z 2; ZPOPMIN z 0; ZPOPMIN z -1; ZPOPMIN z x; ZPOPMIN z 1 2; ZPOPMAX z 9; EXISTS z; ZPOPMIN z; ZPOPMAX z 2; ZPOPMIN z -1; ZPOPMIN; SET s 1; ZPOPMIN s; ZPOPMIN s 0",
            "ZADD z 1 a 2 b 3 c; ZMPOP 1 z MIN; ZMPOP 2 x z MAX COUNT 5; EXISTS z; ZMPOP 1 z MIN; ZMPOP 0 z MIN; ZMPOP x z MIN; ZMPOP 1 z; ZMPOP 1 z FOO; ZMPOP 2 z MIN; ZMPOP 1 z MIN COUNT; ZMPOP 1 z MIN COUNT 0; ZMPOP 1 z MIN COUNT x; ZMPOP 1 z MIN FOO 1; ZMPOP 1 z MIN COUNT 1 COUNT 2; SET s 1; ZMPOP 2 s z MIN; ZMPOP 1 z min count 1",
            "ZRANDMEMBER x; ZRANDMEMBER x 1; ZADD z 1 a; ZRANDMEMBER z; ZRANDMEMBER z 5; ZRANDMEMBER z -3; ZRANDMEMBER z 1 WITHSCORES; ZRANDMEMBER z -2 WITHSCORES; ZRANDMEMBER z 0; ZRANDMEMBER z x; ZRANDMEMBER z 1 FOO; ZRANDMEMBER z 1 WITHSCORES x; ZRANDMEMBER z -9223372036854775807 WITHSCORES; SET s 1; ZRANDMEMBER s",
            "ZADD a 1 x 2 y 3 z; ZADD b 10 y 20 z 30 w; ZUNION 2 a b; ZUNION 2 a b WITHSCORES; ZINTER 2 a b WITHSCORES; ZDIFF 2 a b WITHSCORES; ZDIFF 2 b a; ZUNION 2 a b WEIGHTS 2 0.5 WITHSCORES; ZUNION 2 a b AGGREGATE MIN WITHSCORES; ZINTER 2 a b WEIGHTS 1 -1 AGGREGATE MAX WITHSCORES; ZUNION 1 nothing; ZINTER 2 a nothing; ZDIFF 2 a nothing; ZUNION 2 a a WITHSCORES; ZDIFF 2 a a; ZINTER 2 a a WITHSCORES",
            "ZADD a 1 x 2 y 3 z; ZADD b 10 y 20 z 30 w; ZUNIONSTORE t 2 a b; ZRANGE t 0 -1 WITHSCORES; ZINTERSTORE t 2 a b AGGREGATE MAX; ZRANGE t 0 -1 WITHSCORES; ZDIFFSTORE t 2 a b; ZRANGE t 0 -1 WITHSCORES; ZDIFFSTORE t 2 a a; EXISTS t; ZUNIONSTORE a 2 a b WEIGHTS 1 2; ZRANGE a 0 -1 WITHSCORES; SET s 1; ZUNIONSTORE s 1 a; TYPE s; ZUNIONSTORE t 1 nothing",
            "ZADD a 1 x; ZUNION 0 a; ZUNION x a; ZUNION 2 a; ZUNION 1 a WEIGHTS; ZUNION 1 a WEIGHTS x; ZUNION 1 a WEIGHTS 1 2; ZUNION 1 a AGGREGATE; ZUNION 1 a AGGREGATE FOO; ZUNION 1 a FOO; ZDIFF 1 a WEIGHTS 1; ZDIFF 0 a; ZUNIONSTORE t 0 a; ZUNIONSTORE t 1 a WITHSCORES; ZINTERSTORE t -1 a; ZDIFFSTORE t 1 a AGGREGATE SUM; ZINTER 1; ZUNIONSTORE t 1; zinter 0 a",
            "ZADD a 1 x 2 y 3 z; ZADD b 10 y 20 z; ZINTERCARD 2 a b; ZINTERCARD 2 a b LIMIT 1; ZINTERCARD 2 a b LIMIT 0; ZINTERCARD 2 a b LIMIT -1; ZINTERCARD 2 a b LIMIT x; ZINTERCARD 2 a b LIMIT; ZINTERCARD 0 a; ZINTERCARD 1 a b; ZINTERCARD 2 a nothing; ZADD i inf x; ZADD j -inf x; ZUNION 2 i j WITHSCORES; ZUNION 1 i WEIGHTS 0 WITHSCORES",
            "ZSCAN x 0; ZADD z 1.5 a; ZSCAN z 0; ZSCAN z 0 MATCH b*; ZSCAN z 0 COUNT 0; ZSCAN z x; ZSCAN z 0 FOO 1; SET s 1; ZSCAN s 0; EXPIRE z 100; ZADD z 2 b; TTL z; ZUNIONSTORE z 1 z; TTL z; RENAME z y; ZCARD y; COPY y w; ZREM w a b; ZCARD y; SCAN 0 TYPE zset; DUMP w; ZADD z 1 \\x00\\xff; ZRANGE z 0 -1",
        ],
        [
            "ZADD {key} {float} {field} {float} {field}", "ZADD {key} {score} {field} {score} {field} {score} {field}", "ZADD {key} CH {condition} {score} {field}",
            "ZADD {key} GT {score} {field}", "ZADD {key} LT CH {score} {field} {score} {field}", "ZADD {key} INCR {score} {field}", "ZINCRBY {key} {float} {field}",
            "ZREM {key} {field} {field}", "ZSCORE {key} {field}", "ZMSCORE {key} {field} {field}", "ZCARD {key}", "ZRANK {key} {field}", "ZREVRANK {key} {field}",
            "ZRANGE {key} {int} {int} WITHSCORES", "ZRANGE {key} 0 -1 WITHSCORES", "ZRANGE {key} {int} {int} REV", "ZREVRANGE {key} {int} {int}",
            "ZRANGEBYSCORE {key} {score} {score} WITHSCORES", "ZRANGEBYSCORE {key} ({score} +inf LIMIT {int} {int}", "ZREVRANGEBYSCORE {key} +inf ({score}",
            "ZCOUNT {key} ({score} {score}", "ZREMRANGEBYRANK {key} {int} {int}", "ZREMRANGEBYSCORE {key} {score} ({score}", "ZRANGESTORE {key} {key} {int} {int}",
            "ZRANGESTORE {key} {key} -inf {score} BYSCORE LIMIT 1 2", "ZPOPMIN {key}", "ZPOPMAX {key} 2", "ZMPOP 2 {key} {key} MIN COUNT 2",
            "ZUNIONSTORE {key} 3 {key} {key} {key}", "ZUNIONSTORE {key} 2 {key} {key} WEIGHTS 2 3.5 AGGREGATE MAX", "ZINTERSTORE {key} 2 {key} {key}", "ZDIFFSTORE {key} 2 {key} {key}",
            "ZUNION 3 {key} {key} {key} WITHSCORES", "ZINTER 2 {key} {key} WITHSCORES", "ZDIFF 2 {key} {key} WITHSCORES", "ZINTERCARD 2 {key} {key}",
            "ZADD lex 0 {field} 0 {text} 0 {text}", "ZRANGEBYLEX lex [{text} +", "ZREVRANGEBYLEX lex ({text} - LIMIT 1 3", "ZLEXCOUNT lex - ({text}", "ZREMRANGEBYLEX lex [{text} ({text}",
            "DEL {key}", "SET {key} {text}", "TYPE {key}", "OBJECT ENCODING {key}", "RENAME {key} {key}", "COPY {key} {key}",
        ])
    { Oracles = [Oracle.Redis8, Oracle.Valkey9] };
}
