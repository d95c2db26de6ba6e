using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

internal static class ListFamily
{
    public static Family Family { get; } = new(
        "lists",
        [
            "Redis8 Valkey9: LPUSH l a b c; RPUSH l d e; LRANGE l 0 -1; LLEN l; TYPE l; OBJECT ENCODING l; LPUSHX l x; RPUSHX l y; LPUSHX n x; RPUSHX n y; EXISTS n",
            "LPUSH l; LPUSH; LPUSHX l; LLEN; LLEN n; LRANGE l 0; LRANGE n 0 -1; LPOP n; RPOP n 3; LPOP n 0; LPOP n -1; LPOP n x; LPOP n 1 2; LINDEX n 0; LINDEX n x",
            "RPUSH l a b c d e; LPOP l; RPOP l; LPOP l 0; LPOP l 2; RPOP l 5; EXISTS l; RPUSH l a b c d e; RPOP l 3; LPOP l 9; EXISTS l",
            "RPUSH l a b c d e; LRANGE l 1 3; LRANGE l -2 -1; LRANGE l -100 1; LRANGE l 3 100; LRANGE l 5 9; LRANGE l 3 1; LRANGE l x 1; LRANGE l 1 x",
            "RPUSH l a b c; LINDEX l 0; LINDEX l -1; LINDEX l 3; LINDEX l -4; LINDEX l x; LSET l 0 z; LSET l -1 y; LSET l 3 x; LSET l x x; LSET n 0 a; LSET n x a; LRANGE l 0 -1",
            "RPUSH l a b c b a; LINSERT l BEFORE b 1; LINSERT l after b 2; LINSERT l AFTER a 3; LINSERT l BEFORE z 4; LINSERT l BESIDE a 5; LINSERT n BEFORE a 6; LRANGE l 0 -1; LLEN l; LINSERT l AFTER c 7; LRANGE l 0 -1",
            "RPUSH l a b a c a d a; LREM l 1 a; LRANGE l 0 -1; LREM l -1 a; LRANGE l 0 -1; LREM l 0 x; LREM l 0 a; LRANGE l 0 -1; LREM l x a; LREM n 0 a; LREM l 0 b; LREM l 0 c; LREM l 0 d; EXISTS l",
            "Redis7: RPUSH l a b a c a d a; LREM l -2 a; LRANGE l 0 -1; LREM l 2 a; LRANGE l 0 -1; LREM l -9223372036854775808 a; LREM l 9223372036854775807 b; LRANGE l 0 -1",
            "RPUSH l a b c d e f; LTRIM l 1 -2; LRANGE l 0 -1; LTRIM l 0 0; LRANGE l 0 -1; LTRIM l 5 9; EXISTS l; LTRIM l 0 1; LTRIM l x 1; LTRIM l 1 x; EXPIRE l 9",
            "RPUSH l a b c 1 2 3 c c; LPOS l c; LPOS l c RANK 2; LPOS l c RANK -1; LPOS l c COUNT 2; LPOS l c COUNT 0; LPOS l c COUNT 0 RANK -2; LPOS l c MAXLEN 2; LPOS l c MAXLEN 3; LPOS l c COUNT 0 MAXLEN 7 RANK -1",
            "Redis7: RPUSH l a b; LPOS l z; LPOS l z COUNT 1; LPOS n z; LPOS n z COUNT 1; LPOS l a RANK 0; LPOS l a RANK x; LPOS l a COUNT -1; LPOS l a COUNT x; LPOS l a MAXLEN -1; LPOS l a MAXLEN; LPOS l a NO 1; LPOS l a RANK -9223372036854775808; LPOS l",
            "RPUSH l a b c; LMOVE l m LEFT RIGHT; LMOVE l m right left; LRANGE l 0 -1; LRANGE m 0 -1; LMOVE l m LEFT RIGHT; EXISTS l; LMOVE l m LEFT RIGHT; LMOVE m m LEFT RIGHT; LRANGE m 0 -1; LMOVE m m UP RIGHT; LMOVE m m LEFT DOWN; LMOVE m m LEFT",
            "RPUSH l a b c; RPOPLPUSH l m; RPOPLPUSH l l; LRANGE l 0 -1; RPOPLPUSH n m; SET s 1; RPOPLPUSH l s; LRANGE l 0 -1; RPOPLPUSH s l; RPOPLPUSH n s; RPUSH one 1; RPOPLPUSH one one; LRANGE one 0 -1",
            "RPUSH l a b c d; LMPOP 2 n l LEFT; LMPOP 2 n l RIGHT COUNT 2; LMPOP 1 l LEFT COUNT 9; LMPOP 2 n l LEFT; LMPOP 0 l LEFT; LMPOP x l LEFT; LMPOP 1 l UP; LMPOP 1 l LEFT COUNT 0; LMPOP 1 l LEFT COUNT x; LMPOP 2 l LEFT; LMPOP 1 l LEFT 9 9; LMPOP 1 l LEFT COUNT; SET s 1; LMPOP 2 s l LEFT; LMPOP 2 n s LEFT COUNT 1",
            "SET s 1; LPUSH s a; LPUSHX s a; LPOP s; LPOP s 1; LLEN s; LRANGE s 0 1; LINDEX s 0; LSET s 0 a; LINSERT s BEFORE a b; LREM s 0 a; LTRIM s 0 1; LPOS s a; LMOVE s l LEFT LEFT; RPUSH l a; GET l; HGET l a; APPEND l a; SET l x; TYPE l",
            "RPUSH l a b c; EXPIRE l 100; RPUSH l d; TTL l; LTRIM l 0 0; TTL l; COPY l m; RENAME l o; LRANGE m 0 -1; LRANGE o 0 -1; MOVE o 3; SELECT 3; LRANGE o 0 -1; MULTI; RPUSH o x y; LPOP o; LRANGE o 0 -1; EXEC",
            "RPUSH l '' \\x00 \\x0d\\x0a; LRANGE l 0 -1; LPOS l ''; LREM l 1 ''; LINDEX l 0; MULTI; LPOP l x; LPOP l; EXEC; LLEN l",
        ],
        [
            "LPUSH {key} {int} {int} {text}", "RPUSH {key} {int} {int} {int} {int}", "RPUSH {key} {text}", "LPUSHX {key} {int}", "RPUSHX {key} {int} {int}",
            "LPOP {key}", "RPOP {key}", "LPOP {key} {count}", "RPOP {key} {count}", "LLEN {key}", "LRANGE {key} {int} {int}", "LRANGE {key} 0 -1",
            "LINDEX {key} {int}", "LSET {key} {int} {int}", "LINSERT {key} {place} {int} {int}", "LREM {key} {int} {int}", "LREM {key} 0 {int}",
            "LTRIM {key} {int} {int}", "LPOS {key} {int} RANK {int} COUNT {count}", "LPOS {key} {int}", "LPOS {key} {int} MAXLEN {count} RANK -1 COUNT 0",
            "LMOVE {key} {key} {side} {side}", "RPOPLPUSH {key} {key}", "LMPOP 3 {key} {key} {key} {side} COUNT {count}", "LMPOP 1 {key} {side}",
            "RENAME {key} {key}", "COPY {key} {key}", "DEL {key}", "SET {key} {text}", "TYPE {key}",
        ])
    { Oracles = [Oracle.Redis7, Oracle.Redis8, Oracle.Valkey9] };
}
