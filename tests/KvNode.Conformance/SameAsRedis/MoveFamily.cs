namespace KvNode.Conformance.SameAsRedis;

/// <summary>Keys that move or are copied, walks over them, and what Redis's tools ask of a value.</summary>
internal static class MoveFamily
{
    public static Family Family { get; } = new(
        "moves",
        [
            "Redis8 Valkey9: SCAN x; SCAN -; SCAN ''; SCAN 0 COUNT 0; SCAN 0 COUNT x; SCAN 0 TYPE; SCAN 0 FOO 1; SCAN 18446744073709551616; SCAN +0; SCAN; SCAN 0 COUNT",
            "SCAN 0; MSET a 1 b 2; HSET h f v; SCAN 0 TYPE hash; SCAN 0 type HASH; SCAN 0 TYPE foo; SCAN 0 MATCH b*; SCAN 0 MATCH b; SCAN 0 MATCH x COUNT 99",
            "HSET h f v; HSCAN h 0; HSCAN h 0 MATCH g*; SET s 1; HSCAN s 0; HSCAN nokey 0 FOO; HSCAN h 0 FOO; HSCAN h 0 TYPE x; HSCAN h x; HLEN h; HLEN s; HLEN x; HLEN",
            "MSET a 1 b 2; TOUCH a b x; UNLINK a x; UNLINK; TOUCH; RENAME x y; RENAME b c; RENAME c c; RENAMENX c c; SET d 4; RENAMENX c d; RENAMENX c e; GET e",
            "HSET h f v; RENAME h i; HGETALL i; HSET i f w; EXISTS h; SET s 1 EXAT 33177117420; RENAME s i; EXPIRETIME i; TYPE i; RENAME i; RENAMENX a; PERSIST i; TTL i",
            "HSET h f v; COPY h i; HSET h f w; HGETALL i; COPY h i; COPY h i REPLACE; HGETALL i; COPY h h; COPY h h DB 0; COPY h h DB 3; COPY x y; SELECT 3; HGETALL h",
            "SET a 1 EXAT 33177117420; COPY a b; EXPIRETIME b; COPY a b DB 16; COPY a b DB x; COPY a b DB 99999999999; COPY a b DB; COPY a b REPLACE x; COPY a; DEL a; EXPIRETIME b",
            "SET a 1; MOVE a 3; MOVE a 3; SET a 2; MOVE a 3; MOVE a 16; MOVE a x; MOVE a 0; MOVE x 3; MOVE a; SELECT 3; GET a; HSET h f v; MOVE h 0; SELECT 0; HGETALL h",
            "SET a 1; SWAPDB 0 3; GET a; DBSIZE; SELECT 3; GET a; SWAPDB 3 0; SWAPDB x 0; SWAPDB 99 x; SWAPDB 0 16; SWAPDB 0 99999999999; SWAPDB 0 0; SWAPDB 0; DBSIZE",
            "RANDOMKEY; SET a 1; RANDOMKEY; OBJECT ENCODING a; OBJECT REFCOUNT a; OBJECT FREQ x; OBJECT ENCODING x; OBJECT; OBJECT FOO a",
            $"Redis7: SET long-key {new string('x', 44)}; OBJECT ENCODING long-key; SET a {new string('x', 45)}; OBJECT ENCODING a",
            "SET a 12345678901234567890; OBJECT ENCODING a; SET a 01; OBJECT ENCODING a; OBJECT REFCOUNT a; HSET h f v; OBJECT ENCODING h; OBJECT ENCODING; MEMORY FOO",
            "MEMORY USAGE x; MEMORY USAGE a SAMPLES; MEMORY USAGE a FOO 1; SET a 1; MEMORY USAGE a SAMPLES -1; MEMORY USAGE a SAMPLES x; MEMORY USAGE; MEMORY",
            "DUMP x; DUMP; SET k v; RESTORE k 0 x; RESTORE x 0 x; RESTORE x -1 x; RESTORE x a x; RESTORE x 0 x FOO; RESTORE x 0 x IDLETIME; RESTORE x 0; EXISTS x",
            "RESTORE x 0 x IDLETIME -1; RESTORE x 0 x FREQ 256; RESTORE x 0 x FREQ 1 IDLETIME 1; RESTORE x 0 x IDLETIME a; RESTORE x 0 x REPLACE ABSTTL; RESTORE x 0 ''",
        ],
        [
            "SET {key} {text}", "SET {key} {int} EXAT 33177117420", "GET {key}", "HSET {key} {field} {text}", "HDEL {key} {field}", "HLEN {key}", "HGETALL {key}",
            "RENAME {key} {key}", "RENAMENX {key} {key}", "COPY {key} {key}", "COPY {key} {key} REPLACE", "COPY {key} {key} DB {database}",
            "COPY {key} {key} DB {database} REPLACE", "MOVE {key} {database}", "SWAPDB {database} {database}", "SELECT {database}", "TOUCH {key} {key}",
            "UNLINK {key} {key}", "EXPIREAT {key} {moment}", "EXPIRETIME {key}", "OBJECT ENCODING {key}", "DBSIZE", "KEYS *",
        ]);
}
