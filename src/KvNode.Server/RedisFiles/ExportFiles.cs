using System.IO.Hashing;
using System.Text;
using KvNode.Native;
using KvNode.Protocol.Rdb;
using KvNode.Raft.Snapshots;
using KvNode.Server.Backups;
using KvNode.Server.Options;
using KvNode.Transfer.Replicas;

namespace KvNode.Server.RedisFiles;

/// <summary>The files that an export replaces.</summary>
[Flags]
internal enum ExportTargets
{
    None = 0,
    Dump = 1,
    AppendOnly = 2,
}

/// <summary>Puts an export in the place of Redis's files. After a crash at any step, Redis loads the earlier data or the new data, and a node starts.</summary>
/// <remarks>
/// <para>First all new files are written under temporary names, so a full disk changes nothing. Files that this cluster has not exported get a second name
/// in a new folder. Then the notes allow both versions of each file, the files are renamed, and the notes drop the old versions.</para>
/// <para>An export gives the append-only files a new sequence number, and takes effect with the rename of their manifest. Until then, both the earlier
/// <see cref="IncrementFile"/> and the new one get the writes.</para>
/// <para>One thread at a time, and one that may block, if nothing else is said.</para>
/// </remarks>
internal sealed class ExportFiles
{
    private readonly string _directory;
    private readonly RedisFileOptions _names;
    private readonly Func<string, DiskRoom> _roomIn;
    private readonly ILogger _log;
    private readonly LoadedFiles _loaded;
    private readonly AppendOnlyFiles _appended;
    private readonly Dictionary<string, (long Bytes, DateTime Time)> _atStart = new(StringComparer.Ordinal);
    private volatile IncrementFile? _increment;

    public ExportFiles(string directory, RedisFileOptions names, Func<string, DiskRoom> roomIn, ILogger log)
    {
        (_directory, _names, _roomIn, _log) = (Path.GetFullPath(directory), names, roomIn, log);
        _loaded = new LoadedFiles(_directory);
        _appended = new AppendOnlyFiles(_directory, names);
    }

    /// <summary>An empty <c>dbfilename</c> is a known way to keep Redis from saving.</summary>
    public bool HasDumpName => _names.DumpName.Length > 0;

    /// <summary>The directory had append-only files when the node started.</summary>
    public bool HadAppendOnlyFiles { get; private set; }

    /// <summary>The node has loaded or exported some files.</summary>
    public bool AreNoted => _loaded.Exists;

    /// <inheritdoc cref="ExportNote"/>
    public ExportNote Note { get; private set; } = new();

    /// <summary>Null: this run has none. Any thread.</summary>
    public IncrementFile? Increment => _increment;

    /// <summary>The size of the base that the <see cref="Increment"/> follows.</summary>
    public long BaseBytes { get; private set; }

    private string Dump => Path.Combine(_directory, _names.DumpName);

    /// <summary>Looks at the files that the node finds at its start, and deletes the remains of an interrupted export.</summary>
    public void Open()
    {
        Note = ExportNote.Read(_directory);
        var appended = _appended.List();
        HadAppendOnlyFiles = appended.Length > 0;
        foreach (var path in appended.Append(Dump).Where(File.Exists))
        {
            _atStart[path] = StampOf(path);
        }

        Note = Note with { Format = FindFormatOfRedis() ?? Note.Format };
        DeleteDrafts();
    }

    /// <summary>A later start finds the note, and so knows that the node exports, even before it has any file of Redis.</summary>
    public void NoteRole() => SaveNote(Note);

    /// <summary>Goes on with the increment of the last run.</summary>
    /// <param name="tapAt">Null: the stream lacks that place.</param>
    public void Resume(ulong cluster, Func<StreamPlace, StreamTap?> tapAt, bool keepsTransactions)
    {
        var path = _appended.FindIncrement();
        if (path is not null && _loaded.FindPieces(Note.Files, path) is { } start)
        {
            BaseBytes = start + StampOf(_appended.BaseOf(_appended.NumberOf(path))).Bytes;
            tapAt = Note.Cluster == cluster ? tapAt : static _ => null;
            _increment = IncrementFile.Resume(path, start, tapAt, keepsTransactions, _roomIn(Path.GetDirectoryName(path)!), _log);
            _atStart[path] = StampOf(path);
        }
    }

    /// <summary>The node appends no further writes.</summary>
    public void CloseIncrement()
    {
        _increment?.Sync();
        _increment?.Dispose();
        _increment = null;
    }

    public void NoteSaveLines(string text)
    {
        Note = Note with { SaveLines = text };
        try
        {
            Note.Save(_directory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next export writes the note too, and reports a disk that still fails.
        }
    }

    /// <param name="follows">The append-only files get the later writes too.</param>
    /// <param name="write">Gives the bytes of the RDB file to its first argument, and lets the second one follow from that state on.</param>
    /// <returns>The paths that Redis would load.</returns>
    /// <exception cref="IOException">Each file has its earlier content, or the new one.</exception>
    public string[] Replace(ExportTargets targets, bool follows, ulong cluster, Action<Action<ReadOnlySpan<byte>>, IncrementFile?> write)
    {
        RequireUsableNames(targets);
        DeleteDrafts();
        IncrementFile? increment = null;
        try
        {
            var appended = targets.HasFlag(ExportTargets.AppendOnly) ? _appended.List() : [];
            var number = appended.Select(_appended.NumberOf).DefaultIfEmpty().Max() + 1;
            increment = follows ? CreateIncrement(number) : null;
            var draft = DraftIn(_directory, "rdb");
            var hash = WriteDraft(draft, send => write(send, increment));
            string[] dump = targets.HasFlag(ExportTargets.Dump) && File.Exists(Dump) ? [Dump] : [];
            var own = Note.Cluster == cluster ? Note.Files : [];
            string[] foreign = [.. appended.Concat(dump).Where(path => !_loaded.Describes(own, path))];
            Array.ForEach(foreign, RequireUnchanged);

            List<Staged> staged = targets.HasFlag(ExportTargets.AppendOnly) ? StageAppended(draft, hash, number, increment, targets) : [];
            if (targets.HasFlag(ExportTargets.Dump))
            {
                staged.Add(new Staged(draft, Dump, hash));
            }

            TakeMode(staged, dump.Concat(appended).FirstOrDefault());
            Keep(foreign, ListKept(foreign, appended, own));
            Switch(staged, increment, outdated: [.. appended.Except([_appended.Manifest, _appended.Single], StringComparer.Ordinal)], Note with { Cluster = cluster, Files = own });
            return [.. staged.Where(file => file.Hash == hash).Select(static file => file.Target)];
        }
        finally
        {
            if (increment != _increment)
            {
                increment?.Dispose();
            }

            DeleteDrafts();
        }
    }

    private static (long Bytes, DateTime Time) StampOf(string path) => new FileInfo(path) is { Exists: true } file ? (file.Length, file.LastWriteTimeUtc) : default;

    private static string DraftIn(string folder, string ending) => Path.Combine(folder, DataFiles.ExportDraftPrefix + ending);

    /// <summary>A backup job may run as another user, who could read Redis's file.</summary>
    private static void TakeMode(List<Staged> staged, string? earlier)
    {
        if (PrivateFiles.HasModes && earlier is not null)
        {
            foreach (var file in staged)
            {
                File.SetUnixFileMode(file.Draft, File.GetUnixFileMode(earlier) | PrivateFiles.OwnerOnly);
            }
        }
    }

    /// <summary>The version of the newest file that a Redis has written since the last export.</summary>
    private RdbFormat? FindFormatOfRedis()
    {
        var exportedAt = StampOf(ExportNote.PathIn(_directory)).Time;
        var head = new byte[RdbFormat.HeadBytes + MemberMark.Start.Length];
        foreach (var (path, _) in _atStart.Where(file => file.Value.Time > exportedAt).OrderByDescending(static file => file.Value.Time))
        {
            using var file = File.OpenRead(path);
            var count = file.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
            var isOfRedis = head[RdbFormat.HeadBytes] == MemberMark.Start[0] && !head.AsSpan().EndsWith(MemberMark.Start);

            // A file without Redis's own fields is an export, whose version may only be the lowest one for its data.
            if (count == head.Length && RdbFormat.Of(head) is { } format && (isOfRedis || format.HasFieldTimes))
            {
                return format;
            }
        }

        return Note.Format is null && _appended.IsSingle ? RdbFormat.Redis6 : null;
    }

    private void RequireUsableNames(ExportTargets targets)
    {
        string[] dump = targets.HasFlag(ExportTargets.Dump) ? [_names.DumpName] : [];
        string[] appended = targets.HasFlag(ExportTargets.AppendOnly) ? [_names.AppendDirectory, _names.AppendName] : [];
        foreach (var name in dump.Concat(appended))
        {
            if (name != Path.GetFileName(name) || name.Trim('.').Length == 0 || DataFiles.All.Any(file => file.Name.Split('/', '*')[0] == name))
            {
                throw new IOException($"'{name}' is a path, or the name of a file of the node. Change dbfilename, appendfilename or appenddirname");
            }
        }
    }

    /// <summary>Another server may be running in this directory, or somebody has put a backup there for the next start.</summary>
    private void RequireUnchanged(string path)
    {
        if (_atStart.GetValueOrDefault(path) != StampOf(path))
        {
            throw new IOException($"another program has written '{path}' since the node started. Stop that program, and move the file away");
        }
    }

    /// <returns>The hash of the file.</returns>
    private string WriteDraft(string path, Action<Action<ReadOnlySpan<byte>>> write)
    {
        var room = _roomIn(_directory);
        var hash = new XxHash128();
        using var file = PrivateFiles.OpenHandle(path, FileMode.CreateNew, FileAccess.Write);
        var writer = new BulkWriter(file);
        write(bytes =>
        {
            if (room.SpareBytes < bytes.Length)
            {
                throw new IOException($"no space left in '{_directory}', where {room.DescribeKept()}");
            }

            hash.Append(bytes);
            writer.Append(bytes);
        });
        Libc.SyncAll(file, path);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    /// <summary>The new increment takes the writes while the base is written, so that they need not wait in memory.</summary>
    private IncrementFile CreateIncrement(long number)
    {
        var (folder, target) = _appended.IsSingle ? (_directory, _appended.Single) : (CreateFolder(), _appended.IncrementOf(number));
        return IncrementFile.Create(DraftIn(folder, "incr"), target, _roomIn(folder), _log);
    }

    private string CreateFolder()
    {
        var folder = PrivateFiles.CreateDirectory(_appended.Folder).FullName;
        Libc.SyncDirectory(_directory);
        return folder;
    }

    /// <returns>In the order of their renames. The last one makes Redis load them.</returns>
    private List<Staged> StageAppended(string draft, string hash, long number, IncrementFile? increment, ExportTargets targets)
    {
        if (_appended.IsSingle)
        {
            // Redis appends to this file, so it must not be the dump under another name.
            var single = DraftIn(_directory, "aof");
            DumpFile.Copy(draft, single, _roomIn(_directory));
            increment?.MoveBehind(single);
            return [new Staged(single, _appended.Single, hash)];
        }

        var folder = CreateFolder();
        var baseDraft = DraftIn(folder, "base");
        if (targets.HasFlag(ExportTargets.Dump))
        {
            // If both were one file, a cp of a backup over the dump would replace the base too.
            DumpFile.Copy(draft, baseDraft, _roomIn(folder));
        }
        else
        {
            LinkOrCopy(draft, baseDraft);
        }

        return
        [
            new Staged(baseDraft, _appended.BaseOf(number), hash),
            increment is null ? StageText("incr", _appended.IncrementOf(number), "") : new Staged(DraftIn(folder, "incr"), increment.Target, Hash: ""),
            StageText("list", _appended.Manifest, _appended.ManifestOf(number)),
        ];

        Staged StageText(string ending, string target, string text) =>
            new(DraftIn(folder, ending), target, WriteDraft(DraftIn(folder, ending), send => send(Encoding.UTF8.GetBytes(text))));
    }

    private void LinkOrCopy(string source, string target)
    {
        if (!DumpFile.TryLink(target, source))
        {
            DumpFile.Copy(source, target, _roomIn(Path.GetDirectoryName(target)!));
            File.SetLastWriteTimeUtc(target, File.GetLastWriteTimeUtc(source));
        }
    }

    /// <summary>The append-only files are of use only together. Redis's dump goes into the same folder, even if a later export replaces it.</summary>
    /// <param name="own">The lines of this cluster's exports.</param>
    private string[] ListKept(string[] foreign, string[] appended, NotedFile[] own)
    {
        if (!appended.Intersect(foreign, StringComparer.Ordinal).Any())
        {
            return foreign;
        }

        var hasForeignDump = File.Exists(Dump) && !_loaded.Describes(own, Dump);
        return hasForeignDump ? [.. appended.Union([Dump], StringComparer.Ordinal)] : appended;
    }

    /// <summary>Gives the files a second name, in a folder on which Redis can start.</summary>
    /// <param name="foreign">An export that was interrupted may have kept these already.</param>
    private void Keep(string[] foreign, string[] files)
    {
        var folders = Directory.GetDirectories(_directory, DataFiles.RedisKeptPrefix + "*");
        if (foreign.Length == 0 || Array.Exists(folders, folder => Array.TrueForAll(foreign, path => StampOf(PlaceIn(folder, path)) == StampOf(path))))
        {
            return;
        }

        var draft = DraftIn(_directory, "kept");
        foreach (var path in files)
        {
            var place = PlaceIn(draft, path);
            var parent = PrivateFiles.CreateDirectory(Path.GetDirectoryName(place)!).FullName;
            LinkOrCopy(path, place);
            Libc.SyncDirectory(parent);
        }

        var time = DateTimeOffset.UtcNow;
        while (Path.Exists(FolderAt(time)))
        {
            time = time.AddSeconds(1);
        }

        Libc.SyncDirectory(draft);
        Rename.Directory(draft, FolderAt(time));
        Libc.SyncDirectory(_directory);
        Log.RedisFilesKept(_log, FolderAt(time));

        string PlaceIn(string folder, string path) => Path.Combine(folder, Path.GetRelativePath(_directory, path));

        string FolderAt(DateTimeOffset utc) => Path.Combine(_directory, DataFiles.RedisKeptPrefix + DataFiles.TimeInName(utc));
    }

    /// <param name="outdated">The new manifest does not list these.</param>
    private void Switch(List<Staged> staged, IncrementFile? increment, string[] outdated, ExportNote note)
    {
        string[] targets = [.. staged.Select(static file => file.Target)];
        NotedFile[] lines = [.. staged.Select(file =>
            file.Target == increment?.Target ? _loaded.DescribeGrowing(file.Target, increment.Start) : _loaded.Describe(file.Draft, file.Hash, file.Target))];
        var baseBytes = StampOf(staged[0].Draft).Bytes;
        var noted = _loaded.Read(isStrict: false);
        SaveNote(note with { Files = [.. note.Files, .. lines] });
        _loaded.Save(_loaded.AllowBoth(noted, targets, lines));
        increment?.Sync();
        foreach (var file in staged)
        {
            if (!Rename.ReplacesOpenFiles && file.Target == _increment?.Target)
            {
                CloseIncrement();
            }

            LargeFile.Replace(file.Draft, file.Target);
            if (file.Target == _appended.Manifest || file.Target == _appended.Single)
            {
                _increment?.Dispose();
                (_increment, BaseBytes) = (increment, baseBytes);
            }
        }

        Array.ForEach(outdated, static path => LargeFile.Delete(path));
        if (outdated.Length > 0)
        {
            Libc.SyncDirectory(_appended.Folder);
        }

        _loaded.Save([.. _loaded.Without(noted, [.. targets, .. outdated]), .. lines]);
        SaveNote(note with { Files = [.. _loaded.Without(note.Files, [.. targets, .. outdated]), .. lines] });
    }

    private void SaveNote(ExportNote note)
    {
        note.Save(_directory);
        Note = note;
    }

    private void DeleteDrafts()
    {
        string[] folders = [_directory, _appended.Folder];
        foreach (var path in folders.Where(Directory.Exists).SelectMany(static folder => Directory.GetFileSystemEntries(folder, DataFiles.ExportDraftPrefix + "*")))
        {
            if (Directory.Exists(path))
            {
                LargeFile.DeleteDirectory(path);
            }
            else
            {
                // The log and the store may need the space now.
                LargeFile.Delete(path, isUrgent: () => _roomIn(_directory).SpareBytes < Limits.ExportUrgentSpareBytes);
            }
        }
    }

    /// <summary>A complete file under a temporary name.</summary>
    private sealed record Staged(string Draft, string Target, string Hash);
}
