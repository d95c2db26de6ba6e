namespace KvNode.Conformance.SameAsRedis;

/// <summary>The connection, the node, and what they say of themselves.</summary>
internal static class ConnectionFamily
{
    public static Family Family { get; } = new(
        "connections",
        [
            "PING; PING hello; PING ''; ECHO hi; ECHO ''; SELECT 0; SELECT 16; SELECT -1; SELECT x; SELECT 1.5",
            "PING a b; ECHO; ECHO a b; SELECT; SELECT 0 1; HELLO x; COMMAND COUNT x",
            "foo; FOO; foo a; foo a b c; ''; GETT x; foo averylongargument another",
            "HELLO 4; HELLO 1; HELLO abc; HELLO 3 FOO; HELLO 2 SETNAME; GET a",
            "CLIENT GETNAME; CLIENT SETNAME worker; CLIENT GETNAME; CLIENT SETNAME ''; CLIENT GETNAME",
            "CLIENT SETNAME; CLIENT SETNAME a b; CLIENT; CLIENT FOO; CLIENT GETNAME x; CLIENT ID x",
            "CLIENT NO-EVICT ON; CLIENT NO-EVICT OFF; CLIENT NO-EVICT x; CLIENT NO-EVICT; client no-evict on",
            "CLUSTER SLOTS; CLUSTER NODES; CLUSTER SHARDS; CLUSTER INFO; CLUSTER MYID; CLUSTER KEYSLOT a; CLUSTER HELP; cluster slots",
            "FAILOVER; FAILOVER ABORT; FAILOVER ABORT x; FAILOVER TIMEOUT 0; FAILOVER TIMEOUT 5; FAILOVER TO a; FAILOVER TO a 1 FORCE TIMEOUT 1",
            "ASKING; CLUSTER MEET a 1; CLUSTER FAILOVER; CLUSTER COUNTKEYSINSLOT 1; CLUSTER GETKEYSINSLOT 1 1; CLUSTER REPLICAS x; CLUSTER LINKS",
            "CLUSTER; CLUSTER FOO; CLUSTER INFO x; CLUSTER KEYSLOT; CONFIG GET cluster-enabled; CONFIG GET databases; INFO cluster",
            "CONFIG; CONFIG GET; CONFIG FOO; CONFIG GET nosuchsetting; CONFIG GET nosuch*",
            "COMMAND GETKEYS SET k v; COMMAND GETKEYS MSET a 1 b 2; COMMAND GETKEYS MGET a b c; COMMAND GETKEYS SORT a BY x LIMIT 0 1 STORE b; COMMAND GETKEYS GEORADIUS k 1 2 3 km STORE a; COMMAND GETKEYS DEL a b",
            "Redis8 Valkey9: COMMAND GETKEYS PING; COMMAND GETKEYS NOSUCH a; COMMAND GETKEYS; COMMAND GETKEYS GET; COMMAND INFO nosuch",
            "COMMAND FOO; COMMAND DOCS nosuch; COMMAND LIST FILTERBY FOO x; COMMAND LIST x; SHUTDOWN FOO; SHUTDOWN a b c",
            "SET a 1; 2> GET a; 2> SELECT 1; 2> SET a 2; GET a; 2> GET a",
            "QUIT; PING",
            "PING; SET a 1; GET a; QUIT",
        ],
        ["PING", "PING {text}", "ECHO {text}", "SELECT {database}", "SET {key} {text}", "GET {key}"]);
}
