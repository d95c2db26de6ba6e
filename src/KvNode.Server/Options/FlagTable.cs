using System.CommandLine;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Server.Http;
using KvNode.Storage;

namespace KvNode.Server.Options;

/// <summary>The flags of a node: one row for each. The parser, the variables, the help and the completion follow from the rows.</summary>
internal sealed class FlagTable
{
    private readonly List<ISetting> _settings = [];
    private readonly List<Func<NodeOptions, ParseResult, NodeOptions>> _takes = [];
    private readonly FlagSources _sources;
    private readonly SettingFiles _files;

    // The heading of the rows that the constructor is adding.
    private readonly string _group;

    public FlagTable(FlagSources sources, SettingFiles files)
    {
        _sources = sources;
        _files = files;

        _group = "General";
        Config = Add<string>("--config", "FILE", "",
            "File with one flag and its value a line, or a `redis.conf`. A flag on the command line and its variable win over the file.", ValueParsers.Text,
            static (options, value) => options with { ConfigFile = string.IsNullOrEmpty(value) ? "" : Path.GetFullPath(value) });
        Data = Add<string>("--data", "DIR", "data",
            "Directory of the store and its backups; created if missing.", ValueParsers.Path);
        LogDirectory = Add<string>("--log-dir", "DIR", "",
            "Directory of the Raft log; without it, that of `--data`. Its `snapshots` is a link to the backups.", ValueParsers.Text);
        AddLogLines();

        _group = "Addresses";
        Address = Add<ListenAddress[]>("--addr", "HOST:PORT", $"127.0.0.1:{ListenAddress.DefaultPort}",
            "Address to listen on; `:4920` or `*:4920` is all interfaces. It may be given more than once: other nodes then know the first.",
            ListenAddress.TryParseAll, repeats: true);
        _ = Add<string>("--unix-socket", "PATH", "",
            "Unix socket to listen on too, for this machine's users in the node's group.", ValueParsers.Text,
            static (options, value) => options with { UnixSocket = value ?? "" });
        (Http, HttpConfig) = AddHttp();
        Advertise = Add<string>("--advertise", "HOST:PORT", "",
            "The address at which other nodes reach this one; without it, `--addr`, or for all addresses this machine's entry in `--join`.", ValueParsers.OptionalAddress);
        AddAnnounced();

        _group = "Membership";
        Join = AddJoin();
        AddPlacement();

        _group = "Replication";
        AddPromises();

        _group = "Clients";
        AddConnections();
        MaxValue = AddSize("--max-value", CommandLimits.ValueBytes, "Longest value, at most 512mb.", static (options, value) => options with { MaxValueBytes = value });
        QueryBuffer = AddSize("--query-buffer", Limits.QueryBufferBytes,
            "Longest command, and most unread input of one client; 1mb more than `--max-value` at least.");
        OutputBuffer = AddSize("--client-output-buffer", Limits.OutputBufferBytes,
            "Most unsent replies of one client in memory before it is closed; 1mb more than `--max-value` at least.");

        _group = "Memory and storage";
        (Memory, WriteBuffer) = AddMemory();
        AddStorage();
        Compression = AddCompression();

        _group = "Continuous backup";
        (BackupKey, BackupAddressing) = AddArchive();

        _group = "Security";
        AddSecurity();

        _group = "Export of a snapshot";
        SnapshotFile = Add<string>("--parse-snapshot", "FILE", "",
            "Write a snapshot's `state.bin` (`-`: standard input) as commands to standard output.", ValueParsers.Text);
        SnapshotFormat = AddChoice("--snapshot-format", [("auto", SnapshotDialect.Auto), ("kvnode", SnapshotDialect.KvNode), ("bitraft", SnapshotDialect.Bitraft)], "auto",
            "Program that wrote the snapshot, for files whose content does not tell.");
        Slots = Add<SlotSet?>("--slots", "RANGES", "", "With `--parse-snapshot`: only the keys of these slots, such as `0-5460,7000`.", ValueParsers.Slots);
    }

    /// <summary>In the order of the help.</summary>
    public IReadOnlyList<ISetting> Settings => _settings;

    public Setting<string> Config { get; }

    public Setting<ListenAddress[]> Address { get; }

    public Setting<ListenAddress?> Http { get; }

    public Setting<HttpSettings?> HttpConfig { get; }

    public Setting<string> Data { get; }

    public Setting<string> LogDirectory { get; }

    public Setting<string> Advertise { get; }

    public Setting<string[]> Join { get; }

    public Setting<int> MaxValue { get; }

    public Setting<int> QueryBuffer { get; }

    public Setting<int> OutputBuffer { get; }

    public Setting<MemoryLimit?> Memory { get; }

    public Setting<int> WriteBuffer { get; }

    public Setting<bool> Compression { get; }

    public Setting<string> BackupKey { get; }

    public Setting<S3Addressing> BackupAddressing { get; }

    public Setting<string> SnapshotFile { get; }

    public Setting<SnapshotDialect> SnapshotFormat { get; }

    public Setting<SlotSet?> Slots { get; }

    /// <summary>Adds the value of each row that names its own property.</summary>
    public NodeOptions Fill(NodeOptions options, ParseResult result) => _takes.Aggregate(options, (filled, take) => take(filled, result));

    private void AddLogLines()
    {
        _ = AddChoice("--log-level", [("debug", LogLevel.Debug), ("info", LogLevel.Information), ("warning", LogLevel.Warning), ("error", LogLevel.Error)], "info",
            "Lowest log level that is written.", static (options, value) => options with { LogLevel = value });
        _ = AddChoice("--log-format", [("text", LogFormat.Text), ("json", LogFormat.Json)], "text",
            "Format of the log lines on standard error.", static (options, value) => options with { LogFormat = value });
    }

    private void AddConnections()
    {
        _ = AddNumber("--max-clients", Limits.Clients, "Maximum connections; further ones get an error.",
            static (options, value) => options with { MaxClients = value });
        _ = Add<int>("--threads", "N|auto", "auto", "I/O threads for clients; `auto` is half of the CPUs that the process may use, from 1 to 8.",
            ValueParsers.NumberOrAuto(Limits.Threads), static (options, value) => options with { Threads = value });
        _ = AddNumber("--timeout", CommandLimits.IdleSeconds,
            "Seconds after which an idle client is closed; 0 is never.", static (options, value) => options with { IdleSeconds = value });
        _ = AddNumber("--tcp-keepalive", CommandLimits.KeepAliveSeconds,
            "Seconds of silence before a client's machine is probed; 0 is never.", static (options, value) => options with { KeepAliveSeconds = value });
    }

    /// <summary>The flags that decide how the node works with others, and what its replies promise.</summary>
    private void AddPromises()
    {
        _ = AddChoice("--follower", [("forward", FollowerReply.Forward), ("try", FollowerReply.Try), ("moved", FollowerReply.Moved)], "forward",
            "A follower forwards writes and linearizable reads to the leader, or rejects them with `-TRY` or `-MOVED`.",
            static (options, value) => options with { Follower = value });
        AddSwitch("--cluster-mode", "false",
            "For shards and clients of Redis Cluster: `CLUSTER` answers. Without `spread-keys`, the data port has database 0 only. `--follower` decides what followers do.",
            static (options, value) => options with { IsClusterMode = value });
        _ = AddNumber("--leader-wait", Limits.LeaderWaitMilliseconds,
            "Milliseconds that a command waits for a leader to be elected, or for a quorum to store its write.", static (options, value) => options with { LeaderWaitMs = value });
        AddSwitch("--hang-up", "false",
            "A node that sends a client to another node closes the connection without an error such as `-CLUSTERDOWN`. Celery needs this.",
            static (options, value) => options with { HangsUp = value });
        _ = AddNumber("--election-timeout", Limits.ElectionMilliseconds,
            "Milliseconds without a heartbeat before an election starts; twice as long at most.",
            static (options, value) => options with { ElectionMs = value });
        _ = AddSize("--log-keep", Limits.LogKeepBytes,
            "Raft log kept for lagging members; beyond it they get a snapshot. For those that are being served it may grow to twice this, or by the size of the state.",
            static (options, value) => options with { LogKeepBytes = value });
        _ = AddChoice("--peer-compression", [("auto", PeerCompression.Auto), ("always", PeerCompression.Always), ("never", PeerCompression.Never)], "auto",
            "Compresses the writes that members send each other, with LZ4. `auto` does so between zones, or beyond a round trip of 0.5 ms. `never` at either end wins.",
            static (options, value) => options with { PeerCompression = value });
        _ = AddChoice("--consistency", [("low", ReadLevel.Local), ("medium", ReadLevel.LeaderLease), ("high", ReadLevel.Linearizable)], "high",
            "Reads are local and possibly stale, rely on the leader's lease, or are linearizable by a quorum.",
            static (options, value) => options with { Consistency = value });
        _ = AddChoice("--durability", [("low", Durability.Low), ("medium", Durability.Medium), ("high", Durability.High)], "high",
            "When the Raft log is fsynced: left to the OS, every second, before every `+OK`.",
            static (options, value) => options with { Durability = value });
    }

    private void AddPlacement()
    {
        _ = AddNumber("--replica-priority", Limits.ReplicaPriority, "The voter with the lowest number is preferred as the leader. With 0 a node leads only if no other can.",
            static (options, value) => options with { ReplicaPriority = value });
        _ = Add<string>("--availability-zone", "NAME", "", "This node's zone, which `INFO` and `HELLO` tell clients.", ValueParsers.Zone,
            static (options, value) => options with { Zone = value ?? "" });
    }

    private Setting<bool> AddCompression() =>
        Add<bool>("--compression", "[true|false]", "true",
            "Compresses strings and JSON documents from 2 KB on in the store, with LZ4. With `false`, compressed values stay readable.",
            ValueParsers.TrueOrFalse, static (options, value) => options with { Compresses = value }, alone: "true");

    /// <summary>The flags for clients that ask a node where the others are.</summary>
    private void AddAnnounced()
    {
        _ = Add<string>("--announce", "HOST:PORT", "",
            "The address that Sentinel, `ROLE`, `CLUSTER` and redirects tell clients for this node; without it, `--advertise`.", ValueParsers.Announced,
            static (options, value) => options with { Announce = value ?? "" });
        _ = Add<ListenAddress?>("--balancer-addr", "HOST:PORT", "",
            "Address for clients behind a TCP load balancer. There every node appears as a writable master, and reaches all shards.", ListenAddress.TryParseOptional,
            static (options, value) => options with { Balancer = value });
        _ = Add<ListenAddress?>("--sentinel-addr", "HOST:PORT", "",
            "Address for clients of Redis Sentinel. It needs no password, shows no data and changes nothing.", ListenAddress.TryParseOptional,
            static (options, value) => options with { Sentinel = options.Sentinel with { Listen = value } });
        _ = Add<string>("--sentinel-advertise", "HOST:PORT", "",
            "The address at which clients reach `--sentinel-addr`, if a port mapping changes it.", ValueParsers.OptionalAddress,
            static (options, value) => options with { Sentinel = options.Sentinel with { Advertise = value ?? "" } });
        _ = Add<string>("--sentinel-name", "NAME", "",
            "Name under which this node's `SENTINEL MASTERS` lists the cluster, beside `mymaster`. It may be given more than once.", SentinelOptions.TryParseNames,
            static (options, value) => options with { Sentinel = options.Sentinel with { Names = value ?? "" } }, repeats: true);
    }

    private (Setting<ListenAddress?> Address, Setting<HttpSettings?> Settings) AddHttp()
    {
        var address = Add<ListenAddress?>("--http", "HOST:PORT", "",
            "Address for HTTP: commands as in Webdis, health and metrics. Without it there is no web server.", ListenAddress.TryParseOptional);
        var settings = Add<HttpSettings?>("--http-config", "FILE", "",
            "Settings of the HTTP port: a `webdis.json`. Its address counts if `--http` is not set.",
            (string path, out HttpSettings? value) => HttpSettingsFile.TryRead(path, out value, _files.ReadText));
        _ = Add<ListenAddress?>("--sync-http", "HOST:PORT", "",
            "Address for redis-GunYu's HTTP interface, which controls the jobs of `sync-pairs` and of `REPLICAOF`.", ListenAddress.TryParseOptional,
            static (options, value) => options with { SyncHttp = value });
        return (address, settings);
    }

    private (Setting<MemoryLimit?> Limit, Setting<int> WriteBuffer) AddMemory() => (
        Add<MemoryLimit?>("--memory", "SIZE", "",
            "Memory that the node may use; without it, the limit of its container or the machine's memory. 30% is a share of that.", ValueParsers.Memory),
        AddSize("--write-buffer", Limits.WriteBufferBytes,
            "Writes held in memory before they are flushed into the store. The default is smaller with less than 1536mb of memory, and grows on a slow disk."));

    private void AddSecurity()
    {
        Row("--cluster-secret", "SECRET",
            "Secret that all nodes of a cluster know. Other users can see it on a command line: use the variable or a file instead.",
            static (security, value) => security with { Secret = value });
        Row("--cluster-secret-file", "FILE",
            "File that holds the cluster's secret, or two on two lines; SIGHUP reads it again. "
            + "Without a secret and TLS nodes deal only with nodes of the same user on the same machine.",
            static (security, value) => security with { SecretFile = value });
        Row("--tls-cert", "FILE", "This node's certificate, PEM; then the port serves TLS, to clients too.",
            static (security, value) => security with { CertificateFile = value });
        Row("--tls-key", "FILE", "Private key of the certificate, PEM.", static (security, value) => security with { KeyFile = value });
        Row("--tls-ca", "FILE", "Root or intermediate CAs of nodes and clients, PEM. Without it, peers need a cluster secret and a CA of the system.",
            static (security, value) => security with { AuthorityFile = value });
        Row("--requirepass", "PASSWORD", "Password of the user `default`. A new one applies once most voters have it. `CONFIG SET requirepass` changes it at once.",
            static (security, value) => security with { Password = value });
        Row("--acl-file", "FILE", "Users, one a line: `user NAME RULE`. An edited line applies once most voters have it, or at once by `ACL LOAD`.",
            static (security, value) => security with { UserFile = value });
        AddSwitch("--tls-require-client-cert", "false", "Clients must present a certificate signed by `--tls-ca` (mTLS), on all ports.",
            static (options, value) => options with { Security = options.Security with { MustClientsShowCertificate = value } });
        _ = Add<string>("--tls-auth-clients-user", "CN|off", "off", "With `CN`, a client's certificate logs it in as the user that its common name names.",
            ValueParsers.UserField, static (options, value) => options with { Security = options.Security with { LogsInByCertificate = value == "CN" } });
        _ = Add<string>("--tls-expected-peer-name", "NAMES", "",
            "A certificate is a node's only if it has one of these names, with blanks between them. It then need not name its host.",
            ValueParsers.PeerNames, static (options, value) => options with { Security = options.Security with { ExpectedPeerNames = value ?? "" } });
        AddSwitch("--enable-debug-command", "false", "Lets clients use `DEBUG`, which is for tests.",
            static (options, value) => options with { IsDebugAllowed = value });
        AddSwitch("--protected-mode", "true", "While the user `default` has no password, only local clients are served; at a wildcard address, only over loopback.",
            static (options, value) => options with { Security = options.Security with { IsProtected = value } });

        void Row(string flag, string value, string meaning, Func<SecurityOptions, string, SecurityOptions> take) =>
            _ = Add<string>(flag, value, "", meaning, ValueParsers.NotEmpty, (options, text) => options with { Security = take(options.Security, text ?? "") });
    }

    /// <returns>The flags that tools take too.</returns>
    private (Setting<string> KeyFile, Setting<S3Addressing> Addressing) AddArchive()
    {
        _ = Add<string>("--backup-to", "DIR", "",
            "Directory or `s3://bucket/prefix` for continuous backup: full backups and the log. All nodes get the same.", ValueParsers.ArchiveLocation,
            static (options, value) => options with { Archive = options.Archive with { Location = value ?? "" } });
        _ = AddNumber("--backup-every", Limits.BackupSeconds, "Seconds from one full backup in `--backup-to` to the next.",
            static (options, value) => options with { Archive = options.Archive with { EverySeconds = value } });
        _ = AddNumber("--backup-keep-days", Limits.BackupKeepDays, "Days of point-in-time recovery in `--backup-to`; 0 is forever.",
            static (options, value) => options with { Archive = options.Archive with { KeepDays = value } });
        var keyFile = Add<string>(BackupKeyFile.Flag, "FILE", "",
            "File with a key of 64 hex digits that encrypts `--backup-to`. Keys on further lines only decrypt; SIGHUP reads it again.", ValueParsers.NotEmpty,
            static (options, value) => options with { Archive = options.Archive with { KeyFile = value ?? "" } });
        var addressing = AddChoice("--backup-addressing", [("auto", S3Addressing.Auto), ("path", S3Addressing.Path), ("virtual", S3Addressing.Virtual)], "auto",
            "S3 requests name the bucket in the path, or in the host name. `auto` follows `addressing_style` of the AWS profile.",
            static (options, value) => options with { Archive = options.Archive with { Addressing = value } });
        return (keyFile, addressing);
    }

    private void AddStorage()
    {
        _ = AddNumber("--snapshots-keep", Limits.SnapshotsKeep, "Snapshots kept; older ones are removed.",
            static (options, value) => options with { SnapshotsKeep = value });
        _ = AddSize("--wal-segment-size", Limits.WalSegmentBytes, "Size of one segment of the Raft log. The first ones are smaller: they double from 1mb.",
            static (options, value) => options with { WalSegmentBytes = value });
        _ = AddChoice("--flush-bridges", [("auto", BridgeMode.Auto), ("always", BridgeMode.Always), ("never", BridgeMode.Never)], "auto",
            "On ext4 and XFS, a flush merges nearby writes by rewriting the pages between them. `auto` does so while the disk is short of IOPS.",
            static (options, value) => options with { Pages = options.Pages with { Bridges = value } });
        AddSwitch("--flush-extents", "true", "A flush fills the emptiest parts of the store file, so that its writes are neighbors.",
            static (options, value) => options with { Pages = options.Pages with { UsesExtents = value } });
        _ = Add("--store-slack", "PERCENT", $"{Limits.StoreSlackPercent.Default}",
            $"Free space that the store file may take while the disk is short of IOPS: 0 to {Limits.StoreSlackPercent.Max} percent of its live pages.",
            ValueParsers.Percent(Limits.StoreSlackPercent), static (options, value) => options with { Pages = options.Pages with { SlackPercent = value } });
        AddSwitch("--auto-compact", "true", "The node compacts its store by itself when that frees most of the file, one member at a time.",
            static (options, value) => options with { CompactsByItself = value });
        _ = Add("--disk-reserve", "PERCENT", $"{Limits.DiskReservePercent.Default}",
            $"The last part of the store's disk, which only deletions may use: 0 to {Limits.DiskReservePercent.Max} percent of the disk, or of 10 GiB if it is larger.",
            ValueParsers.Percent(Limits.DiskReservePercent), static (options, value) => options with { DiskReservePercent = value });
        _ = AddNumber("--scrub-interval", Limits.ScrubSeconds, "Seconds from one pass of the scrub to the next. The first pass follows the start; 0 is none.",
            static (options, value) => options with { ScrubSeconds = value });
        _ = Add("--scrub-share", "PERCENT", $"{Limits.ScrubSharePercent.Default}", "The part of its time in which a pass of the scrub uses a CPU or the disk: 1 to 100 percent.",
            ValueParsers.Percent(Limits.ScrubSharePercent), static (options, value) => options with { ScrubSharePercent = value });
        _ = Add<EntryId>("--skip-entry", "INDEX@TERM", "",
            "Log entry to skip, when a bug crashes every node at that entry. All nodes need the flag.", ValueParsers.Entry,
            static (options, value) => options with { SkippedEntry = value });
    }

    private Setting<string[]> AddJoin()
    {
        var join = Add<string[]>("--join", "HOST:PORT,...", "",
            "The same list on all nodes, which form one cluster. Or any one member, or `wait` to be added by one. Without it, an empty directory bootstraps a new cluster.",
            ValueParsers.JoinTargets, static (options, value) => options with { Join = value is [var one] ? one : null, JoinList = value is [_, _, ..] ? value : [] });
        AddSwitch("--rejoin", "false",
            "A node that starts as a removed member joins as a new one. It keeps its former files until it is back in that cluster. "
            + "A drained shard that starts with a list in `--meet` meets the others again.",
            static (options, value) => options with { Rejoins = value });
        _ = Add<string[]>("--meet", "HOST:PORT,...", "",
            "One node of each shard, the same list on all nodes. An empty cluster serves no keys until it has met them, which it does by itself. "
            + "With `wait` it waits for `CLUSTER MEET`, as a new node of Redis Cluster does. It implies `--cluster-mode`.",
            ValueParsers.MeetTargets, static (options, value) => options with { Meet = string.Join(',', value) });
        _ = Add<int>("--hold-cluster-level", "N", "0",
            "Keeps the cluster level from rising above this one, so that you can roll back an upgrade. Release 1.6.0 has level 7, which is the lowest; 0 is no hold.",
            ValueParsers.LevelHold, static (options, value) => options with { LevelHold = value });
        return join;
    }

    /// <param name="take">Puts the value into the options; null: <see cref="FlagValues.ToOptions"/> does, because it needs other settings too.</param>
    private Setting<T> Add<T>(
        string flag, string value, string defaultText, string meaning, ValueParser<T> parse, Func<NodeOptions, T, NodeOptions>? take = null,
        string? alone = null, bool repeats = false)
    {
        var setting = new Setting<T>(flag, value, defaultText, meaning, parse, _sources.ValueOf) { Group = _group, Alone = alone, Repeats = repeats };
        _settings.Add(setting);
        if (take is not null)
        {
            _takes.Add((options, result) => take(options, setting.ValueIn(result)!));
        }

        return setting;
    }

    private Setting<int> AddSize(string flag, Bounds bounds, string meaning, Func<NodeOptions, int, NodeOptions>? take = null) =>
        Add(flag, "SIZE", ValueParsers.SizeText(bounds.Default), meaning, ValueParsers.Size(bounds), take);

    private Setting<int> AddNumber(string flag, Bounds bounds, string meaning, Func<NodeOptions, int, NodeOptions> take) =>
        Add(flag, "N", $"{bounds.Default}", meaning, ValueParsers.Number(bounds), take);

    private Setting<T> AddChoice<T>(string flag, (string Word, T Value)[] choices, string defaultText, string meaning, Func<NodeOptions, T, NodeOptions>? take = null) =>
        Add(flag, string.Join('|', choices.Select(static choice => choice.Word)), defaultText, meaning,
            (string text, out T value) => ValueParsers.OneOf(text, out value, choices), take);

    private void AddSwitch(string flag, string defaultText, string meaning, Func<NodeOptions, bool, NodeOptions> take) =>
        _ = Add<bool>(flag, "[true|false]", defaultText, meaning, ValueParsers.TrueOrFalse, take, alone: "true");
}
