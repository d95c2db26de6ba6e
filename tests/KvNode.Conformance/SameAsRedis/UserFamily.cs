namespace KvNode.Conformance.SameAsRedis;

/// <summary>Users and their rights. Redis shows single commands in no order, so rules here name one at most.</summary>
internal static class UserFamily
{
    public static Family Family { get; } = new(
        "users",
        [
            "ACL DELUSER u v w; ACL SETUSER u; ACL LIST; ACL USERS; ACL GETUSER u; ACL GETUSER nosuch; ACL GETUSER default; ACL WHOAMI; ACL DELUSER u; ACL LIST",
            "ACL SETUSER u on >pw ~a* %R~r* %W~w* %RW~x &c* +@all -flushall; ACL LIST; ACL GETUSER u; ACL SETUSER u !0; ACL SETUSER u resetpass reset; ACL GETUSER u",
            "ACL SETUSER u (~x +get) (%R~y &c +@read) ( ~z +@all ) clearselectors; ACL SETUSER u (~x +get) (%R~y &c) ( ~z +@all ); ACL LIST; ACL GETUSER u; ACL DELUSER u",
            "ACL SETUSER u (~x; ACL SETUSER u on (~x +get; ACL SETUSER u (+foo); ACL SETUSER u (on); ACL SETUSER u ); ACL SETUSER u (; ACL SETUSER u (); ACL DELUSER u",
            "ACL SETUSER u +foo; ACL SETUSER u +@foo; ACL SETUSER u -foo; ACL SETUSER u +config|foo; ACL SETUSER u +config|; ACL SETUSER u +config|get|x; ACL SETUSER u -select|1",
            "ACL SETUSER u foo; ACL SETUSER u %~x; ACL SETUSER u %RX~x; ACL SETUSER u %R; ACL SETUSER u #12; ACL SETUSER u !12; ACL SETUSER u +; ACL SETUSER u -; ACL SETUSER u ''",
            "ACL SETUSER u ~* ~x; ACL SETUSER u &* &x; ACL SETUSER u allkeys; ACL SETUSER u ~x; ACL SETUSER u %x~; ACL SETUSER u %x~ +foo; ACL SETUSER u resetkeys ~x allkeys; ACL SETUSER u allchannels &x; ACL DELUSER u",
            "ACL SETUSER u +@all -@dangerous; ACL LIST; ACL SETUSER u -@all +@hash; ACL SETUSER u +select|1 +select|2; ACL SETUSER u allcommands; ACL LIST; ACL SETUSER u nocommands; ACL LIST; ACL DELUSER u",
            "ACL SETUSER u sanitize-payload; ACL LIST; ACL SETUSER u skip-sanitize-payload nopass on; ACL GETUSER u; ACL SETUSER u >a >a >b; ACL LIST; ACL DELUSER u u",
            "ACL DELUSER default; ACL DELUSER u default; ACL DELUSER; ACL SETUSER; ACL GETUSER; ACL GETUSER a b; ACL LIST x; ACL WHOAMI x; ACL; ACL FOO; ACL USERS x",
            "ACL CAT foo; ACL CAT a b; ACL GENPASS 0; ACL GENPASS x; ACL GENPASS 4097; ACL GENPASS 1 2; ACL LOG RESET; ACL LOG; ACL LOG -1; ACL LOG x; ACL LOG 1 2",
            "Redis8 Valkey9: ACL SETUSER u ~a* %R~r* %W~w* &c +@all -del; ACL DRYRUN u GET a; ACL DRYRUN u GET w; ACL DRYRUN u SET w x; ACL DRYRUN u SET w x GET; ACL DRYRUN u SET r x; ACL DRYRUN u GET r; ACL DRYRUN u DEL a",
            "Redis8 Valkey9: ACL SETUSER u %R~r* %W~w* +@all; ACL DRYRUN u COPY r w; ACL DRYRUN u COPY w r; ACL DRYRUN u RENAME r w; ACL DRYRUN u BITOP AND w r r; ACL DRYRUN u BITFIELD r GET u8 0; ACL DRYRUN u BITFIELD w SET u8 0 1",
            "Redis8 Valkey9: ACL SETUSER u %R~r* %W~w* &c* +@all; ACL DRYRUN u EVAL x 1 r; ACL DRYRUN u EVAL_RO x 1 r; ACL DRYRUN u EVAL_RO x 1 w; ACL DRYRUN u PUBLISH c1 x; ACL DRYRUN u PUBLISH d x; ACL DRYRUN u PSUBSCRIBE c1",
            "Redis8 Valkey9: ACL DRYRUN u PSUBSCRIBE c*; ACL DRYRUN u SUBSCRIBE c d; ACL DRYRUN u SSUBSCRIBE c; ACL DRYRUN u SPUBLISH d x; ACL DRYRUN u MGET r r w; ACL DRYRUN u MSET w 1 r 2; ACL DRYRUN u APPEND w x; ACL DRYRUN u INCR w",
            "Redis8 Valkey9: ACL DRYRUN u SORT a1 STORE r; ACL DRYRUN u SORT r STORE w; ACL DRYRUN u SORT r STORE a BY STORE; ACL DRYRUN u GEORADIUS r 1 1 1 m STORE w; ACL DRYRUN u GEORADIUS r 1 1 1 m STORE r",
            "Redis8 Valkey9: ACL DRYRUN u XREAD STREAMS r 0; ACL DRYRUN u XREAD STREAMS r w 0 0; ACL DRYRUN u ZUNIONSTORE w 1 r; ACL DRYRUN u ZUNIONSTORE w 1 w; ACL DRYRUN u ZUNIONSTORE r 1 r; ACL DRYRUN u LMPOP 1 r LEFT",
            "Redis8 Valkey9: ACL DRYRUN u XREADGROUP GROUP g c STREAMS r 0; ACL DRYRUN u ZUNION 2 r w; ACL DRYRUN u SINTERCARD 1 w; ACL DRYRUN u GEORADIUSBYMEMBER r m 1 m STOREDIST r; ACL DRYRUN u BLPOP r w 1; ACL DRYRUN u ZMPOP 1 r MIN",
            "Redis8 Valkey9: ACL DRYRUN nosuch GET a; ACL DRYRUN u foo; ACL DRYRUN u GET; ACL DRYRUN u CONFIG GET a; ACL DRYRUN u CONFIG FOO; ACL DRYRUN default SET a b; ACL DRYRUN u; ACL DELUSER u",
            // Redis 8.8 sends no reply to a wrong AUTH in a pipeline.
            "Valkey9: ACL SETUSER u on >pw ~a* +@all -acl|whoami (~b +get); AUTH u x; AUTH u pw; GET a; GET b; SET b 1; GET c; ACL WHOAMI; EVAL return 1 1 c; MULTI; GET c; GET a; EXEC; AUTH u x; RESET; ACL WHOAMI; ACL DELUSER u",
            "Redis8 Valkey9: ACL SETUSER u on nopass +@all ~a &c; AUTH u ''; PUBLISH d x; SUBSCRIBE d; PSUBSCRIBE *; SPUBLISH d x; SET k v FOO; GET; foo a; MSET a 1 b 2; MSET a 1; WATCH k; OBJECT ENCODING k; RESET; ACL DELUSER u",
            "Valkey9: ACL SETUSER u off >pw; AUTH u pw; ACL SETUSER u on; HELLO 2 AUTH u x; AUTH u pw; PING; QUIT",
            "Valkey9: ACL SETUSER u db=; ACL SETUSER u db=-1; ACL SETUSER u db=1-3; ACL SETUSER u db=1,; ACL SETUSER u db=,1; ACL SETUSER u db=2147483648; ACL SETUSER u DB=+1,01,99 resetdbs alldbs; ACL DELUSER u",
            "Valkey9: ACL SETUSER u on nopass db=4,3 ~* &* +@all; AUTH u x; GET k; DBSIZE; WATCH k; EVAL return(1) 0; PING; PUBLISH c m; SELECT 1; SELECT 99; SELECT x; SWAPDB 3 4; SELECT 3; SET k 1; MOVE k 1; MOVE k 99; COPY k c DB 1; COPY k c DB 4; MOVE k 4; SWAPDB 3 1; FLUSHALL; FLUSHDB; RESET; ACL DELUSER u",
            "Valkey9: ACL SETUSER u on nopass db=3 ~* +@all; AUTH u x; MULTI; SELECT 3; SET k 1; EXEC; MULTI; SELECT 0; EXEC; EVAL return(redis.pcall('SELECT',0).err) 0; EVAL return(redis.acl_check_cmd('SELECT','0')) 0; RESET; ACL DELUSER u",
            "Valkey9: ACL SETUSER u on nopass db=3 ~a +get +select +reset (db=4 ~b +get +select); AUTH u x; GET a; SET a 1; SELECT 3; GET a; GET b; SELECT 4; GET a; GET b; SELECT 5; RESET; ACL DELUSER u",
            "AUTH; AUTH x; AUTH a b c; AUTH nosuch x; AUTH default x; HELLO 2 AUTH nosuch x; HELLO 2 AUTH x; ACL DELUSER u",
            "Redis8 Valkey9: ACL SETUSER u on nopass ~a +@all -set; AUTH u x; EVAL return(redis.pcall('SET','a','1').err) 0; EVAL return(redis.pcall('GET','b').err) 0; EVAL return(redis.pcall('PUBLISH','b','c').err) 0; RESET; ACL DELUSER u",
            "COMMAND GETKEYS AUTH x; COMMAND INFO AUTH ACL|SETUSER ACL|GENPASS ACL|LOG; COMMAND LIST FILTERBY ACLCAT foo",
        ],
        [
            "ACL SETUSER {user} {rule} {rule} {rule}", "ACL SETUSER {user} {rule}", "ACL SETUSER {user} {wrong rule}", "ACL GETUSER {user}", "ACL DELUSER {user}", "ACL DRYRUN {user} GET {key}",
            "ACL DRYRUN {user} SET {key} x", "ACL DRYRUN {user} PUBLISH {key} x", "ACL DRYRUN {user} RENAME {key} {key}", "ACL LIST", "ACL USERS",
        ]);
}
