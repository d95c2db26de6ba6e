namespace KvNode.Conformance.SameAsRedis;

/// <summary>Strings on both sides of the lengths at which they go into chunks, and the longest ones.</summary>
internal static class LongStringFamily
{
    public static Family Family { get; } = new(
        "long strings",
        [
            "SETBIT k 1073741823 1; STRLEN k; GETBIT k 1073741823; GETRANGE k -2 -1; BITCOUNT k -9 -1; EXPIRE k 100; RENAME k l; APPEND l x; MOVE l 1; EXISTS l",
            "SETRANGE k 536870912 x; SETRANGE k 536870911 xy; SETBIT k 4294967296 1; EXISTS k",
            "EVAL return(redis.call('SETRANGE','k',70000000,'x')) 0; MULTI; SETBIT k 7 1; BITFIELD k INCRBY u8 #70000001 3; STRLEN k; EXEC",
            "SETRANGE k 10485760 x; BITOP NOT n k; BITPOS n 0; BITCOUNT n; BITOP AND a n k; BITPOS a 1; COPY n c; BITCOUNT c 5 -5; INCR k; PFADD k a; LCS k x LEN",
            "SETRANGE w_1 4080 ab; SET b ab; LCS w_1 b; RPUSH l 1; SORT l GET w_*; SORT l BY w_* ALPHA; SORT l GET w_* STORE s; LRANGE s 0 0",
            "PFADD h a b c; SETRANGE p 12303 \\x00; SETRANGE p 0 HYLL; PFADD p a b; PFCOUNT p h; PFMERGE p h; STRLEN p",
        ],
        [
            "SET {key} {long text}", "APPEND {key} {text}", "APPEND {key} {long text}", "SETRANGE {key} {far offset} {text}", "SETBIT {key} {far bit} 1",
            "SETBIT {key} {far bit} 0", "GETBIT {key} {far bit}", "GETRANGE {key} {far offset} {far offset}", "STRLEN {key}", "BITCOUNT {key} {far bit} {far bit} BIT",
            "BITPOS {key} 1 {far offset}", "BITPOS {key} 0 {far bit} {far bit} BIT", "BITFIELD {key} INCRBY {encoding} {far bit} {int} GET {encoding} {far bit}",
            "BITOP AND {key} {key} {key}", "BITOP XOR {key} {key} {key}", "BITOP NOT {key} {key}", "COPY {key} {key} REPLACE", "RENAME {key} {key}", "EXPIRE {key} 5000",
            "PERSIST {key}", "DEL {key}", "DEL {key}",
        ]);
}
