using System.Globalization;
using static KvNode.FileEffect;

namespace KvNode;

/// <summary>The inventory of the data directory. A new file or folder gets its name and its row here, and <c>DurableFile</c> writes it if it is small.</summary>
/// <remarks>The names are PERSISTED. Tidy generates <c>docs/reference/data-directory.md</c> from the rows, and holds the image's entry point to them.</remarks>
public static class DataFiles
{
    /// <summary>Any small file may have its next content beside it, under its name with this ending.</summary>
    public const string DraftSuffix = ".draft";

    public const string AccessLines = "access-lines";
    public const string ArchiveTarget = "archive-target";
    public const string AsidePrefix = "aside-";
    public const string BegunAlone = "begun-alone";
    public const string ConfigApplied = "config-applied";
    public const string Dump = "dump.kvnode";
    public const string EmptyRevision = "empty-revision";
    public const string ExportDraftPrefix = "temp-export.";
    public const string Fallback = "fallback";
    public const string FilesLost = "files-lost";
    public const string FilesLostOfMember = "files-lost.member";
    public const string Held = "held";
    public const string Home = "home";
    public const string Identity = "identity";
    public const string IdentityCopy = "identity.copy";
    public const string IncomingStore = "lmdb.new";
    public const string LoadingPrefix = "loading-";
    public const string Lock = "LOCK";
    public const string Log = "wal";
    public const string LogPlace = "log-dir";
    public const string LogReserve = "move.reserve";
    public const string Origin = "origin";
    public const string OutgoingPrefix = "outgoing-";
    public const string Port = "port";
    public const string Position = "position";
    public const string RedisExported = "redis-exported";
    public const string RedisKeptPrefix = "redis-before-";
    public const string RedisLoaded = "redis-loaded";
    public const string RedisOwner = "redis-owner";
    public const string Refused = "refused";
    public const string Rejoin = "rejoin";
    public const string Repair = "repair";
    public const string ReplicasExpired = "replicas.expired";
    public const string ReplicasTail = "replicas.tail";
    public const string Rescue = "rescue";
    public const string RestoringPrefix = "restoring-";
    public const string Seats = "seats";
    public const string SkippedPrefix = "skipped-";
    public const string Snapshots = "snapshots";
    public const string Source = "source";
    public const string Store = "lmdb";
    public const string StoreReserve = "store.reserve";
    public const string Unconfirmed = "unconfirmed";
    public const string UnfinishedAsidePrefix = "unfinished-aside-";
    public const string UnusedRevision = "unused-revision";
    public const string Users = "users";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>Name, owner, and the effects of forgetting, recovering, restoring and repairing. Each operation deletes in this order.</summary>
    public static IReadOnlyList<DataFile> All { get; } =
    [
        // The notes about the store and the log go before them.
        new(Repair, "RepairFiles", Deletes, Deletes, Deletes, Needs, "the stage and the cause of the last repair"),
        new(Position, "StateNote", Deletes, Keeps, Keeps, Needs, "a copy of the store's log position and of the members"),
        new(Users, "UsersNote", Deletes, Keeps, Keeps, Needs, "a copy of the users, for logins during a repair"),
        new(Fallback, "Fallback", Deletes, Deletes, Deletes, Needs, "the entry up to which the old store is tried, because all voters await a repair"),
        new(Source, "StoreSource", Deletes, Keeps, Deletes, Writes, "the member whose store a snapshot has copied"),
        new(Refused, "OmissionFile", Deletes, Keeps, Deletes, Keeps, "the writes in the Raft log that got `-CORRUPT`"),

        // The state. The identity goes last: a start after a crash then says that the log is missing.
        new(Store + "/", "StoreFiles", Deletes, Keeps, Writes, Writes, "the store"),
        new(Store + "/data.mdb", "LmdbEnvironment", Deletes, Keeps, Writes, Writes, "all keys, users and settings of the cluster"),
        new(Store + "/lock.mdb", "LmdbEnvironment", Deletes, Writes, Writes, Writes, "LMDB's table of readers"),
        new(Store + "/new/", "DiskKeyspace", Deletes, Keeps, Keeps, Keeps, "an empty store that is being made"),
        new(Store + "/compact/", "StoreFiles", Deletes, Keeps, Keeps, Keeps, "the copy that a compaction is writing"),
        new(Store + "/repair/", "RepairFiles", Deletes, Deletes, Deletes, Writes, "the store that a repair is receiving"),
        new(Store + "/differing-*/", "RepairFiles", Deletes, Keeps, Keeps, Writes, "a store that differed from the majority"),
        new(Store + "/store-*/", "StoreFolder", Deletes, Keeps, Writes, Writes, "a store on Windows and macOS"),
        new(Store + "/current*", "StoreFolder", Deletes, Keeps, Writes, Keeps, "the name of that store's folder"),
        new(Store + "/upgrade.draft/", "Conversion", Deletes, Writes, Keeps, Keeps, "a store of release 0.1.0 that is being converted"),
        new(Log + "/", "WriteAheadLog", Deletes, Writes, Writes, Keeps, "the Raft log, with the term and the vote") { IsBesideLog = true },
        new(Seats, "SeatFiles", Deletes, Keeps, Keeps, Keeps, "the address at which each member may act"),
        new(Held, "SeatFiles", Deletes, Keeps, Keeps, Keeps, "how many entries the other members had"),
        new(IdentityCopy, "IdentityCopy", Deletes, Writes, Writes, Keeps, "a copy that restores a damaged `identity`"),
        new(Identity, "NodeIdentity", Deletes, Writes, Writes, Keeps, "the ids of the node and of its cluster"),

        // Backups.
        new(Snapshots + "/", "SnapshotDirectory", Keeps, Keeps, Keeps, Keeps, "the backups of `SAVE` and `BGSAVE`"),
        new(Dump + "*", "DumpFile", Keeps, Keeps, Keeps, Keeps, "the newest backup as one file"),
        new(RedisKeptPrefix + "*/", "ExportFiles", Keeps, Keeps, Keeps, Keeps, "the files of Redis that an export has replaced; only you delete them"),
        new(Rescue + "/", "FileWatch", Keeps, Keeps, Keeps, Keeps, "the last backup of a single node that has lost files"),
        new(AsidePrefix + "*/", "AsideFolder", Keeps, Keeps, Keeps, Keeps, "a state or a damaged log that was set aside; only you delete it, except after `--rejoin`"),
        new(Origin, "Origin", Keeps, Writes, Writes, Keeps, "the cluster from which this one was restored or recovered"),
        new(ArchiveTarget, "TargetNote", Keeps, Keeps, Keeps, Keeps, "the archive of `--backup-to`, as the node saw it last"),

        // Notes from one run for the next.
        new(Home, "HomeNote", Keeps, Writes, Writes, Keeps, "the place of the original cluster, by which a copy knows itself"),
        new(ConfigApplied, "SettingNotes", Keeps, Keeps, Keeps, Keeps, "hashes of the settings that the node has applied"),
        new(AccessLines, "OwnLines", Deletes, Keeps, Deletes, Keeps, "hashes of the lines for users and `rename-command`, which show an edit"),
        new(LogPlace, "LogPlace", Keeps, Keeps, Keeps, Keeps, "the path of a separate `--log-dir`"),
        new(Port, "PortChoice", Keeps, Keeps, Keeps, Keeps, "the port that the library has chosen"),
        new(RedisOwner, "DirectoryOwner", Keeps, Keeps, Keeps, Keeps, "the `redis-server` to which the directory belongs"),
        new(RedisLoaded, "LoadedFiles", Keeps, Keeps, Keeps, Keeps, "the files of Redis that the node has loaded or exported"),
        new(RedisExported, "ExportNote", Keeps, Keeps, Keeps, Keeps, "the node's own exports, and the RDB version of the server that it has replaced"),
        new(UnusedRevision, "UnusedState", Keeps, Keeps, Keeps, Keeps, "the revision up to which no client has written"),
        new(EmptyRevision, "UnusedState", Keeps, Keeps, Keeps, Keeps, "the revision at which the node had no keys"),
        new(ReplicasTail, "ReplicaTail", Keeps, Keeps, Keeps, Keeps, "the replication backlog, between a stop and a start"),
        new(ReplicasExpired, "ReplicaTail", Keeps, Keeps, Keeps, Keeps, "the expired keys that the replicas still have"),

        // Working files.
        new(Lock, "DirectoryLock", Writes, Writes, Writes, Writes, "the id of the process that holds the directory"),
        new(IncomingStore + "/", "StoreFiles", Keeps, Keeps, Keeps, Keeps, "a snapshot that the node is receiving"),
        new(OutgoingPrefix + "*", "OutgoingTransfers", Keeps, Keeps, Keeps, Keeps, "a snapshot that the node is sending"),
        new(ExportDraftPrefix + "*", "ExportFiles", Keeps, Keeps, Keeps, Keeps, "an RDB file that the node is exporting"),
        new("IDID.tmp", "NamelessFile", Keeps, Keeps, Keeps, Keeps, "temporary data; its name is deleted at once"),
        new(StoreReserve, "StoreReserve", Keeps, Keeps, Keeps, Keeps, "disk space that a shard keeps for the store during a migration"),
        new(LogReserve, "LogReserve", Keeps, Keeps, Keeps, Keeps, "disk space that a shard keeps for the log during a migration") { IsBesideLog = true },

        // Markers, which change the next start. A restore deletes its own one last.
        new(SkippedPrefix + "*@*", "SkippedEntryNote", Keeps, Keeps, Keeps, Keeps, "marker: `--skip-entry` has come in time"),
        new(Unconfirmed, "LostDiskWatch", Keeps, Keeps, Keeps, Keeps, "marker: a former cluster may still call this new node"),
        new(BegunAlone, "LoneMark", Deletes, Deletes, Deletes, Keeps, "marker: the node began empty, and has had no other member"),
        new(Rejoin, "Rejoin", Keeps, Deletes, Deletes, Keeps, "marker: the node must join another cluster"),
        new(FilesLost, "LossMark", Keeps, Deletes, Deletes, Keeps, "marker: a single node has lost files while it ran"),
        new(FilesLostOfMember, "LossMark", Keeps, Deletes, Deletes, Keeps, "marker: a member has lost files while it ran"),
        new(UnfinishedAsidePrefix + "*", "StateFiles", Keeps, Refuses, Deletes, Keeps, "marker: `set-aside` has not finished"),
        new(LoadingPrefix + DataFile.Id, "RedisVolume", Keeps, Refuses, Deletes, Keeps, "marker: a load of Redis's files has not finished"),
        new(RestoringPrefix + DataFile.Id, "RestoreTarget", Keeps, Refuses, Deletes, Keeps, "marker: a restore has not finished"),
    ];

    /// <summary>The time in the name of a folder that is kept for the operator. Such names sort by age.</summary>
    public static string TimeInName(DateTimeOffset utc) => utc.ToString(TimeFormat, CultureInfo.InvariantCulture);

    /// <summary>Reads the result of <see cref="TimeInName"/>.</summary>
    public static bool TryReadTime(ReadOnlySpan<char> text, out DateTimeOffset utc) =>
        DateTimeOffset.TryParseExact(text, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out utc);

    /// <summary>Deletes the files of the chosen rows, durably and in their order.</summary>
    public static void Delete(string dataDirectory, Func<DataFile, bool> isChosen)
    {
        foreach (var file in All.Where(isChosen))
        {
            Invariant.Check(!file.IsBesideLog);
            file.Delete(dataDirectory);
        }
    }
}
