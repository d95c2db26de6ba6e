using System.Diagnostics;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Backups;
using KvNode.Server.Configuration;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Transfer.Sync.Files;

namespace KvNode.Server.RedisFiles;

/// <summary>A data directory that has the files of a Redis. A new single node loads them once, before it starts. Only an <see cref="RdbExport"/> replaces them.</summary>
/// <remarks>The load builds a cluster of one as a restore does. PERSISTED: its mark is <c>loading-ID</c>, see <see cref="RestoreTarget"/>.</remarks>
internal sealed class RedisVolume(NodeOptions options, ILogger log)
{
    private const string HasOwnData = "the node has its own data";

    private readonly LoadedFiles _loaded = new(options.DataDirectory);

    // A file beside the state of a node. Only the replay of its log shows whether that state is unused.
    private string? _beside;

    // Null: the node does not run, or will load no later file.
    private volatile UnusedState? _watched;
    private UnusedState? _unusedAtStart;

    /// <summary>The settings of the state that the files replace; null: no client has set any.</summary>
    public ClusterSettings? KeptSettings { get; init; }

    /// <summary>This start has loaded Redis's files.</summary>
    public bool HasLoaded { get; private set; }

    /// <summary>Deletes the remains of a load that has not ended.</summary>
    public void DropUnfinished()
    {
        using var target = NewTarget();
        if (target.IsMarked)
        {
            target.Begin();
            using var dataLock = DirectoryLock.Acquire(options.DataDirectory);
            File.Delete(_loaded.NotePath);
            target.Finish();
        }
    }

    /// <summary>Decides whether the node loads a file, and warns of one that it does not load.</summary>
    /// <exception cref="TextFileException">It is not clear whose data counts.</exception>
    public (string Path, bool IsAppendOnly)? Choose()
    {
        using var target = NewTarget();
        var files = options.RedisFiles;
        var found = files.FindAny(options.DataDirectory);
        if (_loaded.Exists && (options.HasJoin || target.FindNodeData() is not null) && _loaded.Read(isStrict: true) is [_, ..] noted)
        {
            RequireUnchanged(noted);
            if (found is not null && !_loaded.Covers(noted, found))
            {
                Warn(found, "it has loaded other files, and Redis may have run since");
            }

            return null;
        }

        if (found is null)
        {
            Warn(files.FindAny(files.Directory), "it is outside the data directory");
        }
        else if (target.FindNodeData() is not null)
        {
            _beside = found;
        }
        else if (options.JoinList.Length > 0 || options.Meet.Length > 0)
        {
            throw new TextFileException($"'{found}' has the keys of a Redis, and it is not clear whose files count in a new cluster of several nodes. "
                + $"Start one node alone on them, without --join and --meet, and let the others join with new directories. Or move away {QuoteRedisFiles()}");
        }
        else if (options.HasJoin || options.Wanted.Source is not null)
        {
            Warn(found, options.HasJoin ? "the node gets the data of its cluster" : "replicaof replaces all keys");
        }
        else if (files.Choose(options.DataDirectory, out var isAppendOnly) is { } path)
        {
            RefuseOwnExport(path, isAppendOnly);
            return (path, isAppendOnly);
        }
        else
        {
            Warn(found, StartsEmpty(isAppendOnly));
        }

        return null;
    }

    /// <summary>Decides about a file that <see cref="Choose"/> has found beside a state. The node has replayed its log, and does not listen yet.</summary>
    /// <returns>Whether the file replaces the state, and the <see cref="KeptSettings"/> of that load.</returns>
    public async Task<(bool Replaces, ClusterSettings? Kept)> ReviewAsync(Store store, RaftEngine engine)
    {
        var isAlone = !options.HasJoin && options.Meet.Length == 0 && options.Wanted.Source is null && engine.Status.Members.Count == 1;
        var state = new UnusedState(options, store, engine.Status.ClusterId);
        _unusedAtStart = isAlone && state.IsUnused ? state : null;
        var reason = HasOwnData;

        // The barrier applies the last entries of the log, which may be writes.
        var isEmpty = _beside is not null && isAlone && !store.HasKeys() && (await engine.ReadBarrierAsync(ReadLevel.Linearizable)).Ok && !store.HasKeys();
        if (isEmpty)
        {
            var isUnused = state.IsUnused;
            if (ChooseReplacement(state, isUnused, out reason) is { } path)
            {
                Log.UnusedStateDropped(log, path);
                return (true, isUnused ? null : ClusterSettings.Of(store));
            }
        }

        SkipFileBeside(reason);
        if (isAlone && _loaded.Read(isStrict: false).Length == 0)
        {
            state.Begin();
            _watched = state;
        }

        return (false, null);
    }

    /// <summary>Warns of a file that <see cref="Choose"/> has found beside a state.</summary>
    public void SkipFileBeside(string reason = HasOwnData)
    {
        Warn(_beside, reason);
        _beside = null;
    }

    /// <summary>Call it when the start has applied its settings.</summary>
    public void NoteStart()
    {
        if (_unusedAtStart is { } state)
        {
            Note(state.NoteStart);
        }
    }

    /// <summary>A periodic job.</summary>
    public void Poll(NodeStatus status)
    {
        if (status.Members.Count == 1)
        {
            _watched?.Poll();
        }
    }

    /// <summary>After the last job and the last entry, and before the store closes.</summary>
    public void NoteStop(NodeStatus status)
    {
        if (_watched is { } state && status.Members.Count == 1)
        {
            Note(state.NoteStop);
        }

        _watched = null;
    }

    /// <param name="stop">Completes when the process shall end.</param>
    /// <exception cref="LoadStoppedException">It has completed.</exception>
    public async Task LoadAsync(string path, bool isAppendOnly, TlsMaterial? tls, Task? stop, Action<Exception> fatal)
    {
        var progress = new LoadProgress(Bytes: 0, BytesInAll: 0);
        await using var listener = await LoadingListener.StartAsync(options, tls, () => Volatile.Read(ref progress), log);
        Log.LoadingRedisFiles(log, path);
        var level = options.LevelHold == 0 ? ClusterLevel.OfThisProgram : Math.Min(options.LevelHold, ClusterLevel.OfThisProgram);
        var nextLineMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;
        _ = CommandRenames.TryParse(options.Wanted.Values.GetValueOrDefault(CommandRenames.Name, ""), out var renames);
        var order = new FileLoadOrder(path, FirstSettings(level), level, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())
        {
            IsAppendOnly = isAppendOnly,
            AllowsTruncation = options.RedisFiles.AllowsTruncation,
            CorruptTailBytesLimit = options.RedisFiles.CorruptTailBytesLimit,
            SkipsUnknown = options.Wanted.Values.GetValueOrDefault("replicaof-skip-unknown") == "yes",
            Renames = renames,
            IsClusterMode = options.IsClusterMode,
            SpoolDirectory = options.DataDirectory,
            Warn = text => Log.RedisFilesWarning(log, text),
            Progress = NoteProgress,
        };
        try
        {
            await Task.Factory.StartNew(() => Load(order, fatal), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (Exception e) when (e is InvalidDataException or EndOfStreamException or TextFileException or FileNotFoundException)
        {
            throw new InvalidDataException(
                $"Redis's files cannot be loaded: {PrintableText.Of(e.Message)}. The files are unchanged. To start empty, move away {QuoteRedisFiles()}", e);
        }

        void NoteProgress(long bytes, long bytesInAll)
        {
            if (stop is { IsCompleted: true })
            {
                throw new LoadStoppedException();
            }

            Volatile.Write(ref progress, new LoadProgress(bytes, bytesInAll));
            if (Environment.TickCount64 >= nextLineMs)
            {
                nextLineMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;
                Log.RedisFilesProgress(log, bytes, bytesInAll, 100 * bytes / bytesInAll);
            }
        }
    }

    private RestoreTarget NewTarget() => new(options.DataDirectory, options.LogDirectory, DataFiles.LoadingPrefix);

    private string QuoteRedisFiles() => $"'{string.Join("' and '", options.RedisFiles.FindAll(options.DataDirectory))}'";

    private void Warn(string? found, string reason)
    {
        if (found is not null)
        {
            Log.SettingWarning(log, $"'{found}' has the keys of a Redis, and the node does not load it: {reason}. "
                + $"This copies them, and overwrites keys of the same names: kvnode sync {found} {options.Advertise}");
        }
    }

    /// <summary>For a node that is alone, and has no keys.</summary>
    /// <returns>The file that replaces its state. Null: it keeps its state, for this reason.</returns>
    private string? ChooseReplacement(UnusedState state, bool isUnused, out string reason)
    {
        if (!isUnused && state.HasOtherRecords)
        {
            reason = "the node has its own data, such as users, functions or search indexes";
            return null;
        }

        if (!isUnused && !state.IsOlderThanFiles)
        {
            reason = "the file may be older than the deletion of the node's keys. To load it, move it away, start and stop the node, and put it back";
            return null;
        }

        var path = options.RedisFiles.Choose(options.DataDirectory, out var isAppendOnly);
        reason = StartsEmpty(isAppendOnly);
        return path;
    }

    private static string StartsEmpty(bool isAppendOnly) => $"Redis would start empty too, with appendonly {(isAppendOnly ? "yes" : "no")}";

    private void Note(Action write)
    {
        try
        {
            write();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.SettingWarning(log, $"the node cannot note that it is empty, so it will not load a later dump.rdb: {e.Message}");
        }
    }

    private void RequireUnchanged(NotedFile[] noted)
    {
        if (_loaded.FindChanged(noted) is { } changed)
        {
            throw new TextFileException($"'{changed}' has changed since this node loaded it or wrote it, so it is a backup, or Redis has run here. "
                + $"To go on with the node's own data, and without that file's keys, delete '{Path.GetFullPath(_loaded.NotePath)}'. "
                + $"To restore the backup or to load Redis's files, without the node's writes that they lack, move the node's files aside: {CommandThatClears()}");
        }
    }

    /// <summary>A new cluster from such a file would lack the later writes, and would serve beside the members that still have them.</summary>
    private void RefuseOwnExport(string path, bool isAppendOnly)
    {
        // With an increment that has other bytes than the node's, Redis has gone on after the export.
        var appended = new AppendOnlyFiles(options.DataDirectory, options.RedisFiles);
        var parts = isAppendOnly ? Array.FindAll(appended.List(), IsBaseOrOfRedis) : [path];
        if (parts is [var only] && new FileInfo(only).Length > 0 && MemberMark.Read(only) is var members && Array.Exists(members, options.IsOwnAddress))
        {
            throw new TextFileException($"'{path}' is an export of a cluster in which this node was a member, and a second cluster must not begin from it. "
                + $"Start the node with --join {Array.Find(members, member => !options.IsOwnAddress(member))}. If all members are lost, run kvnode restore with a backup. "
                + $"Without one, move away {QuoteRedisFiles()}, start the node with a new directory, and copy the export: kvnode sync FILE {options.Advertise}");
        }

        var exported = ExportNote.Read(options.DataDirectory).Files;
        if (_loaded.Describes(exported, path) && _loaded.FindChanged(exported) is null)
        {
            throw new TextFileException($"'{path}' is an export of a node whose store is gone, and may lack acknowledged writes. "
                + "If other members of its cluster are left, start this node with --join and the address of one. If you have a newer backup, run kvnode restore. "
                + $"To begin a new cluster from the export, delete '{ExportNote.PathIn(options.DataDirectory)}'");
        }

        bool IsBaseOrOfRedis(string file) => file != appended.Manifest && new FileInfo(file).Length > 0 && IncrementPieces.Scan(file, start: 0) is null;
    }

    /// <summary>A command for a shell that moves the node's files aside. The directory also has Redis's, and often a redis.conf and an ACL file.</summary>
    private string CommandThatClears()
    {
        var aside = AsideFolder.New(options.DataDirectory, options.LogDirectory);
        var own = DataFiles.All.Where(static file => !file.Name.TrimEnd('/').Contains('/', StringComparison.Ordinal) && !file.Name.EndsWith("*/", StringComparison.Ordinal));
        var paths = own.SelectMany(file => file.Find(file.IsBesideLog ? options.LogDirectory : options.DataDirectory));
        return string.Join(" && ", paths.GroupBy(static path => OperatorCommands.WordOf(Path.GetDirectoryName(path)!), StringComparer.Ordinal).Select(folder =>
            $"(cd {folder.Key} && mkdir {aside.Name} && mv {string.Join(' ', folder.Select(Path.GetFileName).Distinct(StringComparer.Ordinal))} {aside.Name})"));
    }

    /// <summary>The settings on which the loaded values depend. The node sets the others when it starts.</summary>
    private ClusterSettings FirstSettings(int level)
    {
        var settings = (KeptSettings ?? ClusterSettings.Default) with { HasRedisOrder = true };
        var rows = ClusterSettings.Rows.Where(static row => row.Name is ClusterSettings.DatabasesName or ClusterSettings.CollectionOrderName).Concat(ModuleSettings.Rows);
        foreach (var row in rows.Where(row => row.Level <= level))
        {
            settings = options.Wanted.Values.TryGetValue(row.Name, out var text) ? row.Change(settings, text).Changed! : settings;
        }

        return settings;
    }

    private void Load(FileLoadOrder order, Action<Exception> fatal)
    {
        var clock = Stopwatch.StartNew();
        NotedFile[] lines = [.. FileLoad.PathsOf(order.Path).Select(_loaded.Describe)];
        using var target = NewTarget();
        target.Begin();
        try
        {
            if (KeptSettings is null)
            {
                SettingNotes.Forget(options.DataDirectory);
                OwnLines.Forget(options.DataDirectory);
            }

            using var store = Store.Open(options.DataDirectory, PartOptions.OfLoadingStore(options, fatal));
            FileLoad.Run(order, store);
            if (_loaded.FindChanged(lines) is { } changed)
            {
                throw new IOException($"'{changed}' has changed during its load. Stop the Redis that writes it, and start the node again");
            }

            RequireRoom(store, order);
            BeginCluster(store, target.NodeId, order);
            _loaded.Save(lines);
            target.Finish();
            HasLoaded = true;
            Log.LoadedRedisFiles(log, store.CountKeys(), order.Path, clock.ElapsedMilliseconds, options.Export is null
                ? "Later writes do not reach Redis's files. They do if the node starts with a redis.conf, or with the word redis-server"
                : "Later writes reach Redis's files when they would with Redis");
        }
        catch
        {
            target.Abandon();
            throw;
        }
    }

    /// <summary>Flushes the store, which also makes its size exact.</summary>
    private void RequireRoom(Store store, FileLoadOrder order)
    {
        store.Checkpoint();
        var bytesMax = options.Wanted.Values.TryGetValue("maxmemory", out var text) && MemorySize.TryParse(text, out var wanted) ? wanted : order.Settings.MaxMemoryBytes;
        store.Size.Expire(order.NowMs, enoughBytes: 0);
        if (OversizeLoad.Find(store.Size.Bytes, bytesMax) is { } oversize)
        {
            throw new OversizeLoadException($"'{order.Path}' is not loaded: {oversize.Problem}, and start the node again. Redis's files are unchanged");
        }
    }

    private void BeginCluster(Store store, ulong node, FileLoadOrder order)
    {
        using var machine = new KvStateMachine(store, new Executor(CommandTable.Default, new ServerStats()));
        machine.LoadState();
        var noCommands = new byte[EntryHeader.Bytes];
        new EntryHeader(Count: 0, IsLong: false).Write(noCommands);
        _ = new ClusterRestore(machine, ClusterLevel.OfThisProgram, store.ClockMs)
            .BeginCluster(options.DataDirectory, options.LogDirectory, node, options.Advertise, order.Level, noCommands);
    }
}

internal sealed class LoadStoppedException() : Exception("stopped while it loaded Redis's files; the next start loads them again");

internal sealed class OversizeLoadException(string message) : Exception(message);
