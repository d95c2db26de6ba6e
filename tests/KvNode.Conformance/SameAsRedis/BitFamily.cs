using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Strings as rows of bits, and of numbers of any length.</summary>
internal static class BitFamily
{
    public static Family Family { get; } = new(
        "bits",
        [
            "SETBIT b 7 1; SETBIT b 7 0; SETBIT b 7 0; GET b; SETBIT b 100 1; STRLEN b; GETBIT b 100; GETBIT b 99; GETBIT b 5000; GETBIT x 0; SET t 1 EX 100; SETBIT t 0 1; TTL t",
            "SETBIT b -1 1; SETBIT b x 1; SETBIT b 4294967296 1; SETBIT b 9223372036854775807 1; SETBIT b 0 2; SETBIT b 0 01; SETBIT b 0 x; SETBIT b 0 ''; SETBIT b 0; GETBIT b -1; GETBIT b x; GETBIT b; GETBIT b 4294967296; EXISTS b",
            "HSET h f v; SETBIT h 0 1; SETBIT h x 1; GETBIT h 0; BITCOUNT h; BITPOS h 1; BITFIELD h GET u8 0; BITFIELD h SET u8 0 1; BITFIELD_RO h GET u8 0; BITOP NOT d h; BITOP AND d x h; BITOP AND h x; TYPE h",
            "SET b foobar; BITCOUNT b; BITCOUNT b 0 0; BITCOUNT b 1 1; BITCOUNT b 1 -2; BITCOUNT b 5 30 BIT; BITCOUNT b 1 1 BYTE; BITCOUNT b 5 5 BIT; BITCOUNT b -1 -1 BIT; BITCOUNT b -100 -200; BITCOUNT b -200 -100; BITCOUNT b 3 2",
            "Redis8 Valkey9: SET b foobar; BITCOUNT b 0 x; BITCOUNT b x 0; BITCOUNT b 0 1 FOO; BITCOUNT b -1 -2 FOO; BITCOUNT b 0 1 BIT x; BITCOUNT x; BITCOUNT x x y; BITCOUNT; SET e ''; BITCOUNT e; BITCOUNT e 0 -1 BIT",
            "SET b \\xff\\xf0\\x00; BITPOS b 0; BITPOS b 1; BITPOS b 1 2; BITPOS b 0 0 0; BITPOS b 0 0; BITPOS b 1 -1; BITPOS b 0 -2 -1; BITPOS b 0 9 11 BIT; BITPOS b 0 9 12 BIT; BITPOS b 1 12 23 BIT; BITPOS b 1 11 23 BIT; BITPOS b 1 -5 -7",
            "SET b \\xff\\xff; BITPOS b 0; BITPOS b 0 0; BITPOS b 0 1; BITPOS b 0 0 -1; BITPOS b 0 2; BITPOS b 0 3 9; BITPOS b 1 5 5 BIT; BITPOS b 0 5 5 BIT; SET z \\x00\\x00\\x00; BITPOS z 1; BITPOS z 1 0 -1; BITPOS z 0 3 4 BIT; SET e ''; BITPOS e 0; BITPOS e 1",
            "Redis8 Valkey9: SET b a; BITPOS b; BITPOS b 2; BITPOS b x; BITPOS b 1 x; BITPOS b 1 0 x; BITPOS b 1 0 x FOO; BITPOS b 1 x 0 FOO; BITPOS b 1 0 1 FOO; BITPOS b 1 0 1 BIT x; BITPOS x 0; BITPOS x 1; BITPOS x 1 x; BITPOS x 2",
            "MSET a abcdefghij b 0123 c ''; BITOP AND d a b; GET d; BITOP OR d a b; GET d; BITOP XOR d a b a; GET d; BITOP NOT d a; GET d; BITOP AND d a x; GET d; BITOP OR d a x; GET d; BITOP AND d c; EXISTS d; BITOP XOR a a b; GET a",
            "SET d old EX 100; SET a abc; BITOP OR d a; TTL d; BITOP NOT d a b; BITOP FOO d a; BITOP AND d; BITOP; BITOP not d x; EXISTS d; BITOP or d x y; SET d 1; BITOP XOR d x; EXISTS d; MSET a abcdefghijkl b abcdefghijk c abcdefghi; BITOP AND d a b c; GET d; BITOP AND d c b a; GET d",
            "BITFIELD b SET u8 0 255 GET u8 0 INCRBY u8 0 10; GET b; BITFIELD b OVERFLOW SAT INCRBY u8 0 255 INCRBY u8 0 -300; BITFIELD b OVERFLOW FAIL INCRBY u8 0 -1 INCRBY u8 0 1; BITFIELD b OVERFLOW WRAP INCRBY u8 0 -2; BITFIELD b GET u4 #1 GET i4 #1",
            "BITFIELD b SET i8 0 127; BITFIELD b INCRBY i8 0 1; BITFIELD b OVERFLOW SAT INCRBY i8 0 -1 INCRBY i8 0 127 INCRBY i8 0 127; BITFIELD b OVERFLOW FAIL INCRBY i8 0 1; BITFIELD b SET i8 0 200; BITFIELD b SET u8 0 -1; BITFIELD b OVERFLOW SAT SET u8 0 -1 SET i8 0 -200 SET i8 0 200; GET b",
            "BITFIELD b SET i64 3 9223372036854775807; BITFIELD b INCRBY i64 3 1; BITFIELD b OVERFLOW SAT INCRBY i64 3 -1 INCRBY i64 3 1; BITFIELD b SET u63 5 9223372036854775807 INCRBY u63 5 1; BITFIELD b OVERFLOW SAT SET u63 5 -1; GET b; BITFIELD b GET i64 3 GET u63 100 GET i1 3 GET u1 4",
            "BITFIELD b OVERFLOW SAT SET i8 0 -9223372036854775808 GET i8 0 SET i8 0 -9223372036854775680 GET i8 0 SET i8 0 -9223372036854775681 GET i8 0 INCRBY i8 0 -9223372036854775808 SET i64 0 -9223372036854775808 GET i64 0",
            "BITFIELD b; EXISTS b; BITFIELD b GET u8 100; EXISTS b; BITFIELD b OVERFLOW FAIL SET u8 80 256; STRLEN b; SET t 1 EX 100; BITFIELD t INCRBY u8 0 1; TTL t; BITFIELD x OVERFLOW SAT; EXISTS x; BITFIELD_RO x; BITFIELD_RO b GET u8 0 GET i5 #3",
            "BITFIELD b GET u64 0; BITFIELD b GET i65 0; BITFIELD b GET u0 0; BITFIELD b GET 8 0; BITFIELD b GET u08 0; BITFIELD b GET U8 0; BITFIELD b GET u8 x; BITFIELD b GET u8 -1; BITFIELD b GET u8 #x; BITFIELD b GET u8 #-1; BITFIELD b GET u8 4294967296; BITFIELD b GET u8 #536870912; BITFIELD b GET u8 #",
            "BITFIELD b SET u8 0; BITFIELD b SET u8 0 x; BITFIELD b INCRBY u8; BITFIELD b GET u8; BITFIELD b FOO; BITFIELD b OVERFLOW; BITFIELD b OVERFLOW FOO; BITFIELD b GET u8 0 FOO; BITFIELD b SET u8 0 1 GET u99 0; EXISTS b; BITFIELD; BITFIELD_RO; BITFIELD_RO b SET u8 0 1; BITFIELD_RO b OVERFLOW SAT GET u8 0",
        ],
        [
            "SETBIT {key} {bit} 1", "SETBIT {key} {bit} 0", "GETBIT {key} {bit}", "BITCOUNT {key}", "BITCOUNT {key} {int} {int}", "BITCOUNT {key} {bit} {bit} BIT",
            "BITPOS {key} 1", "BITPOS {key} 0 {int}", "BITPOS {key} 0 {int} {int}", "BITPOS {key} 1 {bit} {bit} BIT", "BITPOS {key} 0 {int} {bit} BIT",
            "BITOP AND {key} {key} {key} {key}", "BITOP OR {key} {key} {key}", "BITOP XOR {key} {key} {key}", "BITOP NOT {key} {key}", "SET {key} {text}",
            "BITFIELD {key} SET {encoding} {bit} {int} GET {encoding} {bit}", "BITFIELD {key} OVERFLOW {overflow} INCRBY {encoding} {bit} {long} INCRBY {encoding} #{offset} {int}",
            "BITFIELD {key} OVERFLOW {overflow} SET {encoding} {bit} {long}", "BITFIELD_RO {key} GET {encoding} {bit} GET {encoding} {bit}", "GET {key}",
        ])
    { Oracles = [Oracle.Redis7, Oracle.Redis8, Oracle.Valkey9] };
}
