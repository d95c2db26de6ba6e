using System.Collections.Immutable;
using KvNode.Archive.Writing;
using KvNode.Native;
using KvNode.Protocol;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Http;
using KvNode.Storage;

namespace KvNode.Server.Options;

/// <summary>How log lines are written.</summary>
internal enum LogFormat
{
    /// <summary>One line for people: time, level, event number, sentence.</summary>
    Text,

    /// <summary>One JSON object a line, with the values of the sentence as fields.</summary>
    Json,
}

/// <summary>Decides how a follower answers writes and linearizable reads.</summary>
internal enum FollowerReply
{
    /// <summary>Brings them to the leader.</summary>
    Forward,

    /// <summary>Answers <c>-TRY host:port</c>, as the original.</summary>
    Try,

    /// <summary>Answers <c>-MOVED slot host:port</c>, as a Redis Cluster.</summary>
    Moved,
}

/// <summary>Everything a node is started with: parsed and checked (<see cref="Problem"/>). CONFIG SET makes changed copies.</summary>
internal sealed record NodeOptions
{
    /// <summary>Clients need the right to write to a Unix socket. The service's umask would leave it to the node's own user.</summary>
    public const UnixFileMode OwnerAndGroup = (UnixFileMode)0b111_111_000;

    /// <summary>The name of the newest backup in the data directory.</summary>
    public const string DumpFileName = DataFiles.Dump;

    /// <summary>The node runs in another program. It changes nothing of the process, and a fatal error stops only the node.</summary>
    public bool IsGuest { get; init; }

    private const int UnixSocketBytesMax = 107;

    /// <summary><c>--addr</c>.</summary>
    public required ListenAddress Listen { get; init; }

    /// <summary>False: <c>port 0</c>. The node then does not listen on <see cref="Listen"/>.</summary>
    public bool HasTcp { get; init; } = true;

    /// <summary>Further addresses of <c>--addr</c>.</summary>
    public IReadOnlyList<ListenAddress> ListenToo { get; init; } = [];

    /// <summary>Redis's <c>port</c> beside its <c>tls-port</c>; 0: none.</summary>
    public int PlainPort { get; init; }

    /// <summary>The addresses of <see cref="PlainPort"/>. They serve clients without TLS, and no other node.</summary>
    public ListenAddress[] PlainAddresses => PlainPort == 0 ? [] : [.. ListenToo.Prepend(Listen).Select(address => address with { Port = PlainPort })];

    /// <summary><c>--unix-socket</c>; empty for none.</summary>
    public string UnixSocket { get; init; } = "";

    /// <summary><c>unixsocketperm</c> of <c>--config</c>.</summary>
    public UnixFileMode UnixSocketMode { get; init; } = OwnerAndGroup;

    /// <summary><c>--http</c>; null: no web server.</summary>
    public ListenAddress? Http { get; init; }

    /// <summary><c>--balancer-addr</c>; null: none.</summary>
    public ListenAddress? Balancer { get; init; }

    /// <summary>No flag sets it: clients see the data port as they see that of <see cref="Balancer"/>.</summary>
    public bool AppearsAsMaster { get; init; }

    /// <summary><c>--sync-http</c>; null: none.</summary>
    public ListenAddress? SyncHttp { get; init; }

    /// <inheritdoc cref="Sessions.SessionSettings.PortsOfOneAddress"/>
    public int[] PortsOfOneAddress() =>
    [
        .. new[] { Listen, Balancer, Http, SyncHttp }.OfType<ListenAddress>().Concat(ListenToo).Concat(PlainAddresses).GroupBy(static address => address.Port)
            .Where(static port => port.Count() == 1 && !port.First().IsEveryAddress).Select(static port => port.Key),
    ];

    /// <summary><c>--sentinel-addr</c> and what belongs to it.</summary>
    public SentinelOptions Sentinel { get; init; } = new();

    /// <summary>The full path of the file before the flags, or of <c>--config</c>; empty for none.</summary>
    public string ConfigFile { get; init; } = "";

    /// <summary><see cref="ConfigFile"/> has the defaults of a container image, so CONFIG REWRITE leaves it alone.</summary>
    public bool HasOnlyDefaultsFile { get; init; }

    /// <summary>Null unless the command line begins with <c>redis-server</c>.</summary>
    public RedisProcessOptions? AsRedis { get; init; }

    /// <summary>Null: the node writes none of Redis's files.</summary>
    public ExportOptions? Export { get; init; }

    /// <summary>Null: the caller of the parser has not kept it.</summary>
    public StartLine? Line { get; init; }

    /// <summary><c>--http-config</c>.</summary>
    public HttpSettings HttpSettings { get; init; } = HttpSettings.Default;

    /// <summary><c>--advertise</c>: where clients and other nodes reach this one.</summary>
    public required string Advertise { get; init; }

    /// <summary><c>--join</c>: a member to join; null for a node that begins a cluster, or is in one.</summary>
    public string? Join { get; init; }

    /// <summary>No flag sets it: the id that a node keeps when it joins another cluster.</summary>
    public ulong? NewNodeId { get; init; }

    /// <summary>No flag sets it: the members that a node asks in turn with <see cref="Join"/>, after <c>kvnode set-aside</c>.</summary>
    public string[] FurtherMembers { get; init; } = [];

    /// <summary>No flag sets it: the member whose files <c>kvnode set-aside</c> has moved; 0: none.</summary>
    public ulong FormerNodeId { get; init; }

    /// <summary><c>--join</c> with a list, in the place of <see cref="Join"/>.</summary>
    public string[] JoinList { get; init; } = [];

    /// <summary><c>--meet</c>: one node of each shard with commas between them, or <c>wait</c>.</summary>
    public string Meet { get; init; } = "";

    /// <summary><c>--rejoin</c>.</summary>
    public bool Rejoins { get; init; }

    /// <summary><c>--hold-cluster-level</c>; 0: none.</summary>
    public int LevelHold { get; init; }

    /// <summary>An empty directory does not become a cluster at once.</summary>
    public bool HasJoin => Join is not null || JoinList.Length > 0;

    /// <summary>A removed node deletes its state. With a list of only itself it would then begin a second cluster.</summary>
    public bool ForgetsRemoval => Rejoins && JoinList.Length != 1;

    /// <summary><c>--announce</c>; empty for none.</summary>
    public string Announce { get; init; } = "";

    /// <summary>The host by which clients know this node.</summary>
    public string HostForClients => Admin.ClusterCommands.Split(Announce.Length > 0 ? Announce : Advertise).Host;

    /// <summary>The host at which clients reach a further listener of this node.</summary>
    public string HostForClientsOf(ListenAddress further) => further.IsEveryAddress || further.Host == Listen.Host ? HostForClients : further.Host;

    /// <summary><c>--follower</c>.</summary>
    public FollowerReply Follower { get; init; }

    /// <summary><c>--hang-up</c>.</summary>
    public bool HangsUp { get; init; }

    /// <summary><c>--cluster-mode</c>: clients see a Redis Cluster.</summary>
    public bool IsClusterMode { get => field || Meet.Length > 0; init; }

    /// <summary><c>--leader-wait</c>: how long a command waits for a leader.</summary>
    public int LeaderWaitMs { get; init; }

    /// <summary><c>--election-timeout</c>.</summary>
    public int ElectionMs { get; init; }

    /// <summary><c>--replica-priority</c>.</summary>
    public int ReplicaPriority { get; init; } = (int)Limits.ReplicaPriority.Default;

    /// <summary><c>--availability-zone</c>; empty for none.</summary>
    public string Zone { get; init; } = "";

    /// <summary><c>--log-keep</c>: log kept for members that are behind.</summary>
    public long LogKeepBytes { get; init; }

    /// <summary><c>--data</c>: the LMDB store and the snapshots. As typed; relative to the working directory.</summary>
    public required string DataDirectory { get; init; }

    /// <summary><c>--log-dir</c>: the write-ahead log. Equal to the data directory unless set.</summary>
    public required string LogDirectory { get; init; }

    /// <summary><c>--consistency</c>: how fresh a read must be.</summary>
    public ReadLevel Consistency { get; init; }

    /// <summary><c>--durability</c>: when the log is synced.</summary>
    public Durability Durability { get; init; }

    /// <summary><c>--max-value</c>.</summary>
    public int MaxValueBytes { get; init; }

    /// <summary><c>--threads</c>.</summary>
    public int Threads { get; init; }

    /// <summary><c>--max-clients</c>.</summary>
    public int MaxClients { get; init; }

    /// <summary><c>--timeout</c>; 0 means never.</summary>
    public int IdleSeconds { get; init; }

    /// <summary><c>--tcp-keepalive</c>; 0 means never.</summary>
    public int KeepAliveSeconds { get; init; }

    /// <summary><c>--query-buffer</c>.</summary>
    public required int QueryBufferBytes { get; init; }

    /// <summary><c>--client-output-buffer</c>.</summary>
    public required int OutputBufferBytes { get; init; }

    /// <summary>Nobody has set <see cref="QueryBufferBytes"/>. It follows the longest value, as far as the memory allows.</summary>
    public bool FitsQueryBuffer { get; init; }

    /// <summary>The same for <see cref="OutputBufferBytes"/>.</summary>
    public bool FitsOutputBuffer { get; init; }

    /// <summary>The settings of Redis that CONFIG SET has taken because the node behaves so anyway, by name.</summary>
    public ImmutableDictionary<string, string> HoldingSettings { get; init; } = ImmutableDictionary<string, string>.Empty;

    public ReplicaGuards ReplicaGuards { get; init; } = new();

    /// <summary>The most bytes in the buffers of all clients: <c>maxmemory-clients</c>, or the share of the memory.</summary>
    public long AllClientsBytes { get; init; }

    /// <summary>The value of <c>maxmemory-clients</c>.</summary>
    public string AllClientsText { get; init; } = "0";

    /// <summary><c>--snapshots-keep</c>.</summary>
    public int SnapshotsKeep { get; init; }

    /// <summary><c>--backup-to</c> and what belongs to it.</summary>
    public ArchiveOptions Archive { get; init; } = new();

    /// <summary><c>--write-buffer</c>.</summary>
    public int WriteBufferBytes { get; init; }

    /// <summary>The size to which the buffer may grow.</summary>
    public int WriteBufferBytesMax { get; init; }

    /// <summary><c>--memory</c>, or what the system allows.</summary>
    public MemoryPlan Memory { get; init; } = MemoryPlan.Ample;

    /// <inheritdoc cref="MemoryPlan.BoundBytes"/>
    public long MemoryBoundBytes => Memory.BoundBytes(WriteBufferBytes);

    /// <summary><c>--peer-compression</c>.</summary>
    public PeerCompression PeerCompression { get; init; }

    /// <summary><c>--compression</c>.</summary>
    public bool Compresses { get; init; } = true;

    /// <summary><c>--scrub-interval</c>.</summary>
    public int ScrubSeconds { get; init; } = (int)Limits.ScrubSeconds.Default;

    /// <summary><c>--scrub-share</c>.</summary>
    public int ScrubSharePercent { get; init; } = (int)Limits.ScrubSharePercent.Default;

    /// <summary><c>--auto-compact</c>.</summary>
    public bool CompactsByItself { get; init; } = true;

    /// <summary><c>--disk-reserve</c>.</summary>
    public int DiskReservePercent { get; init; } = (int)Limits.DiskReservePercent.Default;

    /// <summary><c>--wal-segment-size</c>.</summary>
    public int WalSegmentBytes { get; init; }

    public PageOptions Pages { get; init; } = new();

    /// <summary><c>--skip-entry</c>; default: none.</summary>
    public EntryId SkippedEntry { get; init; }

    /// <summary><c>--cluster-secret</c>, <c>--tls-cert</c> and what belongs to them.</summary>
    public SecurityOptions Security { get; init; } = SecurityOptions.None;

    /// <summary><c>--enable-debug-command</c>.</summary>
    public bool IsDebugAllowed { get; init; }

    /// <summary><c>--log-level</c>.</summary>
    public LogLevel LogLevel { get; init; }

    /// <summary>The word by which CONFIG SET has chosen <see cref="LogLevel"/>; null: it has not.</summary>
    public string? LogLevelWord { get; init; }

    /// <summary><c>--log-format</c>.</summary>
    public LogFormat LogFormat { get; init; }

    /// <summary>The settings of the cluster among the flags, variables and lines.</summary>
    public WantedSettings Wanted { get; init; } = WantedSettings.None;

    /// <summary>The files that a Redis would load in this node's place.</summary>
    public RedisFileOptions RedisFiles { get; init; } = RedisFileOptions.Default;

    /// <summary>The names of Redis's settings that have no effect.</summary>
    public string[] IgnoredSettings { get; init; } = [];

    /// <summary>Sentences for the log about settings that do less than their writer may expect.</summary>
    public string[] Warnings { get; init; } = [];

    /// <summary>Why no cluster may begin with these lines; null if one may. A node of an existing cluster only has them among its <see cref="Warnings"/>.</summary>
    public string? Objection { get; init; }

    /// <summary>Redis's <c>cluster-enabled yes</c> is set, so a cluster that this node begins waits for slots.</summary>
    public bool HasClusterEnabled { get; init; }

    /// <summary>Whether two paths name one directory, however they are written; symbolic links aside.</summary>
    public static bool IsSameDirectory(string one, string other) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(one)) == Path.TrimEndingDirectorySeparator(Path.GetFullPath(other));

    private static bool IsSameAddress(string one, string other) => one.Equals(other, StringComparison.OrdinalIgnoreCase);

    /// <summary>Makes the directories that are missing.</summary>
    /// <exception cref="CannotCreateException">One cannot be made.</exception>
    public static void CreateDirectories(params ReadOnlySpan<string> directories)
    {
        foreach (var directory in directories)
        {
            try
            {
                _ = PrivateFiles.CreateDirectory(directory);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new CannotCreateException($"cannot make the directory '{directory}': {e.Message}", e);
            }
        }
    }

    public bool IsOwnAddress(string address) => IsSameAddress(address, Advertise) || IsSameAddress(address, Listen.Reachable());

    /// <summary>The contradiction between settings, in words for the person who chose them; null when all is well.</summary>
    public string? Problem()
    {
        Limits.Check();
        var commandBytes = (long)ProtocolLimits.CommandBytesAroundValue + MaxValueBytes;
        if (!FitsQueryBuffer && QueryBufferBytes < commandBytes)
        {
            return $"--query-buffer must be at least --max-value and 1mb more ({commandBytes} bytes)";
        }

        if (!FitsOutputBuffer && OutputBufferBytes < commandBytes)
        {
            return $"--client-output-buffer must be at least --max-value and 1mb more ({commandBytes} bytes)";
        }

        if (Archive is { Location: "", KeyFile.Length: > 0 })
        {
            return "--backup-key-file needs --backup-to: it encrypts only that archive, and there is none";
        }

        if (Sentinel is { Listen: null, Advertise.Length: > 0 })
        {
            return "--sentinel-advertise needs --sentinel-addr: it names that port to clients, and there is none";
        }

        if (Balancer is not null && Follower != FollowerReply.Forward)
        {
            return "--balancer-addr needs --follower forward: every node takes writes at that port";
        }

        if (Rejoins && !HasJoin)
        {
            return "--rejoin needs --join: without it, a removed node would begin a cluster of its own";
        }

        if (Security.HasTlsForClientsOnly && (HasJoin || Meet.Length > 0))
        {
            return "--join and --meet with --tls-cert need --tls-ca or a cluster secret: without both, the node accepts no other node";
        }

        if (!SocketOwner.CanTell && Security is { HasSecret: false, HasTls: false } && (HasJoin || Meet.Length > 0))
        {
            return "--join and --meet need a cluster secret or TLS here: only Linux can tell that the other node belongs to the same user";
        }

        if (UnixSocket.Length > 0 && !PrivateFiles.HasModes)
        {
            return "--unix-socket does not work on Windows, which has no file mode that keeps other users out";
        }

        // Linux has room for so many bytes, the last one zero.
        if (System.Text.Encoding.UTF8.GetByteCount(UnixSocket) > UnixSocketBytesMax)
        {
            return $"--unix-socket: the path is longer than {UnixSocketBytesMax} bytes";
        }

        return IsClusterMode && HttpSettings.Database > 0 ? "--cluster-mode has database 0 only, and --http-config names another one" : Security.Problem();
    }
}
