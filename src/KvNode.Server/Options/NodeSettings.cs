using System.Globalization;
using KvNode.Commands.Settings;
using KvNode.Raft;

namespace KvNode.Server.Options;

/// <summary>The settings as CONFIG GET shows them: under Redis's name where Redis has one, else under the flag's.</summary>
internal static class NodeSettings
{
    public static IReadOnlyList<KeyValuePair<string, string>> Of(NodeOptions options) =>
        [.. OfFlags(options), .. OfExport(options), .. options.ReplicaGuards.Shown, .. options.HoldingSettings.OrderBy(static setting => setting.Key, StringComparer.Ordinal)];

    private static KeyValuePair<string, string>[] OfExport(NodeOptions options) => options.Export is { } export
        ?
        [
            Setting(SavePoints.Name, export.SavePoints.Text), .. export.Rewrites.Lines,
            Setting("appendfilename", options.RedisFiles.AppendName), Setting("appenddirname", options.RedisFiles.AppendDirectory),
        ]
        : [];

    private static KeyValuePair<string, string>[] OfFlags(NodeOptions options) =>
    [
        // Tools ask for it to learn how durable the server is.
        Setting("appendfsync", options.Durability switch
        {
            Durability.High => "always",
            Durability.Medium => "everysec",
            _ => "no",
        }),
        Setting("cluster-enabled", options.IsClusterMode ? "yes" : "no"),
        Setting("dir", Path.GetFullPath(options.DataDirectory)),
        Setting("dbfilename", options is { Export: not null, RedisFiles.DumpName: [_, ..] and var dump } ? dump : NodeOptions.DumpFileName),
        Setting("bind", string.Join(' ', (string[])[options.Listen.Host, .. options.ListenToo.Select(static address => address.Host)])),
        Setting("daemonize", options.AsRedis is { Daemonizes: true } ? "yes" : "no"),
        Setting("pidfile", options.AsRedis?.PidFileOf(options.AsRedis.Daemonizes) ?? ""),
        Setting("logfile", options.AsRedis is { HasLogFile: true } redis ? redis.LogFile : ""),
        Setting("unixsocket", options.UnixSocket),
        Setting("port", options.PlainPort > 0 ? options.PlainPort : options.Listen.Port),
        Setting("tls-port", options.Security.HasTls ? options.Listen.Port : 0),
        Setting("maxclients", options.MaxClients),
        Setting("maxmemory-clients", options.AllClientsText),
        Setting("io-threads", options.Threads),
        Setting("timeout", options.IdleSeconds),
        Setting("tcp-keepalive", options.KeepAliveSeconds),
        Setting("proto-max-bulk-len", options.MaxValueBytes),
        Setting("client-query-buffer-limit", options.QueryBufferBytes),
        Setting(ClassLimits.Name, $"{ClassLimits.Default with { Normal = new ClassLimit(options.OutputBufferBytes, 0, 0), Replica = default }}"),
        Setting("loglevel", options.LogLevelWord ?? options.LogLevel.ToString().ToLowerInvariant()),
        Setting("log-dir", Path.GetFullPath(options.LogDirectory)),
        Setting("consistency", Name(options.Consistency)),
        Setting("durability", Name(options.Durability)),
        Setting("advertise", options.Advertise),
        Setting("meet", options.Meet),
        Setting("rejoin", options.Rejoins ? "yes" : "no"),
        Setting("http", options.Http?.ToString() ?? ""),
        Setting("announce", options.Announce),
        Setting("balancer-addr", options.Balancer?.ToString() ?? ""),
        Setting("sentinel-addr", options.Sentinel.Listen?.ToString() ?? ""),
        Setting("follower", options.Follower.ToString().ToLowerInvariant()),
        Setting("leader-wait", options.LeaderWaitMs),
        Setting("hang-up", options.HangsUp ? "yes" : "no"),
        Setting("election-timeout", options.ElectionMs),
        Setting("replica-priority", options.ReplicaPriority),
        Setting("slave-priority", options.ReplicaPriority),
        Setting("availability-zone", options.Zone),
        Setting("log-keep", options.LogKeepBytes),
        Setting("client-output-buffer", options.OutputBufferBytes),
        Setting("snapshots-keep", options.SnapshotsKeep),
        Setting("backup-to", options.Archive.Location),
        Setting("backup-every", options.Archive.EverySeconds),
        Setting("backup-keep-days", options.Archive.KeepDays),
        Setting("backup-key-file", options.Archive.KeyFile),
        Setting("backup-addressing", options.Archive.Addressing.ToString().ToLowerInvariant()),
        Setting("write-buffer", options.WriteBufferBytes),
        Setting("wal-segment-size", options.WalSegmentBytes),
        Setting("flush-bridges", options.Pages.Bridges.ToString().ToLowerInvariant()),
        Setting("flush-extents", options.Pages.UsesExtents ? "yes" : "no"),
        Setting("store-slack", options.Pages.SlackPercent),
        Setting("auto-compact", options.CompactsByItself ? "yes" : "no"),
        Setting("disk-reserve", options.DiskReservePercent),
        Setting("scrub-interval", options.ScrubSeconds),
        Setting("scrub-share", options.ScrubSharePercent),
        Setting("compression", options.Compresses ? "yes" : "no"),
        Setting("peer-compression", options.PeerCompression.ToString().ToLowerInvariant()),
        .. OfSecurity(options),
    ];

    /// <summary>The secret itself is nobody's business.</summary>
    private static KeyValuePair<string, string>[] OfSecurity(NodeOptions options) =>
    [
        Setting("tls-cert-file", options.Security.CertificateFile),
        Setting("tls-key-file", options.Security.KeyFile),
        Setting("tls-ca-cert-file", options.Security.AuthorityFile),
        Setting("tls-auth-clients", options.Security.MustClientsShowCertificate ? "yes" : "no"),
        Setting("tls-auth-clients-user", options.Security.LogsInByCertificate ? "CN" : "off"),
        Setting("tls-expected-peer-name", options.Security.ExpectedPeerNames),
        Setting("aclfile", options.Security.UserFile),
        Setting("protected-mode", options.Security.IsProtected ? "yes" : "no"),
    ];

    /// <summary>The flag that keeps a node out of a shard; null: none. A write that a power loss takes back could be the one that has given slots away.</summary>
    public static string? ShardRefusal(NodeOptions options) =>
        !options.IsClusterMode ? "runs without --cluster-mode"
        : options.Durability != Durability.High ? $"runs with --durability {Name(options.Durability)}, but a shard needs high"
        : null;

    /// <summary>The level as the flag spells it.</summary>
    public static string Name(Durability durability) => durability.ToString().ToLowerInvariant();

    /// <inheritdoc cref="Name(Durability)"/>
    public static string Name(ReadLevel level) => level switch
    {
        ReadLevel.Linearizable => "high",
        ReadLevel.LeaderLease => "medium",
        _ => "low",
    };

    /// <summary>The loss that a crash may cause at this level, for the start-up lines.</summary>
    public static string Meaning(Durability durability) => durability switch
    {
        Durability.High => "every +OK is on disk",
        Durability.Medium => "a power failure may cost the last second",
        _ => "a power failure may cost what the system had not written",
    };

    private static KeyValuePair<string, string> Setting(string name, string value) => new(name, value);

    private static KeyValuePair<string, string> Setting(string name, long value) =>
        new(name, value.ToString(CultureInfo.InvariantCulture));
}
