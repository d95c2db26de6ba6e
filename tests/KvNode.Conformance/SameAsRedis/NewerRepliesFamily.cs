using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Replies and options that old commands have since Redis 7.2 and 7.4.</summary>
internal static class NewerRepliesFamily
{
    private const string Call = "EVAL return(redis.pcall(unpack(ARGV))) 0";

    public static Family Family { get; } = new(
        "newer replies",
        [
            "ZADD z 0.1 a 1e-7 b 1e17 c 1e100 d -inf e; ZRANK z a WITHSCORE; ZREVRANK z b withscore; ZRANK z c WITHSCORE; ZRANK z e WITHSCORE; ZRANK z x WITHSCORE; ZRANK x a WITHSCORE",
            $"ZADD z 1 a; ZRANK z a FOO; ZRANK x a FOO; ZREVRANK z a WITHSCORE x; SET s 1; ZRANK s a WITHSCORE; ZRANK s a FOO; {Call} ZRANK z a WITHSCORE",
            @"EVAL local\x20r={}for\x20i,v\x20in\x20ipairs{0.1,1/3,1e17,2^62,2^62+1024,-2^63,1e19,1e-5,1.2345e-4,123456.1234567,1/0,-1/0,0*-1}do\x20r[i]=redis.call('echo',v)end\x20return(r) 0",
            @"EVAL local\x20z=0\x20return{{double=0.1},{double=0/0},{double=-z},{double=1e18},{double=1/0},{double=1e-7}} 0; EVAL redis.call('set','k',1.1) 0; GET k",
            $"{Call} BLPOP l 0; {Call} BRPOP l 0; {Call} BLMOVE l m LEFT LEFT 0; {Call} BRPOPLPUSH l m 0; {Call} BZPOPMIN z 0; {Call} BZPOPMAX z 0",
            $"RPUSH l a b c d; ZADD z 0.1 a; {Call} BLPOP l 0; {Call} BLMOVE l m LEFT LEFT 0; {Call} BZPOPMIN z 0; {Call} BLPOP l x; LRANGE m 0 -1",
            $"{Call} WAIT 1 0; {Call} WAIT x 0; {Call} WAIT 1 -1; {Call} WAITAOF 0 1 0; {Call} WAITAOF 0 x 0",
            $"XADD s 1 a 1; XGROUP CREATE s g 0; {Call} XREAD BLOCK 0 STREAMS s $; {Call} XREAD BLOCK 0 STREAMS s 0; {Call} XREADGROUP GROUP g c BLOCK 0 STREAMS s >; {Call} XREADGROUP GROUP g c BLOCK 0 STREAMS s >",
            @"EVAL return{type(os.clock()),next(os),nil} 0; EVAL local\x20t=os.clock()while(os.clock()<t+0.001)do\x20end\x20return(1) 0; EVAL os.x=1 0; EVAL return(os.time()) 0",
            @"Valkey9: EVAL return(server.call('ping')) 0; FUNCTION LOAD #!lua\x20name=v\x0aserver.register_function('v',function()return(server.call('ping'))end); FCALL v 0; FUNCTION DELETE v",
            "HSET h a 1 b 2; HSCAN h 0 NOVALUES; HSCAN h 0 novalues MATCH a; HSCAN h 0 COUNT 5 NOVALUES NOVALUES; HSCAN h 0 MATCH NOVALUES; HSCAN h 0 NOVALUES x; HSCAN x 0 NOVALUES x",
            @"SADD s a; ZADD z 0.1 a; SSCAN s 0 NOVALUES; ZSCAN z 0 NOVALUES; SCAN 0 NOVALUES; SSCAN s 0 NOSCORES; ZSCAN z 0; SCAN -1; SSCAN s -1; ZSCAN x -1; SSCAN s ''; SSCAN s -0; SSCAN s \x200",
            "Valkey9: ZADD z 1 a 2 b; ZSCAN z 0 NOSCORES; ZSCAN z 0 MATCH b NOSCORES; SET b foobar; BITCOUNT b 0; BITCOUNT b -2; BITCOUNT b 9; BITCOUNT b -9; BITCOUNT x 1; BITCOUNT x y",
            "SADD s a; BITCOUNT s a b; BITCOUNT s 0 1; BITCOUNT x 0 1 FOO; BITCOUNT x 0 1; BITPOS s 1 a; BITPOS s 1 0; BITPOS x 0 1 2 FOO; BITPOS x 0 1 2 BIT; BITPOS x 0 1 2 BIT x",
            $"{Many("SADD s", 128)}; OBJECT ENCODING s; SADD s a; OBJECT ENCODING s; SADD t {new string('x', 64)}; OBJECT ENCODING t; SADD t {new string('x', 65)}; OBJECT ENCODING t",
            $"{Many("RPUSH l", 1000)}; OBJECT ENCODING l; {Many("RPUSH l", 1000)}; OBJECT ENCODING l; RPUSH m {new string('x', 8000)}; OBJECT ENCODING m; RPUSH m {new string('x', 200)}; OBJECT ENCODING m",
            "CONFIG GET set-max-listpack-entries; CONFIG SET set-max-listpack-entries 5; CONFIG GET set-max-listpack-entries; CONFIG SET set-max-listpack-entries 128; CONFIG GET set-max-listpack-value",
            "COMMAND GETKEYS OBJECT; COMMAND GETKEYS EVAL a 0; COMMAND GETKEYS EVAL a 2 x; COMMAND GETKEYS EVAL a; COMMAND GETKEYS ZUNION 3 a; COMMAND GETKEYS ZUNION 0 a; COMMAND GETKEYS ZUNIONSTORE d 3 a; COMMAND GETKEYS XREAD COUNT 1 a",
            "COMMAND GETKEYSANDFLAGS SET a b; COMMAND GETKEYSANDFLAGS SET a b GET; COMMAND GETKEYSANDFLAGS EVAL a 1 x; COMMAND GETKEYSANDFLAGS EVAL_RO a 1 x; COMMAND GETKEYSANDFLAGS LMOVE a b LEFT LEFT; COMMAND GETKEYSANDFLAGS PING",
            "COMMAND GETKEYSANDFLAGS SORT a STORE b; COMMAND GETKEYSANDFLAGS BITFIELD a GET u8 0; COMMAND GETKEYSANDFLAGS BITFIELD a SET u8 0 1; COMMAND GETKEYSANDFLAGS ZUNIONSTORE d 2 a b",
            "COMMAND GETKEYSANDFLAGS GEORADIUS a 1 1 1 m STORE b; COMMAND GETKEYSANDFLAGS XREAD STREAMS a b 0 0; COMMAND GETKEYSANDFLAGS MSET a 1 b 2; COMMAND GETKEYSANDFLAGS RENAME a b",
            "COMMAND GETKEYS MIGRATE h 1 '' 0 0 AUTH KEYS KEYS a b; COMMAND GETKEYS MIGRATE h 1 '' 0 0 AUTH2 u KEYS KEYS a; COMMAND GETKEYS MIGRATE h 1 k 0 0 KEYS a; COMMAND GETKEYS MIGRATE h 1 k 0 0 COPY",
            "COMMAND GETKEYSANDFLAGS MIGRATE h 1 '' 0 0 KEYS a b; COMMAND GETKEYSANDFLAGS; COMMAND GETKEYSANDFLAGS GET; COMMAND GETKEYSANDFLAGS NOSUCH a",
        ],
        [
            "ZADD {key} {double} {member} -{double} {member} {float} {member}", "ZRANK {key} {member} WITHSCORE", "ZREVRANK {key} {member} WITHSCORE",
            "ZINCRBY {key} {float} {member}", "ZRANGE {key} 0 -1 WITHSCORES", "ZPOPMAX {key} {count}", "DEL {key}", "RPUSH {key} {text}",
            "EVAL return(redis.call('echo',ARGV[1]*ARGV[2])) 0 {float} {float}", "EVAL return(redis.call('echo',ARGV[1]+0)) 0 {double}",
            Call + " BLPOP {key} {key} 0", Call + " BZPOPMIN {key} 0", Call + " BLMOVE {key} {key} {side} {side} 0", Call + " ZSCORE {key} {member}",
            "BITCOUNT {key} {int} {int} {side}", "BITPOS {key} 1 {member}", "BITCOUNT {key} {int} {int}",
        ])
    { Oracles = [Oracle.Redis8, Oracle.Valkey9] };

    private static string Many(string command, int count) => $"{command} {string.Join(' ', Enumerable.Range(0, count).Select(static i => $"m{i}"))}";
}
