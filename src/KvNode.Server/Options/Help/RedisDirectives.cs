namespace KvNode.Server.Options;

/// <summary>The help for the directives of Redis that have an effect, and are neither flags nor settings of the cluster.</summary>
internal static class RedisDirectives
{
    public static HelpGroup Describe() => new("Redis directives", Entries)
    {
        Note = "FILE is a `redis.conf`, and each directive is a flag too. After the word `redis-server` the default port is 6379. "
            + "docs/reference/configuration.md has the rarer ones. The node logs those that it ignores.",
    };

    private static HelpEntry[] Entries =>
    [
        new("--bind", "HOST ...", "Hosts to listen on."),
        new("--port", "PORT", "Port to listen on; 0 is none."),
        new("--include", "FILE", "Reads another file of directives."),
        new("--user", "NAME RULE ...", "A user, as in a line of the ACL file."),
        new("--replicaof", "HOST PORT", "An empty single node replicates from this Redis."),
        new("--appendonly", "yes|no", "Whether a new node loads Redis's append-only files instead of its RDB file. A node in the place of a Redis exports to them too."),
        new("--dbfilename", "NAME", "The RDB file that a new node loads. A node in the place of a Redis exports its keys to it."),
        new("--save", "SECONDS CHANGES ...", "When a node in the place of a Redis exports its keys."),
        new("--maxmemory-clients", "SIZE", "Total size of all client buffers, or a percentage of `--maxmemory`."),
        new("--min-replicas-to-write", "N", "The node refuses writes with fewer replicas. Other voters and Redis replicas count."),
        new("--min-replicas-max-lag", "SECONDS", "How long a replica may be silent, and still count."),
        new("--replica-serve-stale-data", "yes|no", "Whether the node serves reads while the link to its source is down."),
        new("--unixsocketperm", "MODE", "Permissions of the Unix socket, in octal."),
        new("--tls-port", "PORT", "Port for TLS. After the word `redis-server`, `--port` adds a plain port."),
        new("--tls-auth-clients", "yes|no|optional", "Whether clients of `--tls-port` need certificates."),
        new("--tls-cluster", "yes|no", "With `yes`, the node refuses to start without `--tls-port`."),
        new("--tls-cert-file", "FILE", "The certificate for `--tls-port`."),
        new("--tls-key-file", "FILE", "The private key for `--tls-port`."),
        new("--tls-ca-cert-file", "FILE", "The CAs for `--tls-port`."),
        Alias("--dir", "DIR", "--data"),
        Alias("--aclfile", "FILE", "--acl-file"),
        Alias("--unixsocket", "PATH", "--unix-socket"),
        Alias("--maxclients", "N", "--max-clients"),
        Alias("--io-threads", "N", "--threads"),
        Alias("--proto-max-bulk-len", "SIZE", "--max-value"),
        Alias("--client-query-buffer-limit", "SIZE", "--query-buffer"),
        new("--cluster-enabled", "yes|no", "As `--cluster-mode`, but a new cluster serves no keys until it has slots."),
        Alias("--min-slaves-to-write", "N", "--min-replicas-to-write"),
        Alias("--min-slaves-max-lag", "SECONDS", "--min-replicas-max-lag"),
        Alias("--slave-serve-stale-data", "yes|no", "--replica-serve-stale-data"),
        Alias("--slave-priority", "N", "--replica-priority"),
        Alias("--loglevel", "debug|verbose|notice|warning|nothing", "--log-level"),
    ];

    private static HelpEntry Alias(string name, string value, string flag) => new(name, value, $"Redis's name of `{flag}`.");
}
