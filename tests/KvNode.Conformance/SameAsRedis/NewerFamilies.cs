using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Commands and options that came with Redis 8 or Valkey 9.</summary>
internal static class NewerFamilies
{
    private const string Hello = "9555e8555c62dcfd";
    private const string Places = "GEOADD g 1.1 1.2 a 2.3 2.1 b 5 5 c 0.5 3 d";

    public static Family MultiSet { get; } = new(
        "msetex",
        [
            "MSETEX 2 a 1 b 2 EX 100; TTL b; MSETEX 2 a 3 c 4 KEEPTTL; TTL a; TTL c; MSETEX 2 a 5 d 6 NX; MSETEX 2 a 5 d 6 XX; MGET a b c d; MSETEX 1 a 7; TTL a",
            "MSETEX 2 a 1 a 2 NX NX; GET a; MSETEX 2 NX XX EX 1 PX 100000; MGET NX EX; HSET h f v; MSETEX 1 h 1 XX; GET h; MSETEX 2 a 1 q 2 PXAT 1; EXISTS a q",
            "MSETEX; MSETEX 1 a; MSETEX 0 a b; MSETEX x a b; MSETEX -1 a b; MSETEX 2 a b; MSETEX 2 a b c; MSETEX 3000000000 a b; MSETEX 9223372036854775807 a b; DBSIZE",
            "MSETEX 1 a b NX XX; MSETEX 1 a b GET; MSETEX 1 a b EX 0; MSETEX 1 a b EX x; MSETEX 1 a b EX; MSETEX 1 a b EX 9 KEEPTTL; MSETEX 1 a b PERSIST; MSETEX 1 a b XX EX 0",
            "COMMAND GETKEYS MSETEX 2 a 1 b 2 EX 5; MULTI; MSETEX 1 a 1; MSETEX 1 a 2 NX; EXEC; EVAL return(redis.call('MSETEX',2,'a',3,'b',4,'EX',100)) 0; MGET a b",
            "ACL SETUSER m on nopass +@all ~k*; ACL DRYRUN m MSETEX 2 k1 a k2 b NX; ACL DELUSER m",
        ],
        [
            "MSETEX 2 {key} {text} {key} {text}", "MSETEX 3 {key} 1 {key} 2 {key} 3 XX KEEPTTL", "MSETEX 2 {key} {text} {key} {text} NX EX 5000",
            "MSETEX 1 {key} {text} EXAT 33177117420", "PERSIST {key}", "GET {key}", "DEL {key} {key}", "SADD {key} a",
        ])
    { Oracles = [Oracle.Redis8, Oracle.Valkey9] };

    public static Family Counters { get; } = new(
        "increx",
        [
            "INCREX i; INCREX i BYINT 5 EX 100; INCREX i; TTL i; INCREX i EX 5000 ENX; TTL i; INCREX i PERSIST; TTL i; INCREX i ENX EX 100; TTL i; INCREX i PXAT 1 ENX",
            "SET i 10; INCREX i UBOUND 3 EX 100; TTL i; INCREX i UBOUND 3 SATURATE EX 100; INCREX i UBOUND 3 PERSIST; TTL i; INCREX i LBOUND 10; INCREX i LBOUND 10 SATURATE",
            "INCREX i UBOUND 0; EXISTS i; INCREX i UBOUND 0 SATURATE; GET i; INCREX i PXAT 1 UBOUND 0; EXISTS i; INCREX i PXAT 1; EXISTS i; INCREX i EXAT 1; EXISTS i",
            "INCREX; INCREX i ENX; INCREX i PERSIST ENX; INCREX i ENX PERSIST; INCREX i LBOUND 5 UBOUND 4; INCREX i BYINT 1 BYFLOAT 2; INCREX i SATURATE SATURATE",
            "INCREX i EX 1 EX 9; INCREX i BYINT x y; INCREX i BYFLOAT x; INCREX i LBOUND x EX 0; INCREX i UBOUND 1.5; INCREX i BYFLOAT 1 LBOUND x; INCREX i BYFLOAT 1 UBOUND x",
            "INCREX i EX 0; INCREX i EX x; INCREX i EX 0 y; INCREX i KEEPTTL; INCREX i BYINT; INCREX i LBOUND 1 LBOUND 1; INCREX i EX 9223372036854775807; EXISTS i",
            "RPUSH l a; INCREX l; INCREX l EX 0; INCREX l BYFLOAT 1; INCREX l BYFLOAT inf; SET i x; INCREX i; INCREX i BYFLOAT 1; SET i inf; INCREX i BYFLOAT 1",
            "SET i 9223372036854775806; INCREX i BYINT 5; INCREX i BYINT 5 SATURATE; INCREX i SATURATE UBOUND -9223372036854775807; SET i -9223372036854775807; INCREX i BYINT -5 SATURATE",
            "INCREX f BYFLOAT 0.1; INCREX f BYFLOAT 0.2; INCREX f BYFLOAT 5 UBOUND 1; INCREX f BYFLOAT 5 UBOUND 1 SATURATE; INCREX f BYFLOAT 1 UBOUND inf LBOUND -inf; INCREX f BYFLOAT 1 LBOUND inf",
            "SET f 1.50; INCREX f BYFLOAT 1 UBOUND 0; GET f; INCREX f BYFLOAT -1e-30; INCREX f BYFLOAT 1e30; INCREX f BYFLOAT 1.5; INCREX f BYFLOAT 1 LBOUND 3 UBOUND 2",
            "COMMAND INFO increx digest msetex; MULTI; INCREX i UBOUND 1; INCREX i UBOUND 1; INCREX i BYINT x; EXEC; EVAL return{redis.call('INCREX','i'),redis.call('INCREX','i','BYFLOAT','0.5')} 0",
        ],
        [
            "INCREX {key}", "INCREX {key} BYINT {int} LBOUND {int} UBOUND {count}", "INCREX {key} BYINT {long} SATURATE", "INCREX {key} BYINT {long} UBOUND {long} SATURATE",
            "INCREX {key} BYINT {int} SATURATE LBOUND {int} EX 5000 ENX", "INCREX {key} UBOUND {int} EXAT {moment}", "INCREX {key} PERSIST", "INCREX {key} BYFLOAT {float}",
            "INCREX {key} BYFLOAT {float} LBOUND {float} UBOUND {float} SATURATE", "INCREX {key} BYFLOAT {score} UBOUND {float} EX 5000", "GET {key}", "DEL {key} {key}",
        ])
    { Oracles = [Oracle.Redis8] };

    public static Family Digests { get; } = new(
        "digests",
        [
            $"SET a hello; DIGEST a; DIGEST x; DIGEST; SET a x IFDNE {Hello}; SET a 12 IFDEQ 9555E8555C62DCFD GET; DIGEST a; SET a x IFDEQ {Hello}; SET a '' IFDNE zzzzzzzzzzzzzzzz; DIGEST a",
            $"SET a x IFDEQ 1; SET a hello IFDNE 1; SET a x IFDEQ 1; SET a x IFDNE {Hello}0; SET a x IFDEQ; SET a x NX IFDEQ {Hello}; SET a x IFDEQ {Hello} EX 100; TTL a",
            $"SET a hello; DELEX a IFDEQ 1; DELEX a IFDNE {Hello}; DELEX a IFDEQ; DELEX a FOO 1; DELEX a IFDEQ 1 2; DELEX a IFDEQ {Hello}; DELEX a IFDEQ 1; DELEX a IFDNE {Hello}",
            $"RPUSH l a; DIGEST l; SET l x IFDEQ {Hello}; DELEX l IFDNE {Hello}; DELEX l IFEQ a; DELEX l; SETRANGE k 10485760 x; DIGEST k; SETBIT k 99999999 0; DIGEST k",
            "SET a 1; MULTI; DIGEST a; EXEC; EVAL return(redis.call('SET','a',2,'IFDEQ',redis.call('DIGEST','a'))) 0; EVAL_RO return(redis.call('DIGEST','a')) 0",
        ],
        [
            "SET {key} hello", "SET {key} {long text}", "SETRANGE {key} {far offset} {text}", "DIGEST {key}", "DIGEST {key}", $"SET {{key}} {{text}} IFDEQ {Hello}",
            $"SET {{key}} hello IFDNE {Hello} GET", $"DELEX {{key}} IFDEQ {Hello}", $"DELEX {{key}} IFDNE {Hello}",
        ])
    { Oracles = [Oracle.Redis8] };

    public static Family Algebra { get; } = new(
        "algebra",
        [
            "MSET a abcdefghij b 0123 c xyzxyzxyzxyz; BITOP DIFF d a b c; GET d; BITOP DIFF1 d b a c; GET d; BITOP ANDOR d b a; GET d; BITOP ONE d a b c a; GET d; BITOP ONE d a; GET d",
            "SET a abc; BITOP DIFF d a; BITOP diff1 d a; BITOP ANDOR d a; BITOP DIFF d x a; GET d; BITOP DIFF1 d x a; GET d; BITOP ANDOR d x y; EXISTS d; HSET h f v; BITOP ONE d a h",
            "SETRANGE a 3000000 x; SETRANGE b 1048575 yz; BITOP NOT n b; BITOP DIFF d n a b; DIGEST d; BITOP DIFF1 d b a n; DIGEST d; BITOP ANDOR d a n; DIGEST d; BITOP ONE a a b n n; DIGEST a",
            "ZADD z 5 a 0 b; ZADD y inf b 7 c; SADD s a c; ZUNION 3 z y s AGGREGATE COUNT WITHSCORES; ZINTER 2 z y WEIGHTS 2 3 AGGREGATE count WITHSCORES; ZDIFF 2 z y AGGREGATE COUNT",
            "ZADD z 5 a 0 b; ZINTER 2 z z WEIGHTS inf -inf AGGREGATE COUNT WITHSCORES; ZUNION 2 z z AGGREGATE COUNT AGGREGATE MAX WITHSCORES; ZUNIONSTORE z 2 z z AGGREGATE COUNT; ZSCORE z a",
            "MSET a 1 b 2; ZADD z 5 a; EVAL return{redis.call('BITOP','ONE','d','a','b'),redis.call('ZUNION',1,'z','AGGREGATE','COUNT','WITHSCORES')} 0; MULTI; BITOP DIFF d a b; EXEC",
        ],
        [
            "SET {key} {text}", "SETRANGE {key} {far offset} {text}", "SET {key} {long text}", "BITOP DIFF {key} {key} {key} {key}", "BITOP DIFF1 {key} {key} {key} {key}",
            "BITOP ANDOR {key} {key} {key} {key}", "BITOP ONE {key} {key} {key} {key} {key}", "BITOP NOT {key} {key}", "DIGEST {key}", "DIGEST {key}", "DEL {key}",
            "ZADD z{count} {score} {member} {score} {member}", "ZUNION 3 z{count} z{count} z{count} AGGREGATE COUNT WITHSCORES",
            "ZINTERSTORE z{count} 2 z{count} z{count} WEIGHTS {score} {score} AGGREGATE COUNT",
        ])
    { Oracles = [Oracle.Redis8] };

    public static Family OfValkey { get; } = new(
        "valkey",
        [
            "COMMAND INFO delifeq client|capa script|show commandlog|get commandlog|len commandlog|reset",
            "SET a 1; DELIFEQ a 2; DELIFEQ a 1; DELIFEQ a 1; DELIFEQ a; RPUSH l a; DELIFEQ l a; SET a ''; EVAL return(redis.call('DELIFEQ','a','')) 0; MULTI; DELIFEQ a 1; EXEC",
            @"SCRIPT LOAD return\x201; SCRIPT SHOW E0E1F9FABFC9D4800C877A703B823AC0578FF8DB; SCRIPT SHOW x; SCRIPT SHOW; SCRIPT FLUSH; SCRIPT SHOW e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
            Places + "; GEOSEARCH g BYPOLYGON 3 0 0 4 0 4 4.5 WITHDIST WITHHASH; GEOSEARCH g BYPOLYGON 4 0 0 4 0 4 4 0 4 DESC COUNT 2; GEOSEARCH g BYPOLYGON 3 1 1 1 1 1 1; GEOSEARCH x BYPOLYGON 3 0 0 4 0 4 4",
            Places + "; GEOSEARCH g BYPOLYGON 2 0 0 4 0 ASC; GEOSEARCH g BYPOLYGON x 0 0 4 0; GEOSEARCH g BYPOLYGON 4 0 0 4 0 4 4; GEOSEARCH g BYPOLYGON 3 0 0 4 0 4 x; GEOSEARCH g BYPOLYGON 3 0 0 4 0 4 99",
            Places + "; GEOSEARCH g FROMMEMBER a BYPOLYGON 3 0 0 4 0 4 4; GEOSEARCH g BYPOLYGON 3 0 0 4 0 4 4 FROMLONLAT 1 1; GEOSEARCH g BYPOLYGON 3 0 0 4 0 4 4 BYBOX 1 1 km; GEORADIUS g 1 1 1 km BYPOLYGON 3 0 0 4 0 4 4",
            Places + "; GEOSEARCHSTORE d g BYPOLYGON 3 0 0 4 0 4 4.5; ZRANGE d 0 -1; GEOSEARCHSTORE d g BYPOLYGON 4 0 0 9 0 9 9 0 9 STOREDIST; ZRANGE d 0 -1; EVAL return(redis.call('GEOSEARCH','g','BYPOLYGON',3,0,0,4,0,4,5)) 0",
            "CLIENT CAPA; CLIENT CAPA x; CLIENT CAPA redirect x; CLIENT KILL CAPA x; CLIENT KILL FLAGS Q; CLIENT KILL IDLE 0; CLIENT KILL MAXAGE x; CLIENT KILL DB 16; CLIENT KILL NOT-IDLE 1; CLIENT LIST NAME x",
            "2> CLIENT SETNAME b; 3> SELECT 3; 4> CLIENT SETINFO LIB-NAME x; 5> CLIENT CAPA redirect; CLIENT KILL NAME b NOT-DB 0; CLIENT KILL NAME b; CLIENT KILL DB 3; CLIENT KILL LIB-NAME x IP 127.0.0.1; CLIENT KILL CAPA r FLAGS N",
            "COMMANDLOG; COMMANDLOG RESET slow; COMMANDLOG LEN SLOW; COMMANDLOG RESET large-reply; COMMANDLOG GET -1 large-reply; COMMANDLOG GET -2 slow; COMMANDLOG GET 1 x; COMMANDLOG LEN x; COMMANDLOG GET 1",
            "COMMANDLOG RESET large-request; COMMANDLOG RESET large-reply; CONFIG SET commandlog-request-larger-than 90 commandlog-reply-larger-than 100; SETRANGE a 92 x; GET a; STRLEN a; MGET a a a a a a a a a a a a; "
                + "COMMANDLOG LEN large-reply; CONFIG SET commandlog-request-larger-than 1048576 commandlog-reply-larger-than 1048576; CONFIG GET commandlog-large-reply-max-len",
            "CONFIG SET commandlog-slow-execution-max-len 7; CONFIG GET slowlog-max-len; CONFIG SET slowlog-max-len 128; CONFIG GET commandlog-slow-execution-max-len; CONFIG GET commandlog-execution-slower-than",
        ],
        [
            "SET {key} {count}", "DELIFEQ {key} {count}", "GEOADD g{database} {place near} {member}{count} {place near} {member}{count} {place near} {field}",
            "GEOSEARCH g{database} BYPOLYGON 3 {place near} {place near} {place near} WITHDIST ASC",
            "GEOSEARCH g{database} BYPOLYGON 5 {place near} {place near} {place near} {place near} {place near}",
            "GEOSEARCHSTORE {key} g{database} BYPOLYGON 4 {place near} {place near} {place near} {place near} COUNT 3",
        ])
    { Oracles = [Oracle.Valkey9] };
}
