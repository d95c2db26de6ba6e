using System.Collections.Immutable;
using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Protocol.Client;
using KvNode.Scripts;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Settings;

/// <summary>The settings that belong to the cluster, as they are at one index of the log. It never changes.</summary>
/// <remarks>A default is a part of the log's meaning: another one needs a new cluster level. PERSISTED, in
/// <see cref="KeyspaceView.SystemDatabase"/>:
/// <code>
/// 'c'  -> for each setting that has not its default, each of Idle, and each namespace: name, blank, value, line feed
/// </code></remarks>
internal sealed record ClusterSettings
{
    public const string CollectionOrderName = "collection-order";
    public const string DatabasesName = "databases";
    public const string ForeignPasswordName = "masterauth";
    public const string SpreadKeysName = "spread-keys";

    public static ClusterSettings Default { get; } = new();

    /// <summary>A new cluster stores these when it begins.</summary>
    public static ClusterSettings OfNewCluster { get; } = new() { HasRedisOrder = true };

    private static ClusterSetting LatencyTracking { get; } = ClusterSetting.YesOrNo(
        "latency-tracking", "Whether nodes record command latencies for `INFO latencystats`, `LATENCY HISTOGRAM` and the metrics.",
        static settings => settings.TracksLatency ? "yes" : "no", static (settings, value) => settings with { TracksLatency = value == "yes" });

    private static ClusterSetting OutputLimitsRow { get; } = new(
        ClassLimits.Name, "Unsent replies at which a client of the class `normal` or `pubsub` is closed, as in Redis. `--client-output-buffer` also holds.",
        static settings => settings.ChosenOutputLimits?.ToString() ?? "",
        static (settings, text) => settings.OutputLimits.Change(text) is var (limits, problem) && limits is not null
            ? (settings with { ChosenOutputLimits = limits }, "") : (null, problem));

    /// <summary>PERSISTED. In the order of <see cref="XInfoFields"/>.</summary>
    private static string[] XInfoWords { get; } = ["used", "all", "oldest"];

    /// <summary>PERSISTED. In the order of <see cref="ScriptSlotRule"/>.</summary>
    private static string[] ScriptSlotWords { get; } = ["unset", "strict", "loose"];

    /// <summary>PERSISTED. The languages of search.</summary>
    public static string[] SearchLanguages { get; } = ("english arabic armenian basque catalan danish dutch finnish french german greek hindi hungarian indonesian "
        + "irish italian malay norwegian portuguese romanian russian spanish swedish turkish chinese japanese korean thai").Split(' ');

    /// <summary>One row a setting.</summary>
    public static IReadOnlyList<ClusterSetting> Rows { get; } =
    [
        ClusterSetting.Number(
            "work-budget", CommandLimits.WorkBudgetMs,
            "Work that one write, script or transaction may do, in about the milliseconds that Redis takes for it. Each also allows 224 KiB of memory.",
            static settings => settings.WorkBudgetMs, static (settings, value) => settings with { WorkBudgetMs = value }) with { Level = Since.MeteredWrites },
        ClusterSetting.Number(
            "script-steps", CommandLimits.ScriptSteps, "Steps that one script may take. About 100 million take a second.",
            static settings => settings.ScriptSteps, static (settings, value) => settings with { ScriptSteps = value }),
        ClusterSetting.Memory(
            "script-memory", CommandLimits.ScriptMemoryBytes, "Bytes that one script may have in use.",
            static settings => settings.ScriptMemoryBytes, static (settings, value) => settings with { ScriptMemoryBytes = value }),
        ClusterSetting.Word(
            "script-slots", ScriptSlotWords,
            "In a shard, `strict` gives a function or a script with a shebang [one slot](shards.md#scripts), as Redis does. "
            + "`loose` allows all slots of the shard, and so does `unset`, with a warning. The first `CLUSTER MEET` turns `unset` into `strict`.",
            static settings => ScriptSlotWords[(int)settings.ScriptSlots],
            static (settings, value) => settings with { ScriptSlots = (ScriptSlotRule)Array.IndexOf(ScriptSlotWords, value) }) with { Level = Since.ShardRefusals },
        ClusterSetting.Number(
            DatabasesName, StoreLimits.Databases, StoreLimits.DatabasesMax,
            "The number of [databases](commands.md#types-and-databases), 16 to 16,384. It never shrinks. As in Redis, `CONFIG SET` cannot change it.",
            static settings => settings.Databases,
            static (settings, value) => settings with { Databases = Math.Max(settings.Databases, (int)value) }) with { Level = Since.ManyDatabases, IsImmutable = true },
        ClusterSetting.Memory(
            "maxmemory", 0, long.MaxValue, "Bytes that the live keys and values may take; 0 is no limit. Beyond it, writes that need space get Redis's `-OOM`.",
            static settings => settings.MaxMemoryBytes, static (settings, value) => settings with { MaxMemoryBytes = value }),
        ClusterSetting.Word(
            "maxmemory-policy", EvictionPolicy.Names,
            "`noeviction` deletes no keys beyond `maxmemory`. The `volatile` policies delete only keys that expire. "
            + "The order is by last use (`lru`), frequency (`lfu`), expiry (`ttl`) or random.",
            static settings => settings.Policy.Name,
            static (settings, value) => settings with { Policy = EvictionPolicy.Find(value)! }),
        ClusterSetting.Number(
            "slowlog-log-slower-than", -1, long.MaxValue, "Microseconds that a command runs before `SLOWLOG` shows it; -1 is never.",
            static settings => settings.SlowLogMicroseconds, static (settings, value) => settings with { SlowLogMicroseconds = value }),
        ClusterSetting.Number(
            "slowlog-max-len", 0, long.MaxValue, "Commands that `SLOWLOG` remembers on each node.",
            static settings => settings.SlowLogLength, static (settings, value) => settings with { SlowLogLength = value }),
        ClusterSetting.Number(
            "commandlog-execution-slower-than", -1, long.MaxValue, "Valkey's name of `slowlog-log-slower-than`.",
            static settings => settings.SlowLogMicroseconds,
            static (settings, value) => settings with { SlowLogMicroseconds = value }) with { Level = Since.Diagnostics, IsAlias = true },
        ClusterSetting.Number(
            "commandlog-slow-execution-max-len", 0, long.MaxValue, "Valkey's name of `slowlog-max-len`.",
            static settings => settings.SlowLogLength, static (settings, value) => settings with { SlowLogLength = value }) with { Level = Since.Diagnostics, IsAlias = true },
        ClusterSetting.Number(
            "commandlog-request-larger-than", -1, long.MaxValue, "Bytes of a command from which `COMMANDLOG` shows it as `large-request`; -1 is never.",
            static settings => settings.LargeRequestBytes, static (settings, value) => settings with { LargeRequestBytes = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "commandlog-large-request-max-len", 0, long.MaxValue, "Large requests that `COMMANDLOG` remembers on each node.",
            static settings => settings.LargeRequestsLength, static (settings, value) => settings with { LargeRequestsLength = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "commandlog-reply-larger-than", -1, long.MaxValue, "Bytes of a reply from which `COMMANDLOG` shows its command as `large-reply`; -1 is never.",
            static settings => settings.LargeReplyBytes, static (settings, value) => settings with { LargeReplyBytes = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "commandlog-large-reply-max-len", 0, long.MaxValue, "Large replies that `COMMANDLOG` remembers on each node.",
            static settings => settings.LargeRepliesLength, static (settings, value) => settings with { LargeRepliesLength = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "latency-monitor-threshold", 0, long.MaxValue, "Milliseconds that an event takes before `LATENCY` records it; 0 is never.",
            static settings => settings.LatencyMilliseconds, static (settings, value) => settings with { LatencyMilliseconds = value }),
        LatencyTracking,
        new ClusterSetting(
            "latency-tracking-info-percentiles", "The percentiles that `INFO latencystats` shows.",
            static settings => settings.LatencyPercentiles,
            static (settings, text) => Percentiles.Parse(text) is var (percents, problem) && percents is not null
                ? (settings with { LatencyPercentiles = percents }, "") : (null, problem)) { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "acllog-max-len", 0, long.MaxValue, "Entries that `ACL LOG` keeps on each node. It never keeps more than 10,000.",
            static settings => settings.AccessLogLength, static (settings, value) => settings with { AccessLogLength = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Number(
            "tracking-table-max-keys", 0, long.MaxValue,
            "Keys that each node remembers for `CLIENT TRACKING`; with 0 only its memory limits them. Clients must forget the oldest key beyond it.",
            static settings => settings.TrackedKeysMax, static (settings, value) => settings with { TrackedKeysMax = value }) with { Level = Since.Diagnostics },
        ClusterSetting.Memory(
            "repl-backlog-size", 1, long.MaxValue,
            "Bytes of the newest writes that each node keeps in memory for plain Redis replicas, while there are some and for an hour after. "
            + "The default is less with little memory. A replica that lacks more gets a full sync.",
            static settings => settings.ReplicaBacklogBytes, static (settings, value) => settings with { ReplicaBacklogBytes = value }),
        ClusterSetting.Memory(
            "slot-move-rate", 0, long.MaxValue, "Bytes a second that this shard sends when it moves slots, also in a running move; 0 is no limit.",
            static settings => settings.SlotMoveRate, static (settings, value) => settings with { SlotMoveRate = value }) with { Level = Since.Shards },
        new(
            "loose-keys", "Prefixes such as `cache:*`, whose writes the balancer port may [split over shards](../shards.md#loose-keys).",
            static settings => settings.LooseKeys.Text,
            static (settings, text) => text.Length <= CommandLimits.SettingTextMax && PrefixList.Parse(text) is { } prefixes
                ? (settings with { LooseKeys = prefixes }, "")
                : (null, PrefixList.Problem))
        {
            Level = Since.Front,
        },
        new(
            SpreadKeysName, "Prefixes such as `session:*`, whose keys are [spread over shards](../shards.md#spread-keys). All other keys stay on the anchor shard.",
            static settings => settings.SpreadKeys.Text,
            static (settings, text) => text.Length <= CommandLimits.SettingTextMax && PrefixList.Parse(text) is { } prefixes
                ? (settings with { SpreadKeys = prefixes.Canonical() }, "")
                : (null, PrefixList.Problem))
        {
            Level = Since.Front,
        },
        ClusterSetting.YesOrNo(
            "spread-leaders", "Whether this shard's leadership moves to a member on a host with fewer leaders.",
            static settings => settings.SpreadsLeaders ? "yes" : "no",
            static (settings, value) => settings with { SpreadsLeaders = value == "yes" }) with { Level = Since.LeaderControl },
        ClusterSetting.OfFlag(
            "timeout", CommandLimits.IdleSeconds, "Seconds after which an idle client is closed; 0 is never. Until it is set, `--timeout` decides.",
            static settings => settings.IdleSeconds, static (settings, value) => settings with { IdleSeconds = value }),
        ClusterSetting.OfFlag(
            "tcp-keepalive", CommandLimits.KeepAliveSeconds,
            "Seconds of silence before the machine of a new client is probed; 0 is never. Until it is set, `--tcp-keepalive` decides.",
            static settings => settings.KeepAliveSeconds, static (settings, value) => settings with { KeepAliveSeconds = value }),
        OutputLimitsRow,
        new ClusterSetting(
            "notify-keyspace-events", "Classes of keyspace notifications, in Redis's letters; empty for none.",
            static settings => KeyEventText.Write(settings.KeyEvents),
            static (settings, text) => KeyEventText.Parse(text) is { } kinds
                ? (settings with { KeyEvents = kinds }, "") : (null, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")),
        ClusterSetting.Word(
            "xinfo-fields", XInfoWords,
            "With `used`, `XINFO` has the fields of Redis 7.4, and those of `IDMP` and `XNACK` where they were used. "
            + "`all` is the form of Redis 8.8, and `oldest` that of Redis 7.0.",
            static settings => XInfoWords[(int)settings.XInfoFields],
            static (settings, value) => settings with { XInfoFields = (XInfoFields)Array.IndexOf(XInfoWords, value) }) with { Level = Since.ClientSettings },
        ClusterSetting.Word(
            "redis-version", ["7.4", "8.8"],
            "The Redis that the cluster [answers as](../clients.md#answer-as-redis-8), in `INFO`, `HELLO` and scripts. With `8.8`, `xinfo-fields used` acts as `all`.",
            static settings => settings.AnswersAsRedis8 ? "8.8" : "7.4",
            static (settings, value) => settings with { AnswersAsRedis8 = value == "8.8" }) with { Level = Since.RedisVersionSetting },
        ClusterSetting.Word(
            CollectionOrderName, ["redis", "bytes"],
            "The [order](commands.md#order-of-members) in which small hashes, sets and sorted sets list their members: as in Redis, or by their bytes.",
            static settings => settings.HasRedisOrder ? "redis" : "bytes",
            static (settings, value) => settings with { HasRedisOrder = value == "redis" }) with { Level = Since.CollectionOrder },
        ClusterSetting.Word(
            "search-default-language", SearchLanguages, "The [language](search.md#languages) of a new search index whose `FT.CREATE` names none.",
            static settings => settings.SearchLanguage, static (settings, value) => settings with { SearchLanguage = value }) with { Level = Since.SearchOptions },
        .. ModuleSettings.Rows,
        new ClusterSetting(
            "requirepass", "Password of the user `default`; without one, protected mode serves only local clients. Only its hash is kept.",
            static settings => settings.Password, static (settings, text) => (settings with { Password = PasswordRule(text) }, "")),
        ClusterSetting.Word(
            "acl-pubsub-default", ["allchannels", "resetchannels"], "The channels that a new user or selector has, and a user after the rule `reset`.",
            static settings => settings.GrantsAllChannels ? "allchannels" : "resetchannels",
            static (settings, value) => settings with { GrantsAllChannels = value == "allchannels" }) with { Level = Since.ClientSettings },
        ClusterSetting.Word(
            "acl-strict-keyspace", ["auto", "yes", "no"],
            "Whether a user can [neither list nor flush the keys of others](users.md#the-keys-of-others). `auto` means `yes` in a cluster that has a namespace.",
            static settings => settings.StrictKeyspace, static (settings, value) => settings with { StrictKeyspace = value }) with { Level = Since.Namespaces },
        new ClusterSetting(
            CommandRenames.Name, "Commands and their [new names](#renamed-commands). `CONFIG` neither shows nor changes them.",
            static settings => settings.Renames?.Text ?? "",
            static (settings, text) => CommandRenames.TryParse(text, out var renames) ? (settings with { Renames = renames }, "") : (null, "argument couldn't be parsed"))
        {
            Level = Since.ClientSettings,
            IsImmutable = true,
            IsHidden = true,
        },
        ClusterSetting.Line(
            "masteruser", "User for replication from another Redis; empty for `default`.",
            static settings => settings.ForeignUser, static (settings, value) => settings with { ForeignUser = value }),
        ClusterSetting.Line(
            ForeignPasswordName, "Password for that Redis, and for servers to which keys move; empty for none.",
            static settings => settings.ForeignPassword, static (settings, value) => settings with { ForeignPassword = value }),
        ClusterSetting.YesOrNo(
            "tls-replication", "Whether the cluster replicates from a Redis over TLS.",
            static settings => settings.FollowsByTls ? "yes" : "no",
            static (settings, value) => settings with { FollowsByTls = value == "yes" }) with { Level = Since.SourceOptions },
        new ClusterSetting(
            "replicaof-tls",
            "Files for that link, which each node needs: `cacert=FILE&cert=FILE&key=FILE&sni=NAME`, or some of them. By default those of the node's `--tls` flags.",
            static settings => settings.ForeignTls,
            static (settings, text) => text.Length <= CommandLimits.SettingTextMax && TlsOptions.TryParse(text, out _)
                ? (settings with { ForeignTls = text }, "") : (null, "argument must be like cacert=FILE&cert=FILE&key=FILE&sni=NAME")) { Level = Since.SourceOptions },
        ClusterSetting.YesOrNo(
            "replicaof-skip-unknown", "Whether the cluster leaves out what it cannot store when it follows another Redis, and counts it in `master_skipped`; or does not follow.",
            static settings => settings.SkipsUnknown ? "yes" : "no", static (settings, value) => settings with { SkipsUnknown = value == "yes" }),
        new ClusterSetting(
            "sync-pairs", "Sync jobs between other servers that the leader runs: the arguments of `kvnode sync` for each, with `;` between them.",
            static settings => settings.SyncPairs,
            static (settings, text) => SyncPair.TryParseAll(text, out _) is { } problem ? (null, problem) : (settings with { SyncPairs = text }, ""))
        {
            Check = SyncPair.ProblemAtLevel,
        },
        new ClusterSetting(
            "sync-orders", "Orders that `--sync-http` got for these jobs, such as a pause. It writes them itself.",
            static settings => settings.SyncOrders.Text,
            static (settings, text) => SyncOrders.Parse(text) is { } orders ? (settings with { SyncOrders = orders }, "") : (null, "argument couldn't be parsed")),
    ];

    // Flags of the node decide most of them.
    private static readonly ClusterSetting[] FixedRows = Array.ConvertAll<string, ClusterSetting>(
    [
        "cluster-enabled", "dir", "bind", "port", "tls-port", "unixsocket", "daemonize", "pidfile", "logfile",
        "log-dir", "consistency", "durability", "advertise", "follower", "leader-wait", "election-timeout", "log-keep",
        "client-output-buffer", "snapshots-keep", "write-buffer", "wal-segment-size", "aclfile", "io-threads", "meet", "announce", "balancer-addr", "sentinel-addr", "hang-up",
        "backup-to", "backup-every", "backup-keep-days", "backup-key-file", "backup-addressing",
        "flush-bridges", "flush-extents", "store-slack", "auto-compact", "disk-reserve", "scrub-interval", "scrub-share", "compression", "peer-compression",
        "ts-num-threads", "rejoin", "http",
    ], ClusterSetting.Fixed);

    // PERSISTED: the order of the lines. Release 1.0.0 writes two of the rows among the idle settings.
    private static readonly ClusterSetting[] StoredRows =
    [
        .. Rows.Where(static row => !ReferenceEquals(row, LatencyTracking) && !ReferenceEquals(row, OutputLimitsRow)),
        .. IdleSettings.Rows.SelectMany(static row => row.Name switch
        {
            "activerehashing" => [LatencyTracking, row],
            "busy-reply-threshold" => [OutputLimitsRow, row],
            _ => (ClusterSetting[])[row],
        }),
    ];

    private static Parsed s_last = new([], Default);

    public long WorkBudgetMs { get; private init; } = CommandLimits.WorkBudgetMs.Default;

    public long ScriptSteps { get; private init; } = CommandLimits.ScriptSteps.Default;

    public long ScriptMemoryBytes { get; private init; } = CommandLimits.ScriptMemoryBytes.Default;

    /// <summary>It only grows, so no key and no connection is ever in a database that does not exist.</summary>
    public int Databases { get; private init; } = StoreLimits.Databases;

    public KeyEventKinds KeyEvents { get; private init; }

    public XInfoFields XInfoFields { get; private init; }

    /// <summary><c>redis-version 8.8</c>.</summary>
    public bool AnswersAsRedis8 { get; private init; }

    public Version ReportedVersion => AnswersAsRedis8 ? RedisVersion.Redis8 : RedisVersion.Current;

    /// <summary>The form that XINFO has. <c>oldest</c> holds in each version.</summary>
    public XInfoFields ShownXInfoFields => AnswersAsRedis8 && XInfoFields == XInfoFields.Used ? XInfoFields.All : XInfoFields;

    /// <summary><c>collection-order redis</c>.</summary>
    public bool HasRedisOrder { get; init; }

    /// <summary>Nobody has changed <see cref="OfNewCluster"/>.</summary>
    public bool AreOfNewCluster => ToText().AsSpan().SequenceEqual(OfNewCluster.ToText());

    public string SearchLanguage { get; private init; } = "english";

    public ModuleSettings Modules { get; init; } = ModuleSettings.Default;

    public ScriptSlotRule ScriptSlots { get; private init; }

    /// <summary>The rule that gives the user <c>default</c> its password, as CONFIG SET said last; empty for none.</summary>
    public string Password { get; private init; } = "";

    /// <summary><c>acl-pubsub-default allchannels</c>.</summary>
    public bool GrantsAllChannels { get; private init; }

    /// <summary><c>acl-strict-keyspace</c> is in force.</summary>
    public bool IsKeyspaceStrict => StrictKeyspace == "yes" || (StrictKeyspace == "auto" && HasNamespaces);

    /// <summary>Null: each command has its own name.</summary>
    public CommandRenames? Renames { get; private init; }

    public ClassLimits OutputLimits => ChosenOutputLimits ?? ClassLimits.Default;

    public string ForeignUser { get; private init; } = "";

    public string ForeignPassword { get; private init; } = "";

    public bool FollowsByTls { get; private init; }

    /// <summary>The text of <see cref="TlsOptions"/>.</summary>
    public string ForeignTls { get; private init; } = "";

    /// <summary>REPLICAOF leaves out what cannot be stored here.</summary>
    public bool SkipsUnknown { get; private init; }

    /// <inheritdoc cref="SyncPair.TryParseAll"/>
    public string SyncPairs { get; init; } = "";

    public SyncOrders SyncOrders { get; init; } = SyncOrders.None;

    /// <summary>The limits of one script. Its reply is a part of them, so all nodes make the same one, whatever the client speaks.</summary>
    public ScriptSettings ForScripts => new() { StepsMax = ScriptSteps, BytesMax = ScriptMemoryBytes, Protocol = 3, ReportsRedis8 = AnswersAsRedis8 };

    public long ReplicaBacklogBytes { get; private init; } = CommandLimits.ReplicaBacklogBytes;

    /// <summary>Bytes a second; 0: no limit.</summary>
    public long SlotMoveRate { get; private init; }

    public bool SpreadsLeaders { get; private init; } = true;

    /// <summary>For these keys, order and atomicity hold only within a slot.</summary>
    public PrefixList LooseKeys { get; private init; } = PrefixList.None;

    /// <summary>A shard's slot table has the same prefixes, so that each command finds them without a lookup.</summary>
    public PrefixList SpreadKeys { get; init; } = PrefixList.All;

    /// <summary>0: no limit.</summary>
    public long MaxMemoryBytes { get; private init; }

    /// <summary><c>maxmemory-policy</c>. A namespace with a limit has its own.</summary>
    public EvictionPolicy Policy { get; private init; } = EvictionPolicy.None;

    /// <summary>Keys outside the limited namespaces may be evicted.</summary>
    public bool OtherEvicts => MaxMemoryBytes > 0 && Policy.Evicts;

    /// <summary>The order of the policies that count uses, which is the same for all of them; otherwise <see cref="EvictionOrder.None"/>.</summary>
    public EvictionOrder OrderOfUses =>
        Namespaces.All.Select(static space => space.Policy).Append(Policy).FirstOrDefault(static policy => policy.CountsUses)?.Order ?? EvictionOrder.None;

    public NamespaceSet Namespaces { get; init; } = NamespaceSet.None;

    /// <summary>Several applications share the cluster. It is false below cluster level 7.</summary>
    public bool HasNamespaces => Namespaces.All.Count > 0;

    /// <summary>The cluster or one of its namespaces has a <c>maxmemory</c>.</summary>
    public bool HasLimits => MaxMemoryBytes > 0 || Namespaces.HasLimits;

    /// <summary>The <see cref="Rows"/>, and one for each namespace.</summary>
    public IEnumerable<ClusterSetting> PresentRows => RowsWith(Namespaces.All.Select(static space => space.SettingName));

    public long SlowLogMicroseconds { get; private init; } = 10_000;

    public long SlowLogLength { get; private init; } = 128;

    public long LargeRequestBytes { get; private init; } = 1024 * 1024;

    public long LargeRequestsLength { get; private init; } = 128;

    public long LargeReplyBytes { get; private init; } = 1024 * 1024;

    public long LargeRepliesLength { get; private init; } = 128;

    public long LatencyMilliseconds { get; private init; }

    public bool TracksLatency { get; private init; } = true;

    /// <inheritdoc cref="Percentiles"/>
    public string LatencyPercentiles { get; private init; } = "50 99 99.9";

    public long AccessLogLength { get; private init; } = CommandLimits.RefusalsDefault;

    /// <summary>0: no limit.</summary>
    public long TrackedKeysMax { get; private init; } = CommandLimits.TrackedKeysMax;

    /// <summary>Null: the flag of each node decides.</summary>
    public long? IdleSeconds { get; private init; }

    /// <inheritdoc cref="IdleSeconds"/>
    public long? KeepAliveSeconds { get; private init; }

    /// <summary>The <see cref="IdleSettings"/> that clients have set, by name. From cluster level 5 on it also has those that got their defaults,
    /// because a node's file may have other values, which CONFIG REWRITE must replace.</summary>
    public ImmutableDictionary<string, string> Idle { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Removes the passwords for other servers from the stored settings, for a backup file.</summary>
    public static RecordRewrite BackupRewrite => new(Key.ToArray(), IsPrefix: false, static text =>
    {
        var settings = Parse(text);
        return settings is { ForeignPassword: "", SyncPairs: "" } ? text
            : (settings with { ForeignPassword = "", SyncPairs = SyncPair.WithoutLogins(settings.SyncPairs) }).ToText();
    });

    private string StrictKeyspace { get; init; } = "auto";

    private ClassLimits? ChosenOutputLimits { get; init; }

    private static ReadOnlySpan<byte> Key => "c"u8;

    /// <summary>The present ones.</summary>
    public static ClusterSettings Of(Store store)
    {
        using var view = store.OpenView();
        return In(view);
    }

    /// <summary>Notes the page that <see cref="In"/> lacks, on a view that does not wait for the disk.</summary>
    public static void Warm(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        _ = view.WarmHead(Key);
    }

    /// <summary>The settings that hold in this view. This is one search of the store: code that runs for every write should ask once
    /// an entry.</summary>
    public static ClusterSettings In(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        var text = view.TryGetRecord(Key, out var stored) ? stored : default;
        var last = Volatile.Read(ref s_last);
        if (!text.SequenceEqual(last.Text))
        {
            last = new Parsed(text.ToArray(), Parse(text));
            Volatile.Write(ref s_last, last);
        }

        return last.Settings;
    }

    /// <summary>The lookup is free, because INFO and LOLWUT in a script keep the price that releases have given them.</summary>
    public static Version ReportedVersionIn(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        return In(view).ReportedVersion;
    }

    public static ClusterSetting? Find(ReadOnlySpan<byte> name)
    {
        var word = Encoding.Latin1.GetString(name);
        return StoredRows.Concat(FixedRows).FirstOrDefault(row => row.Name.Equals(word, StringComparison.OrdinalIgnoreCase)) ?? NamespaceSet.FindRow(word);
    }

    /// <summary>The <see cref="Rows"/>, and a row for each of these names that is the setting of a namespace.</summary>
    public static IEnumerable<ClusterSetting> RowsWith(IEnumerable<string> names) =>
        Rows.Concat(names.Distinct(StringComparer.Ordinal).Select(NamespaceSet.FindRow).OfType<ClusterSetting>());

    /// <summary>The hash of a password, or the hash itself: <c>#</c> and 64 digits.</summary>
    private static string PasswordRule(string text) => text is "" || PasswordHash.IsRule(text) ? text : "#" + PasswordHash.Of(Encoding.Latin1.GetBytes(text));

    /// <summary>The settings of another shard at the same cluster level. The copies between other servers stay as they are here.</summary>
    /// <param name="text">Made by <see cref="ToText"/>.</param>
    public ClusterSettings WithShared(ReadOnlySpan<byte> text) => Parse(text) with { SyncPairs = SyncPairs, SyncOrders = SyncOrders };

    /// <summary>The settings as a cluster below level 5 stores them.</summary>
    public ClusterSettings WithoutIdleDefaults() =>
        this with { Idle = Idle.RemoveRange(IdleSettings.Rows.Where(row => row.TextOf(this) == row.TextOf(Default)).Select(static row => row.Name)) };

    public void Save(WriteView view)
    {
        using var system = new SystemDatabase(view);
        view.SetString(Key, ToText());
        view.KeepsOrder = HasRedisOrder;
    }

    /// <summary>Some key of database 0 with this prefix may be evicted.</summary>
    public bool MayEvictUnder(byte[] prefix) => (OtherEvicts && Namespaces.LimitOf(database: 0, prefix) is null)
        || Namespaces.All.Any(space => space is { Database: 0, Policy.Evicts: true } && space.Prefixes.Overlap(prefix));

    public byte[] ToText()
    {
        var text = new StringBuilder();
        foreach (var row in StoredRows)
        {
            if (!row.IsAlias && row.TextOf(this) is var value && (value != row.TextOf(Default) || Idle.ContainsKey(row.Name)))
            {
                _ = text.Append(row.Name).Append(' ').Append(value).Append('\n');
            }
        }

        foreach (var space in Namespaces.All)
        {
            _ = text.Append(space.SettingName).Append(' ').Append(space.Text).Append('\n');
        }

        return Encoding.Latin1.GetBytes(text.ToString());
    }

    private static ClusterSettings Parse(ReadOnlySpan<byte> text)
    {
        var settings = Default;
        foreach (var line in Encoding.Latin1.GetString(text).Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var end = line.IndexOf(' ', StringComparison.Ordinal);
            var found = Array.Find(StoredRows, row => row.Name == line[..end]) ?? NamespaceSet.FindRow(line[..end]);
            var changed = found?.Change(settings, line[(end + 1)..]).Changed;
            Invariant.Check(changed is not null, "a setting of the cluster that was stored is still known");
            settings = changed;
        }

        return settings;
    }

    /// <summary>The text that was read last, with its meaning.</summary>
    private sealed record Parsed(byte[] Text, ClusterSettings Settings);
}
