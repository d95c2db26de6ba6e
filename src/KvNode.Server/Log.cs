namespace KvNode.Server;

/// <summary>
/// Every log line of the server. The event ids are part of the interface: people filter by them, so an id is never
/// reused for another meaning. 10xx the node's life, 20xx storage and log, 30xx clients, 40xx other nodes. Nothing is logged per
/// command.
/// </summary>
internal static partial class Log
{
    [LoggerMessage(1000, LogLevel.Information, "{Version} starts, process {ProcessId}")]
    public static partial void Starting(ILogger logger, string version, int processId);

    [LoggerMessage(1001, LogLevel.Information, "Store and backups in {DataDirectory}, log in {LogDirectory}")]
    public static partial void Directories(ILogger logger, string dataDirectory, string logDirectory);

    [LoggerMessage(1170, LogLevel.Information, "The program uses OpenSSL {OpenSsl} and .NET {DotNet}")]
    public static partial void Libraries(ILogger logger, string openSsl, Version dotNet);

    [LoggerMessage(1179, LogLevel.Information, "The program uses .NET {DotNet} on {System}. This system is for development and tests; use Linux for production")]
    public static partial void PortableSystem(ILogger logger, Version dotNet, string system);

    [LoggerMessage(1079, LogLevel.Information, "LMDB has version {Version}. Data is as safe as with 0.9.24, but some optimizations of flushes need that version, and are off")]
    public static partial void UntestedLmdb(ILogger logger, Version version);

    [LoggerMessage(1015, LogLevel.Information, "{Threads} threads serve clients; the process may use {Processors} processors")]
    public static partial void Threads(ILogger logger, int threads, int processors);

    [LoggerMessage(1014, LogLevel.Information,
        "The memory limit is {LimitMiB} MiB ({Source}). With a write buffer of {WriteBufferMiB} MiB the node takes up to {BoundMiB} MiB, without its clients' buffers")]
    public static partial void Memory(ILogger logger, long limitMiB, string source, int writeBufferMiB, long boundMiB);

    [LoggerMessage(1110, LogLevel.Information, "The next line counts the keys as of the last flush. The log has changed up to {Keys} keys since, and DBSIZE counts all")]
    public static partial void ReplayedKeysUncounted(ILogger logger, long keys);

    [LoggerMessage(1002, LogLevel.Information,
        "Recovered {Keys} keys up to entry {Index} of term {Term}, {Replayed} entries of it from the log, in {Milliseconds} ms")]
    public static partial void Recovered(
        ILogger logger, long keys, ulong index, ulong term, ulong replayed, long milliseconds);

    [LoggerMessage(1003, LogLevel.Information, "Durability {Durability}: {Meaning}; consistency {Consistency}")]
    public static partial void Promises(ILogger logger, string durability, string meaning, string consistency);

    [LoggerMessage(1016, LogLevel.Information,
        "This node holds the cluster level at {Hold}, and its binary has level {ProgramLevel}. "
        + "To release the hold, restart each node without --hold-cluster-level and KVNODE_HOLD_CLUSTER_LEVEL")]
    public static partial void LevelHeld(ILogger logger, int hold, int programLevel);

    [LoggerMessage(1017, LogLevel.Warning,
        "--hold-cluster-level {Hold} comes too late: the cluster is at level {ClusterLevel}, and older binaries cannot run it. Remove the flag or its variable")]
    public static partial void LevelHoldPassed(ILogger logger, int hold, int clusterLevel);

    [LoggerMessage(1018, LogLevel.Warning,
        "This node serves no client yet: the cluster is at level {ClusterLevel}, and this release needs level {Minimum}. Stop the members that run an "
        + "older release, and start them with this one. The cluster serves once a quorum runs it, and cannot go back then. See docs/upgrade.md")]
    public static partial void BelowMinimumLevel(ILogger logger, int clusterLevel, int minimum);

    [LoggerMessage(1019, LogLevel.Warning,
        "The cluster has stayed at level {ClusterLevel} for {Hours} hours, although this binary has level {ProgramLevel}. It is held back by {Member}. "
        + "Finish the upgrade: upgrade that member or remove it, and release all holds. Until then, writes lack the corrections of the new level")]
    public static partial void LevelIsBehind(ILogger logger, int clusterLevel, int hours, int programLevel, string member);

    [LoggerMessage(3016, LogLevel.Error, "This is a defect of kvnode, please report it: the request {Request} of client {Client} failed")]
    public static partial void RequestFailed(ILogger logger, Exception exception, string request, string client);

    [LoggerMessage(1009, LogLevel.Information, "Listening for HTTP on {Address}")]
    public static partial void ListeningForHttp(ILogger logger, string address);

    [LoggerMessage(1090, LogLevel.Information, "Listening for Sentinel's clients on {Address}")]
    public static partial void ListeningForSentinel(ILogger logger, string address);

    [LoggerMessage(1091, LogLevel.Warning,
        "A node at {Address} has come to the {Port} port, and was refused: its --join or an --advertise names the wrong port ({Suppressed} more since the last such line)")]
    public static partial void PeerAtWrongPort(ILogger logger, string address, string port, long suppressed);

    [LoggerMessage(1092, LogLevel.Information, "Listening for a load balancer's clients on {Address}")]
    public static partial void ListeningForBalancer(ILogger logger, string address);

    [LoggerMessage(1093, LogLevel.Information, "The shard of this node is removed, so the balancer port {Address} closes its clients and refuses new ones")]
    public static partial void BalancerPortClosed(ILogger logger, string address);

    [LoggerMessage(1094, LogLevel.Error, "This node serves keys again, but cannot open its balancer port, and keeps trying: {Reason}")]
    public static partial void BalancerPortNotOpened(ILogger logger, string reason);

    [LoggerMessage(3090, LogLevel.Warning,
        "The channels of this node's subscribers take more than {MiB} MiB. Until there are fewer, scripts count subscribers for every channel")]
    public static partial void ChannelsUnlisted(ILogger logger, int miB);

    [LoggerMessage(1004, LogLevel.Information, "Listening on {Address}")]
    public static partial void Listening(ILogger logger, string address);

    [LoggerMessage(1035, LogLevel.Warning,
        "The filter of system calls would end the node at mincore, so reads from the disk delay other clients. To allow the call, add SystemCallFilter=mincore to the unit")]
    public static partial void PageCacheHidden(ILogger logger);

    [LoggerMessage(1036, LogLevel.Information, "CONFIG SET has changed these settings of this node: {Names}")]
    public static partial void OwnSettingsChanged(ILogger logger, string names);

    [LoggerMessage(1037, LogLevel.Information, "CONFIG REWRITE has written {Path}")]
    public static partial void ConfigRewritten(ILogger logger, string path);

    [LoggerMessage(1038, LogLevel.Information, "Listening without TLS on {Address}")]
    public static partial void ListeningWithoutTls(ILogger logger, string address);

    [LoggerMessage(1005, LogLevel.Information, "Stopping: {Reason}")]
    public static partial void Stopping(ILogger logger, string reason);

    [LoggerMessage(1010, LogLevel.Information, "SIGHUP: certificates and the file of the cluster's secret are read again. All other flags count from the next start")]
    public static partial void HungUp(ILogger logger);

    [LoggerMessage(1080, LogLevel.Warning, "Cannot send {State} to the service manager at NOTIFY_SOCKET={Address}: {Reason}")]
    public static partial void NotifyFailed(ILogger logger, string state, string address, string reason);

    [LoggerMessage(1011, LogLevel.Warning, "These variables are no settings of kvnode and have no effect: {Names}")]
    public static partial void UnknownVariables(ILogger logger, string names);

    [LoggerMessage(1030, LogLevel.Warning, "These settings have no effect here: {Names}")]
    public static partial void IgnoredSettings(ILogger logger, string names);

    [LoggerMessage(1031, LogLevel.Warning, "{Warning}")]
    public static partial void SettingWarning(ILogger logger, string warning);

    [LoggerMessage(1032, LogLevel.Information, "This node has changed these settings of the cluster: {Names}")]
    public static partial void SettingsTaken(ILogger logger, string names);

    [LoggerMessage(1033, LogLevel.Warning,
        "The cluster has other values than this node for: {Names}. The cluster's values count; CONFIG SET and REPLICAOF change them")]
    public static partial void SettingsDiffer(ILogger logger, string names);

    [LoggerMessage(1029, LogLevel.Warning, "These settings of the cluster wait: {Names}. The node sets them as soon as it can, but {Reason}")]
    public static partial void SettingsWait(ILogger logger, string names, string reason);

    [LoggerMessage(1034, LogLevel.Warning, "The node uses {UsedMiB} of its {LimitMiB} MiB. If the system ends it now: {Need}")]
    public static partial void MemoryNearLimit(ILogger logger, long usedMiB, long limitMiB, string need);

    [LoggerMessage(1112, LogLevel.Warning, "Writes have waited for flushes during {Percent} % of the last {Seconds} s. If CPUs are idle, the disk is the limit")]
    public static partial void WritesStalled(ILogger logger, long percent, int seconds);

    [LoggerMessage(1113, LogLevel.Information, "LMDB failed to split a page, and the flush succeeded with a guard. Guarded flushes since the start: {Count}")]
    public static partial void FlushGuarded(ILogger logger, long count);

    [LoggerMessage(1111, LogLevel.Information, "The last flush has not finished. The Raft log keeps its {Entries} entries, and the next start replays them")]
    public static partial void LeftUnflushed(ILogger logger, ulong entries);

    [LoggerMessage(1180, LogLevel.Critical, "{Message}")]
    public static partial void FilesLost(ILogger logger, string message);

    [LoggerMessage(1181, LogLevel.Error, "{Loss}. The node acknowledges nothing more, and writes a backup into '{Folder}'. Do not kill it: it may have the only copy of the data")]
    public static partial void Rescuing(ILogger logger, string loss, string folder);

    [LoggerMessage(1182, LogLevel.Error,
        "The rescue backup has failed: {Reason}. The node tries again until it is stopped. Free space, or make '{Folder}' a link to a directory that it can write")]
    public static partial void RescueFailed(ILogger logger, string reason, string folder);

    [LoggerMessage(1183, LogLevel.Warning, "'{Path}' was deleted or replaced, and the node has locked it again. It keeps a second node out of the directory")]
    public static partial void LockRenewed(ILogger logger, string path);

    [LoggerMessage(1140, LogLevel.Error, "A step of the stop has failed, and the node goes on with the next one")]
    public static partial void StopStepFailed(ILogger logger, Exception error);

    [LoggerMessage(1141, LogLevel.Error, "The failed node still waits for one of its threads. It keeps '{Directory}' locked until that ends")]
    public static partial void StopIsLate(ILogger logger, string directory);

    [LoggerMessage(1013, LogLevel.Information, "Handing over and ending the clients took {ClientsMs} ms, the log {LogMs} ms, the store {StoreMs} ms")]
    public static partial void Ended(ILogger logger, long clientsMs, long logMs, long storeMs);

    [LoggerMessage(1006, LogLevel.Information, "Stopped cleanly")]
    public static partial void Stopped(ILogger logger);

    [LoggerMessage(1910, LogLevel.Warning, "{Count} log lines were lost here: the application's logger was too slow, or has failed")]
    public static partial void LinesNotTaken(ILogger logger, long count);

    [LoggerMessage(1007, LogLevel.Warning,
        "At most {Allowed} clients instead of {Wanted}: the system allows {Files} open files (ulimit -n)")]
    public static partial void ClientsLowered(ILogger logger, int allowed, int wanted, long files);

    [LoggerMessage(1008, LogLevel.Error, "A script met an error of the interpreter, and changed nothing. Please report it")]
    public static partial void ScriptDefect(ILogger logger, Exception defect);

    [LoggerMessage(1012, LogLevel.Warning, "Nothing of log entry {Entry} is executed, as --skip-entry says. All nodes must have this flag")]
    public static partial void SkippingEntry(ILogger logger, string entry);

    [LoggerMessage(5100, LogLevel.Information, "The archive is encrypted with the first of these keys of --backup-key-file: {Keys}")]
    public static partial void BackupKeys(ILogger logger, string keys);

    [LoggerMessage(5101, LogLevel.Error, "The node keeps the keys of its archive: {Problem}")]
    public static partial void BackupKeysNotRenewed(ILogger logger, string problem);

    [LoggerMessage(5150, LogLevel.Error,
        "--skip-entry {Entry} has no effect: this node has executed and stored that entry. "
        + "To undo it, build a new cluster from an archive: kvnode restore FROM --before-entry {Index}")]
    public static partial void SkippedTooLate(ILogger logger, string entry, ulong index);

    [LoggerMessage(5151, LogLevel.Warning, "User {User} at {Client} ran {Command}: log entry {Index}")]
    public static partial void MassDeleted(ILogger logger, string user, string client, string command, ulong index);

    [LoggerMessage(5155, LogLevel.Warning, "A new time series lacks a rule of ts-compaction-policy, because the key {Key} exists. Other such rules since the last line: {Count}")]
    public static partial void PolicyRuleSkipped(ILogger logger, string key, long count);

    [LoggerMessage(EventId = 5154, Message = "A script of user {User} says: {Line}")]
    public static partial void ScriptLine(ILogger logger, LogLevel level, string user, string line);

    [LoggerMessage(5152, LogLevel.Information, "Secrets in --cluster-secret-file: {Count}. New connections between nodes use them")]
    public static partial void SecretsRenewed(ILogger logger, int count);

    [LoggerMessage(5153, LogLevel.Error, "The node keeps its secret: {Problem}")]
    public static partial void SecretsNotRenewed(ILogger logger, string problem);

    [LoggerMessage(2000, LogLevel.Warning, "The last write to the log was torn by a crash and is cut off: {Detail}")]
    public static partial void TornTail(ILogger logger, string detail);

    [LoggerMessage(7120, LogLevel.Warning, "The scrub could not read the Raft log, and tries again after its next pass: {Reason}")]
    public static partial void LogNotScrubbed(ILogger logger, string reason);

    [LoggerMessage(2001, LogLevel.Error, "Writes are refused: {Reason}")]
    public static partial void WritesRefused(ILogger logger, string reason);

    [LoggerMessage(2002, LogLevel.Information, "Writes are accepted again")]
    public static partial void WritesResumed(ILogger logger);

    [LoggerMessage(2005, LogLevel.Error, "Some writes are refused, and smaller ones may still succeed: {Reason}")]
    public static partial void SomeWritesRefused(ILogger logger, string reason);

    [LoggerMessage(2040, LogLevel.Warning,
        "The data nears maxmemory: {Bytes} of {Limit} bytes cannot be evicted under the policy {Policy}. Raise maxmemory or delete keys, before writes get -OOM")]
    public static partial void MaxMemoryNear(ILogger logger, long bytes, long limit, string policy);

    [LoggerMessage(2041, LogLevel.Error,
        "Writes get -OOM: the data has reached maxmemory of {Limit} bytes, and the policy {Policy} makes no room. Raise maxmemory, or delete keys")]
    public static partial void MaxMemoryReached(ILogger logger, long limit, string policy);

    [LoggerMessage(2042, LogLevel.Information, "Writes no longer get -OOM")]
    public static partial void MaxMemoryLeft(ILogger logger);

    [LoggerMessage(2049, LogLevel.Error,
        "Writes to namespace '{Name}' get -OOM: it has reached its maxmemory of {Limit} bytes, and the policy {Policy} makes no room. Raise the limit, or delete keys")]
    public static partial void NamespaceFull(ILogger logger, string name, long limit, string policy);

    [LoggerMessage(2003, LogLevel.Information, "Snapshot {Id} written in {Milliseconds} ms")]
    public static partial void SnapshotWritten(ILogger logger, string id, long milliseconds);

    [LoggerMessage(2004, LogLevel.Error, "No snapshot: {Reason}")]
    public static partial void SnapshotFailed(ILogger logger, string reason);

    [LoggerMessage(2100, LogLevel.Information, "Compacting the store, whose file has {FileBytes} bytes")]
    public static partial void CompactionBegins(ILogger logger, long fileBytes);

    [LoggerMessage(2101, LogLevel.Information, "Compaction has copied {Bytes} of {TotalBytes} bytes ({Percent} %), time left: {Left}")]
    public static partial void Compacting(ILogger logger, long bytes, long totalBytes, int percent, string left);

    [LoggerMessage(2102, LogLevel.Information, "Compacted the store from {BytesBefore} to {Bytes} bytes in {Milliseconds} ms")]
    public static partial void Compacted(ILogger logger, long bytesBefore, long bytes, long milliseconds);

    [LoggerMessage(2103, LogLevel.Warning, "The compaction was cancelled, and the store keeps its file: {Reason}")]
    public static partial void CompactionCancelled(ILogger logger, string reason);

    [LoggerMessage(2104, LogLevel.Error, "The compaction failed, and the store keeps its file: {Reason}")]
    public static partial void CompactionFailed(ILogger logger, string reason);

    [LoggerMessage(2105, LogLevel.Information, "Automatic compaction: the store's file has {FileBytes} bytes, its data needs about {DataBytes}, and {Reason}")]
    public static partial void CompactionIsDue(ILogger logger, long fileBytes, long dataBytes, string reason);

    [LoggerMessage(2106, LogLevel.Warning, "The store's file is mostly free, but the automatic compaction must wait: {Reason}")]
    public static partial void CompactionMustWait(ILogger logger, string reason);

    [LoggerMessage(EventId = 2501, Message = "{Text}")]
    public static partial void Membership(ILogger logger, LogLevel level, string text);

    [LoggerMessage(2503, LogLevel.Information, "Leaving cluster {Cluster}, where nothing was ever written, to join another one")]
    public static partial void UnusedClusterLeft(ILogger logger, string cluster);

    [LoggerMessage(2504, LogLevel.Warning, "This removed member joins as a new one (--rejoin). Its files stay in '{Folder}' until it is back in cluster {Cluster}")]
    public static partial void Rejoining(ILogger logger, string folder, string cluster);

    [LoggerMessage(2507, LogLevel.Information, "This node is back in its cluster, and has deleted its former files in '{Folder}'")]
    public static partial void RemovedStateDeleted(ILogger logger, string folder);

    [LoggerMessage(2508, LogLevel.Warning, "The former files of this node stay in '{Folder}' until you delete them: {Reason}")]
    public static partial void RemovedStateStays(ILogger logger, string folder, string reason);

    [LoggerMessage(7140, LogLevel.Warning, "The node has finished an interrupted kvnode set-aside. Its former files are in {Folder}")]
    public static partial void SetAsideFinished(ILogger logger, string folder);

    [LoggerMessage(7141, LogLevel.Error, "The start has found that {Finding}. The node keeps its log up to entry {Index}, and has set the damaged files aside in {Folder}. "
        + "It gets the rest from the other members. Check the disk")]
    public static partial void LogCut(ILogger logger, string finding, ulong index, string folder);

    [LoggerMessage(7142, LogLevel.Error, "The start has found that {Finding}. The node waits until the disk has room to set the damaged files aside in {Folder}: {Reason}")]
    public static partial void LogCutWaits(ILogger logger, string finding, string folder, string reason);

    [LoggerMessage(2510, LogLevel.Information, "Joining the cluster of {Member} as an empty node, as {File} says")]
    public static partial void JoiningByOrder(ILogger logger, string member, string file);

    [LoggerMessage(2511, LogLevel.Error, "{Problem}. This node serves no more clients, because they would use a second cluster. Once that cluster "
        + "has a leader, this node joins it if no client has written here. Otherwise it exits, keeps its files, and names the next step")]
    public static partial void DiskLost(ILogger logger, string problem);

    [LoggerMessage(2512, LogLevel.Warning, "This empty node serves no clients yet: {Problem}. For a new cluster, stop that node, or use another address")]
    public static partial void MemberExpectedHere(ILogger logger, string problem);

    [LoggerMessage(2505, LogLevel.Information, "This node advertises {Address}: {Reason}")]
    public static partial void OwnEntry(ILogger logger, string address, string reason);

    [LoggerMessage(2506, LogLevel.Information,
        "Waiting up to {Seconds} s for the names {Names} of --join to resolve: one may be this node's own. With --advertise it does not wait")]
    public static partial void WaitingForNames(ILogger logger, string names, int seconds);

    [LoggerMessage(2502, LogLevel.Information, "Leader of term {Term}: {Leader}")]
    public static partial void Leader(ILogger logger, ulong term, string leader);

    [LoggerMessage(3000, LogLevel.Warning, "{Count} connections refused in the last second: {Clients} clients are connected")]
    public static partial void ConnectionsRefused(ILogger logger, long count, int clients);

    [LoggerMessage(3017, LogLevel.Warning,
        "{Count} clients closed in the last second: all clients together held more than {MiB} MiB in commands and replies. Raise maxmemory-clients or the node's memory")]
    public static partial void ClientsEvicted(ILogger logger, long count, long miB);

    [LoggerMessage(3007, LogLevel.Warning,
        "{Count} connections from other machines refused in the last second, because the user default has no password (CONFIG SET requirepass)")]
    public static partial void ConnectionsDenied(ILogger logger, long count);

    [LoggerMessage(3001, LogLevel.Debug, "Client {Address} closed: {Reason}")]
    public static partial void ClientClosed(ILogger logger, string address, string reason);

    [LoggerMessage(3002, LogLevel.Error, "Client {Address} closed by a defect of kvnode, please report it")]
    public static partial void ClientFailed(ILogger logger, Exception cause, string address);

    [LoggerMessage(3003, LogLevel.Debug, "No TLS with {Address}: {Reason}")]
    public static partial void TlsRefused(ILogger logger, string address, string reason);

    [LoggerMessage(3004, LogLevel.Warning,
        "Client {Address} cut off in the middle of a long answer ({Suppressed} more before): {Reason}")]
    public static partial void LongAnswerCutOff(ILogger logger, string address, string reason, long suppressed);

    [LoggerMessage(3005, LogLevel.Warning, "Client {Address} used a wrong name or password for user {User} ({Suppressed} more before)")]
    public static partial void LoginFailed(ILogger logger, string address, string user, long suppressed);

    [LoggerMessage(3006, LogLevel.Warning,
        "The cluster has other users than --requirepass or --acl-file say: {Names}. An unchanged line undoes no command, and no line brings back a revoked "
        + "user or password; ACL LOAD, ACL SETUSER and CONFIG SET requirepass do. If nobody can log in, restart most voters with a password that "
        + "the user has never had, or with a line for a new user")]
    public static partial void UsersDiffer(ILogger logger, string names);

    [LoggerMessage(1024, LogLevel.Information, "The cluster has taken the edited lines that most voters have: {Names}")]
    public static partial void LinesTaken(ILogger logger, string names);

    [LoggerMessage(1025, LogLevel.Warning,
        "These lines of this node apply once most voters have them: {Names}. Until then the earlier users and passwords hold. "
        + "ACL LOAD and CONFIG SET requirepass change them at once")]
    public static partial void LinesWait(ILogger logger, string names);

    [LoggerMessage(1026, LogLevel.Warning,
        "The cluster has not taken these lines yet: {Names}. If a single node serves no client meanwhile, undo the edit and restart it. The cause: {Problem}")]
    public static partial void LinesNotTaken(ILogger logger, string names, string problem);

    [LoggerMessage(2700, LogLevel.Information, "The files are those of release 0.1.0. Converting them; they stay until the new ones are complete")]
    public static partial void Converting(ILogger logger);

    [LoggerMessage(2701, LogLevel.Information,
        "Converted the log and a store of {Keys} keys in {Milliseconds} ms. Earlier releases cannot open the files any more")]
    public static partial void Converted(ILogger logger, long keys, long milliseconds);

    [LoggerMessage(2702, LogLevel.Information, "Finished an interrupted conversion of the files of release 0.1.0")]
    public static partial void ConversionFinished(ILogger logger);

    [LoggerMessage(1184, LogLevel.Information, "Replaying the log. Clients get -LOADING meanwhile")]
    public static partial void Replaying(ILogger logger);

    [LoggerMessage(5999, LogLevel.Information, "This node has no keys, so it begins anew with '{Path}'. It keeps the settings of CONFIG SET, unless that load fails")]
    public static partial void UnusedStateDropped(ILogger logger, string path);

    [LoggerMessage(5900, LogLevel.Information, "Loading the keys of a Redis from '{Path}'. Clients get -LOADING meanwhile")]
    public static partial void LoadingRedisFiles(ILogger logger, string path);

    [LoggerMessage(5901, LogLevel.Information, "Loading Redis's files: {Bytes} of {BytesInAll} bytes, {Percent} %")]
    public static partial void RedisFilesProgress(ILogger logger, long bytes, long bytesInAll, long percent);

    [LoggerMessage(5902, LogLevel.Warning, "Loading Redis's files: {Text}")]
    public static partial void RedisFilesWarning(ILogger logger, string text);

    [LoggerMessage(5903, LogLevel.Information, "Loaded {Keys} keys from '{Path}' in {Milliseconds} ms. {LaterWrites}")]
    public static partial void LoadedRedisFiles(ILogger logger, long keys, string path, long milliseconds, string laterWrites);

    [LoggerMessage(5920, LogLevel.Information, "Exported the keys to '{Paths}' in {Milliseconds} ms")]
    public static partial void Exported(ILogger logger, string paths, long milliseconds);

    [LoggerMessage(5921, LogLevel.Warning, "The RDB file is not written, so Redis's files lack the later writes: {Reason}")]
    public static partial void ExportFailed(ILogger logger, string reason);

    [LoggerMessage(5922, LogLevel.Warning, "The RDB file {Gaps}. The backup dump.kvnode of SAVE has everything")]
    public static partial void ExportHasGaps(ILogger logger, string gaps);

    [LoggerMessage(5923, LogLevel.Information, "The files that the export replaces stay in '{Folder}'. Delete that folder when you no longer need them")]
    public static partial void RedisFilesKept(ILogger logger, string folder);

    [LoggerMessage(5924, LogLevel.Error,
        "The node keeps all writes, but Redis's files lack the later ones. Before you start Redis on them, start the node and send SAVE: {Reason}")]
    public static partial void StoppedWithoutExport(ILogger logger, string reason);

    [LoggerMessage(5925, LogLevel.Warning, "The append-only files get no further writes until the next export: {Reason}")]
    public static partial void IncrementStopped(ILogger logger, string reason);

    [LoggerMessage(2703, LogLevel.Information, "Backups are in '{Folder}', and '{Link}' is a link to that folder")]
    public static partial void BackupsLinked(ILogger logger, string folder, string link);

    [LoggerMessage(2704, LogLevel.Warning, "New backups go to '{Folder}', and only one of --data and --log-dir leads to them: {Reason}")]
    public static partial void BackupsNotLinked(ILogger logger, string folder, string reason);

    [LoggerMessage(1020, LogLevel.Warning, "{Text}")]
    public static partial void UserWarning(ILogger logger, string text);

    [LoggerMessage(1021, LogLevel.Information, "Clients wait until this node has its cluster's users, because its flags restrict the user default")]
    public static partial void WaitingForUsers(ILogger logger);

    [LoggerMessage(1022, LogLevel.Information, "The cluster has taken the users of this node's flags")]
    public static partial void FirstUsersStored(ILogger logger);

    [LoggerMessage(1023, LogLevel.Warning,
        "The users of this node's flags are not stored yet, and it tries again. A leader with the same flags stores them too. The cause: {Problem}")]
    public static partial void FirstUsersNotStored(ILogger logger, string problem);

    [LoggerMessage(2800, LogLevel.Error, "A read has found that {Finding}. {Advice} ({Suppressed} more before)")]
    public static partial void StoreDamaged(ILogger logger, string finding, string advice, long suppressed);

    [LoggerMessage(2801, LogLevel.Information, "This node's store is sound: the scrub has verified {Records} keys and items in {Seconds} s. Members that took part: {Members}")]
    public static partial void ScrubClean(ILogger logger, long records, long seconds, int members);

    [LoggerMessage(2802, LogLevel.Error,
        "The scrub has found that {Finding}. No majority agrees, so nothing is replaced. A store from a snapshot adds no vote to its sender's. Start the members that are down. "
        + "If all are up, make the member with the right values the leader with RAFT TRANSFER, and replace those that differ from it by empty nodes, one at a time")]
    public static partial void ScrubDisputed(ILogger logger, string finding);

    [LoggerMessage(2803, LogLevel.Error, "The scrub has found that {Finding}. The old store and the list of keys will be in '{Folder}'")]
    public static partial void ScrubOutvoted(ILogger logger, string finding, string folder);

    [LoggerMessage(2804, LogLevel.Warning,
        "This node serves no client until it has repaired its store from another member, because {Finding}. It goes on voting and storing entries")]
    public static partial void Repairing(ILogger logger, string finding);

    [LoggerMessage(2805, LogLevel.Warning, "The repair of the store must wait: {Reason}")]
    public static partial void RepairMustWait(ILogger logger, string reason);

    [LoggerMessage(2806, LogLevel.Information, "The store is repaired: a sound member's snapshot has taken its place")]
    public static partial void Repaired(ILogger logger);

    [LoggerMessage(7100, LogLevel.Warning,
        "All voters await a repair, so none can send a snapshot. This node tries its old store: up to entry {Index}, a write may delete or replace a damaged key")]
    public static partial void FallingBack(ILogger logger, ulong index);

    [LoggerMessage(7101, LogLevel.Information, "The old store has taken all writes up to entry {Index}. The other members can now repair their stores from it")]
    public static partial void FellBack(ILogger logger, ulong index);

    [LoggerMessage(2850, LogLevel.Error, "The replay leaves out {Command} of entry {Index}, because {Finding}. Commands for that key fail until you overwrite or delete it")]
    public static partial void ReplayedWriteLost(ILogger logger, string command, ulong index, string finding);

    [LoggerMessage(4000, LogLevel.Information, "No cluster secret and no TLS: only nodes on this machine are dealt with")]
    public static partial void PeersOnLoopbackOnly(ILogger logger);

    [LoggerMessage(4099, LogLevel.Information, "No cluster secret and no TLS: no other node can join this one")]
    public static partial void NoPeers(ILogger logger);

    [LoggerMessage(4001, LogLevel.Warning, "Connection from {Address} refused ({Suppressed} more before): {Reason}")]
    public static partial void PeerRefused(ILogger logger, string address, string reason, long suppressed);

    [LoggerMessage(4002, LogLevel.Warning, "Node {Peer} at {Address} does not let this node in ({Suppressed} more before): {Reason}")]
    public static partial void PeerCallRefused(ILogger logger, string peer, string address, string reason, long suppressed);

    [LoggerMessage(4003, LogLevel.Information, "Connected with node {Peer} at {Address}")]
    public static partial void PeerConnected(ILogger logger, string peer, string address);

    [LoggerMessage(4050, LogLevel.Warning, "Half or more of the voters are in the availability zone '{Zone}'. The cluster loses its quorum if that zone fails")]
    public static partial void ZoneIsCritical(ILogger logger, string zone);

    [LoggerMessage(4051, LogLevel.Warning,
        "The member at {Address} has --durability {Other}, and this node has {Own}. A write is only as durable as the weaker one: give all members the same")]
    public static partial void DurabilityDiffers(ILogger logger, string address, string other, string own);

    [LoggerMessage(4005, LogLevel.Error,
        "Connection of the node at {Address} closed by a defect of kvnode, please report it ({Suppressed} more before)")]
    public static partial void PeerFailed(ILogger logger, Exception cause, string address, long suppressed);

    [LoggerMessage(4006, LogLevel.Warning, "Node {Peer} cannot be reached at {Address}: {Reason}")]
    public static partial void PeerUnreachable(ILogger logger, string peer, string address, string reason);

    [LoggerMessage(4020, LogLevel.Warning, "The DNS lookup of {Host} is slow, and this node waits for it. Check the name servers of this machine")]
    public static partial void SlowLookup(ILogger logger, string host);

    [LoggerMessage(4007, LogLevel.Warning,
        "Nodes connect and disconnect again and again, the last one node {Peer} at {Address}: {Suppressed} lines were left out")]
    public static partial void PeersFlap(ILogger logger, string peer, string address, long suppressed);

    [LoggerMessage(4008, LogLevel.Warning, "No other node will accept this node's certificate: {Reason}")]
    public static partial void OwnCertificate(ILogger logger, string reason);

    [LoggerMessage(4009, LogLevel.Warning,
        "This node's certificate expires at {Time}. Replace the files before that: the node reads them again by itself")]
    public static partial void CertificateExpires(ILogger logger, string time);

    [LoggerMessage(4010, LogLevel.Information, "The files of --tls-cert, --tls-key and --tls-ca have changed and count from now on; valid until {Time}")]
    public static partial void CertificatesRenewed(ILogger logger, string time);

    [LoggerMessage(4011, LogLevel.Error, "The files of --tls-cert, --tls-key and --tls-ca have changed, and the old ones stay in use: {Reason}")]
    public static partial void CertificatesNotRenewed(ILogger logger, string reason);

    [LoggerMessage(4070, LogLevel.Warning, "The certificate authority changes: new connections with a node fail while it has the old files")]
    public static partial void AuthorityChanged(ILogger logger);

    [LoggerMessage(4071, LogLevel.Warning,
        "The CA '{Subject}' above this node's certificate is valid only until {Time}, and then no node or client accepts the chain. Rotate that CA on all nodes")]
    public static partial void AuthorityExpires(ILogger logger, string subject, string time);

    [LoggerMessage(4004, LogLevel.Warning, "No connection with node {Peer} at {Address} any more: {Reason}")]
    public static partial void PeerDisconnected(ILogger logger, string peer, string address, string reason);
}
