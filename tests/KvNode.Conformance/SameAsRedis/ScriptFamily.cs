namespace KvNode.Conformance.SameAsRedis;

/// <summary>EVAL and its like, and SCRIPT. The language itself is tested with the interpreter.</summary>
internal static class ScriptFamily
{
    private const string Increment = """EVAL return\x20redis.call('incrby',KEYS[1],ARGV[1]) 1""";

    public static Family Family { get; } = new(
        "scripts",
        [
            """EVAL return\x201 0; EVAL return\x20{1,2,{3,'x'},nil,4} 0; EVAL return\x20redis.call('set',KEYS[1],ARGV[1]) 1 a 5; GET a; EVAL return\x20redis.call('get','a') 0; EVAL return\x20redis.call('incrby',KEYS[1],ARGV[1]) 1 a 3; EVAL return\x20tostring(redis.call('get','nokey')) 0; EVAL return\x20redis.pcall('incr','h') 0""",
            """HSET h f 1; EVAL return\x20redis.pcall('incr','h') 0; EVAL return\x20redis.call('incr','h') 0; EVAL local\x20x=redis.pcall('incr','h')\x20return\x20x.err 0; EVAL redis.call('set','b','1')\x20redis.call('incr','h')\x20return\x201 0; GET b; EVAL return 0; EVAL return\x20true 0; EVAL return\x20false 0""",
            """EVAL return\x203.7 0; EVAL return\x20{ok='fine'} 0; EVAL return\x20{err='MY\x20bad'} 0; EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0; EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0; EVALSHA ff 0; EVALSHA ffffffffffffffffffffffffffffffffffffffff 0; SCRIPT LOAD return\x2042; EVALSHA 1fa00e76656cc152ad327c13fe365858fd7be306 0""",
            """SCRIPT EXISTS 1fa00e76656cc152ad327c13fe365858fd7be306 x; SCRIPT FLUSH x; SCRIPT FLUSH; SCRIPT EXISTS 1fa00e76656cc152ad327c13fe365858fd7be306; SCRIPT KILL; SCRIPT LOAD retur\x201; SCRIPT; SCRIPT FOO; SCRIPT LOAD; EVAL return\x201 x; EVAL return\x201 -1; EVAL return\x201 2 a; EVAL return\x201""",
            """EVALSHA ffffffffffffffffffffffffffffffffffffffff x; EVAL redis.call('foo') 0; EVAL redis.call('get') 0; EVAL redis.call('multi') 0; EVAL_RO return\x20redis.call('set','a','b') 0; EVAL_RO return\x20redis.call('get','a') 0; EVAL return\x20redis.call('ping') 0; EVAL return\x20redis.call('echo','x') 0""",
            """EVAL redis.call('select',3)\x20redis.call('set','z','3')\x20return\x20redis.call('dbsize') 0; GET z; SELECT 3; GET z; SELECT 0; EVAL return\x20#redis.call('time') 0; EVAL return\x20redis.call('hgetall','h') 0; EVAL redis.setresp(3)\x20return\x20redis.call('hgetall','h') 0; EVAL redis.setresp(3)\x20return\x20redis.call('get','nokey') 0""",
            """EVAL redis.setresp(3)\x20return\x20{double=3.5} 0; EVAL redis.setresp(3)\x20return\x20true 0; EVAL #!lua\x20flags=no-writes\x0areturn\x20redis.call('set','a','1') 0; MULTI; EVAL return\x20redis.call('incr',KEYS[1]) 1 n; EVALSHA ffffffffffffffffffffffffffffffffffffffff 0; INCR n; EVAL redis.call('incr','n')\x20error('x') 0; GET n; EXEC""",
            """WATCH n; EVAL return\x20redis.call('incr',KEYS[1]) 1 n; MULTI; GET n; EXEC; EVAL return\x20redis.call('set','k','v','EX',100) 0; EVAL return\x20{redis.call('set','k','v','FOO')} 0; COMMAND GETKEYS EVAL x 2 a b c; COMMAND GETKEYS EVAL x 0""",
            """EVAL redis.call('set','a','1')\x20local\x20t={}\x20for\x20i=1,100\x20do\x20t[i]=redis.call('incr','a')\x20end\x20return\x20{#t,t[100]} 0; GET a""",
            """EVAL local\x20v=redis.call('get',KEYS[1])\x20if\x20v==ARGV[1]\x20then\x20return\x20redis.call('del',KEYS[1])\x20else\x20return\x200\x20end 1 lock me; SET lock me; EVALSHA 6ebe1e7cdd8ea17dc4adcdb9e3ab9c1bd4e0c25c 1 lock me; EXISTS lock""",
            """EVAL return\x20redis.call('watch','a') 0; EVAL return\x20redis.call('eval','return\x201','0') 0; EVAL return\x20redis.call('client','id') 0; EVAL return\x20redis.call('select','99') 0""",
            """SADD s a; HSET h f 1; ZADD z 2 m; EVAL return\x20{redis.call('srandmember','s'),redis.call('srandmember','s',-2),redis.call('srandmember','x')} 0; EVAL return\x20{redis.call('hrandfield','h',3,'withvalues'),redis.call('zrandmember','z',1,'withscores')} 0""",
            """EVAL return\x20string.match(redis.call('info','server'),'(redis_version):7%.%d+%.%d+') 0; EVAL return\x20string.match(redis.call('info'),'maxmemory_policy:(%a+)') 0; EVAL return\x20string.match(redis.call('INFO','replication','keyspace'),'role:(%a+)') 0""",
            """EVAL_RO #!lua\x0areturn\x201 0; EVAL_RO #!lua\x20flags=no-writes\x0areturn\x201 0; EVALSHA_RO x 0""",
            """MSET a 1 b 2 c 3; EVAL local\x20c,n='0',0\x20repeat\x20local\x20r=redis.call('scan',c,'count',1)\x20c=r[1]\x20n=n+#r[2]\x20until\x20c=='0'\x20return\x20n 0""",
        ],
        [
            Increment + " {key} {int}",
            """EVAL return\x20redis.pcall('get',KEYS[1]) 1 {key}""",
            """EVAL return\x20redis.call('mset',KEYS[1],ARGV[1],KEYS[2],ARGV[2]) 2 {key} {key} {text} {int}""",
            """EVAL local\x20v=redis.call('hgetall',KEYS[1])\x20return\x20#v 1 {key}""",
            """EVAL redis.call('incr',KEYS[1])\x20return\x20redis.call('append',KEYS[2],'1') 2 {key} {key}""",
            "SET {key} {int}", "HSET {key} {field} {int}", "GET {key}", "DEL {key}",
        ]);
}
