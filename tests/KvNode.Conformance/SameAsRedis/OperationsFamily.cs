namespace KvNode.Conformance.SameAsRedis;

/// <summary>What operators and their tools ask, as far as the answers do not depend on the node.</summary>
internal static class OperationsFamily
{
    public static Family Family { get; } = new(
        "operations",
        [
            "CLIENT KILL; CLIENT KILL x; CLIENT KILL 1.2.3.4:5; CLIENT KILL ID x; CLIENT KILL ID 0; CLIENT KILL ID 9999999; CLIENT KILL ID",
            "CLIENT KILL TYPE foo; CLIENT KILL TYPE pubsub; CLIENT KILL TYPE master; CLIENT KILL ID 1 SKIPME; CLIENT KILL ID 1 SKIPME maybe",
            "CLIENT KILL USER nobody; CLIENT KILL USER nobody SKIPME no; CLIENT KILL USER default ID 9999999",
            "CLIENT KILL ADDR 1.1.1.1:1 LADDR 3.3.3.3:3 SKIPME yes; CLIENT KILL FOO bar; CLIENT KILL FOO bar baz",
            "2> CLIENT SETNAME b; CLIENT KILL TYPE normal; CLIENT KILL TYPE normal; PING",
            "CLIENT PAUSE; CLIENT PAUSE x; CLIENT PAUSE -1; CLIENT PAUSE 1 FOO; CLIENT PAUSE x FOO; CLIENT PAUSE 1 ALL x; CLIENT PAUSE 1 WRITE",
            "CLIENT PAUSE 10 WRITE; GET a; SET a 1; GET a; CLIENT UNPAUSE; CLIENT UNPAUSE x; client pause 1 all; PING",
            "CLIENT REPLY foo; CLIENT REPLY; CLIENT REPLY ON; CLIENT REPLY SKIP; PING; ECHO b; CLIENT REPLY SKIP; CLIENT REPLY SKIP; ECHO c; ECHO d",
            "CLIENT REPLY OFF; PING; SET a 1; GET a; FOO; CLIENT REPLY SKIP; ECHO c; ECHO d; CLIENT REPLY ON; GET a; CLIENT REPLY SKIP; SET a 2; GET a",
            "CLIENT REPLY OFF; RESET; PING",
            "CLIENT REPLY OFF; SET a 1; SUBSCRIBE a b; PSUBSCRIBE c*; PING; UNSUBSCRIBE a; PUNSUBSCRIBE; UNSUBSCRIBE; GET a; CLIENT REPLY ON; GET a",
            "CLIENT REPLY SKIP; SUBSCRIBE a; UNSUBSCRIBE a; PING",
            "CLIENT UNBLOCK 999999; CLIENT UNBLOCK x; CLIENT UNBLOCK x FOO; CLIENT UNBLOCK 1 FOO; CLIENT UNBLOCK 1 TIMEOUT x; CLIENT UNBLOCK",
            "CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT GETREDIR x",
            "WAIT 0 0; WAIT 1 10; WAIT -1 0; WAIT x 0; WAIT 0 -1; WAIT 0 x; WAIT 0; SET a 1; WAIT 0 0; MULTI; SET a 2; WAIT 5 0; EXEC",
            "COMMAND GETKEYS SORT a STORE b; COMMAND GETKEYS SORT a; COMMAND GETKEYS ZUNIONSTORE d 2 a b; COMMAND GETKEYS ZUNIONSTORE d 5 a b; COMMAND GETKEYS GEORADIUS a 1 1 1 m STORE b",
            "CLIENT KILL USER nosuch; CLIENT KILL USER nosuch ID 1",
            "SAVE x; BGSAVE FOO; BGSAVE SCHEDULE x; REPLICAOF NO ONE; SLAVEOF no one; REPLICAOF a b; REPLICAOF 1.2.3.4 99999; REPLICAOF a",
            "SLOWLOG; SLOWLOG FOO; SLOWLOG GET x; SLOWLOG GET -2; SLOWLOG GET 1 2; SLOWLOG RESET; SLOWLOG LEN x",
            "LATENCY LATEST; LATENCY HISTORY foo; LATENCY GRAPH foo; LATENCY RESET; LATENCY RESET a b; LATENCY HISTOGRAM nope; LATENCY FOO; LATENCY",
            "MEMORY PURGE; MEMORY FOO; MEMORY STATS x; MODULE FOO; MODULE LIST x; LASTSAVE x; ROLE x; DEBUG",
            "CONFIG GET maxmemory; CONFIG GET maxmemory-policy; CONFIG GET databases; CONFIG GET save",
            "CONFIG SET a b; CONFIG SET save; CONFIG SET maxmemory 1 foo; CONFIG SET maxmemory 1 maxmemory 2; CONFIG SET maxmemory x; CONFIG SET databases 3",
            "CONFIG SET maxmemory 10gb; CONFIG GET maxmemory; CONFIG SET maxmemory 0; CONFIG SET maxmemory 1 foo bar; CONFIG SET maxmemory 1x",
            "CONFIG SET slowlog-log-slower-than abc; CONFIG SET slowlog-log-slower-than -5; CONFIG SET slowlog-max-len -1; CONFIG SET slowlog-max-len 64",
            "CONFIG SET slowlog-max-len 128 latency-monitor-threshold 0; CONFIG GET slowlog-max-len; CONFIG GET latency-monitor-threshold; CONFIG RESETSTAT",
            "CONFIG GET slowlog-log-slower-than; CONFIG SET save ''; CONFIG SET maxmemory-policy volatile-ttl; CONFIG GET maxmemory-policy",
            "CONFIG SET maxmemory-policy noeviction; CONFIG RESETSTAT x; CONFIG REWRITE x; CONFIG GET maxmemory",
            "CONFIG SET hash-max-ziplist-entries 64; CONFIG GET hash-max-listpack-entries; CONFIG SET hash-max-listpack-entries 512; CONFIG GET hash-max-ziplist-entries",
            "CONFIG SET stop-writes-on-bgsave-error no; CONFIG GET stop-writes-on-bgsave-error; CONFIG SET stop-writes-on-bgsave-error YES; CONFIG GET stop-writes-on-bgsave-error",
            "CONFIG SET appendonly maybe; CONFIG SET hz x; CONFIG SET active-expire-effort 11; CONFIG SET list-max-ziplist-size -2; CONFIG GET list-max-listpack-size",
            "CONFIG SET hash-max-ziplist-value 1kb; CONFIG GET hash-max-ziplist-value; CONFIG SET hash-max-ziplist-value 64; CONFIG SET stream-node-max-bytes x",
            "CONFIG SET client-output-buffer-limit replica\\x201mb\\x205\\x205\\x20PUBSUB\\x201\\x202\\x203; CONFIG GET client-output-buffer-limit; CONFIG SET client-output-buffer-limit master\\x200\\x200\\x200",
            "CONFIG SET client-output-buffer-limit normal\\x200\\x200; CONFIG SET client-output-buffer-limit normal\\x201\\x20x\\x200; CONFIG SET client-output-buffer-limit normal\\x201\\x201\\x20-1",
            "CONFIG SET client-output-buffer-limit ''; CONFIG SET lua-time-limit 0; CONFIG GET busy-reply-threshold; CONFIG SET busy-reply-threshold 5000",
            "CONFIG SET timeout x; CONFIG SET timeout 300 tcp-keepalive 60; CONFIG GET timeout; CONFIG GET tcp-keepalive; CONFIG SET timeout 0 tcp-keepalive 300; CONFIG GET timeout",
            "CONFIG SET save 3600\\x201\\x20300\\x20100; CONFIG GET save; CONFIG SET save 1\\x20\\x202; CONFIG SET save 900; CONFIG SET save 0\\x201; CONFIG SET save 1\\x20-1; CONFIG SET save ''; CONFIG GET save",
            "MONITOR x; MULTI; CLIENT KILL ID 9999999; CLIENT UNPAUSE; EXEC",
        ],
        ["CLIENT GETREDIR", "CLIENT UNBLOCK 99999999", "WAIT 0 0", "SET {key} {text}", "GET {key}", "CLIENT KILL ID 99999999", "SLOWLOG RESET"]);
}
