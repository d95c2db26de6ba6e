namespace KvNode.Server.Admin;

/// <summary>The settings of one node, and its file of settings. Any thread.</summary>
internal interface IOwnSettings
{
    /// <summary>The settings that CONFIG SET changes at its node only.</summary>
    static string[] Names =>
    [
        "maxclients", "maxmemory-clients", "proto-max-bulk-len", "client-query-buffer-limit", "loglevel", "protected-mode", "appendfsync",
        "replica-priority", "slave-priority", "availability-zone", "tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-auth-clients",
        "tls-auth-clients-user", "tls-expected-peer-name",
        "min-replicas-to-write", "min-slaves-to-write", "min-replicas-max-lag", "min-slaves-max-lag", "replica-read-only", "slave-read-only",
        "replica-serve-stale-data", "slave-serve-stale-data", "repl-compression", "repl-compression-max-latency", "hash-min-template-entries", "hash-max-template-entries",
        "hash-rdb-load-min-template-entries", "hash-rdb-load-max-template-entries", "hash-rdb-load-template-disassembly-threshold",
    ];

    /// <summary>Changes all of them, or none.</summary>
    /// <param name="mayCommit">Runs once the changes are known to be sound. False: none is made.</param>
    /// <exception cref="SettingRefusedException">One is not sound.</exception>
    Task ChangeAsync(IReadOnlyList<KeyValuePair<string, string>> changes, Func<Task<bool>> mayCommit);

    /// <summary>Writes the present settings into the node's file.</summary>
    /// <returns>The reason why not, in Redis's words; null: it is done.</returns>
    Task<string?> RewriteAsync();
}

internal sealed class SettingRefusedException(string name, string reason) : Exception(reason)
{
    public string Name { get; } = name;
}
