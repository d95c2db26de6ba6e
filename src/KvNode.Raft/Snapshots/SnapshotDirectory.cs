using KvNode.Native;

namespace KvNode.Raft.Snapshots;

/// <summary>
/// The snapshots of one node: <c>&lt;root&gt;/&lt;term&gt;-&lt;index&gt;-&lt;ms&gt;/{state.bin,meta.json}</c>.
/// </summary>
/// <remarks>
/// <para>A snapshot is written aside under its name plus <c>.tmp</c>, synced (both files, then their directory),
/// renamed, and the rename synced. So a directory without <c>.tmp</c> is whole whenever the machine stops, and one with
/// it is rubbish, which the constructor removes. Removal goes the same way back: renamed to <c>.tmp</c>, then
/// deleted.</para>
/// <para>All members may be called from any thread; saves wait for each other. Only one process at a time may own a
/// root: the log directory's lock sees to that. <see cref="Verify"/> and <see cref="VerifyAll"/> change nothing.</para>
/// </remarks>
public sealed class SnapshotDirectory
{
    /// <summary>The host's state, in the directory of each snapshot.</summary>
    public const string StateFileName = "state.bin";

    private const string TemporarySuffix = ".tmp";

    private const int CopyBytes = 1024 * 1024;

    private readonly string _root;
    private readonly int _keep;
    private readonly TimeProvider _time;
    private readonly DiskRoom _room;
    private readonly Lock _saving = new();

    // Times in names only go up, so that two snapshots of the same entry differ and sort by age.
    private long _lastUnixMs;

    /// <summary>Opens the directory, makes it when missing, and removes what an interrupted save or removal
    /// left.</summary>
    /// <param name="root">Usually <c>&lt;log-dir&gt;/snapshots</c>. Its parent must exist.</param>
    /// <param name="keep">Snapshots to keep, at least 1.</param>
    /// <param name="room">Null: the usual bound on the root's disk.</param>
    /// <exception cref="SyncFailedException">The new directory could not be made durable.</exception>
    public SnapshotDirectory(string root, int keep, DiskRoom? room = null)
        : this(root, keep, TimeProvider.System, room)
    {
    }

    internal SnapshotDirectory(string root, int keep, TimeProvider time, DiskRoom? room = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(keep, 1);
        _root = Path.GetFullPath(root);
        _keep = keep;
        _time = time;
        _room = room ?? DiskRoom.Of(_root);
        if (!Directory.Exists(_root))
        {
            _ = PrivateFiles.CreateDirectory(_root);
            Libc.SyncDirectory(Path.GetDirectoryName(_root) ?? _root);
        }

        foreach (var directory in Directory.GetDirectories(_root))
        {
            if (directory.EndsWith(TemporarySuffix, StringComparison.Ordinal))
            {
                Directory.Delete(directory, recursive: true);
            }
            else if (SnapshotId.TryParse(Path.GetFileName(directory), out var id))
            {
                _lastUnixMs = Math.Max(_lastUnixMs, id.UnixMs);
            }
        }
    }

    /// <summary>The steps of <see cref="Save"/>, in order; each is announced before it is done.</summary>
    internal enum SaveStep
    {
        MakeDirectory,
        WriteState,
        SyncState,
        WriteMeta,
        SyncMeta,
        SyncDirectory,
        Rename,
        SyncRoot,
        RemoveOld,
        Done,
    }

    /// <summary>For tests: called before each step; what it throws happens there.</summary>
    internal Action<SaveStep>? Failpoint { get; set; }

    /// <summary>Writes a snapshot, durable when this returns, and removes those beyond the number to keep.</summary>
    /// <exception cref="SyncFailedException">The sync of the root failed; nothing may be assumed about its names any more.</exception>
    /// <exception cref="IOException">The disk is full or refuses; nothing was left behind, and a later try may
    /// succeed.</exception>
    /// <exception cref="OperationCanceledException">As asked for; nothing was left behind.</exception>
    public SnapshotInfo Save(ISnapshotReader reader, CancellationToken end = default)
    {
        ArgumentNullException.ThrowIfNull(reader);
        lock (_saving)
        {
            var id = NextId(reader.Meta.Position);
            var target = Path.Combine(_root, id.ToString());
            var temporary = target + TemporarySuffix;
            SnapshotInfo info;
            try
            {
                info = WriteAside(temporary, id, reader, end);
                Step(SaveStep.Rename);
                Rename.Directory(temporary, target);
            }
            catch (Exception e)
            {
                RemoveLeftover(temporary, isUrgent: () => end.IsCancellationRequested || _room.SpareBytes < CopyBytes);
                var isFull = e is IOException error && SystemError.IsDiskFull(error);
                if (isFull || e is SyncFailedException)
                {
                    // Nothing depends on files that are gone, so the failed sync is no more than a failed backup.
                    var reason = isFull ? $"no space left in '{_root}', where {_room.DescribeKept()}" : e.Message;
                    throw new IOException($"snapshot {id} not written: {reason}", e);
                }

                throw;
            }

            Step(SaveStep.SyncRoot);
            Libc.SyncDirectory(_root);
            Step(SaveStep.RemoveOld);
            RemoveOld(id, end);
            Step(SaveStep.Done);
            return info;
        }
    }

    /// <summary>The complete snapshots, newest first: name, meta.json and size agree. Checksums of the states are not
    /// verified here; what is not complete is left out (see <see cref="VerifyAll"/>).</summary>
    public IReadOnlyList<SnapshotInfo> List()
    {
        var found = new List<(SnapshotId Id, SnapshotInfo Info)>();
        foreach (var name in Names(_root))
        {
            if (SnapshotId.TryParse(name, out var id)
                && Examine(_root, name, content: false) is { Problem: null } check)
            {
                found.Add((id, check.Info!));
            }
        }

        found.Sort(static (a, b) => SnapshotId.Compare(b.Id, a.Id));
        return found.ConvertAll(static pair => pair.Info);
    }

    /// <summary>Reads one snapshot whole and compares everything that is recorded twice: name, meta.json, size,
    /// CRC.</summary>
    public static SnapshotCheck Verify(string root, string id) => Examine(root, id, content: true);

    /// <summary><see cref="Verify"/> for each directory under the root, by name; leftovers of an interrupted save are
    /// passed over, as the next start removes them. Empty when there is no such root.</summary>
    public static IReadOnlyList<SnapshotCheck> VerifyAll(string root)
    {
        var checks = new List<SnapshotCheck>();
        foreach (var name in Names(root))
        {
            if (!name.EndsWith(TemporarySuffix, StringComparison.Ordinal))
            {
                checks.Add(Verify(root, name));
            }
        }

        return checks;
    }

    private SnapshotId NextId(EntryId position)
    {
        _lastUnixMs = Math.Max(_time.GetUtcNow().ToUnixTimeMilliseconds(), _lastUnixMs + 1);
        return new SnapshotId(position, _lastUnixMs);
    }

    private SnapshotInfo WriteAside(string directory, SnapshotId id, ISnapshotReader reader, CancellationToken end)
    {
        Step(SaveStep.MakeDirectory);
        _ = PrivateFiles.CreateDirectory(directory);
        Step(SaveStep.WriteState);
        var (size, crc) = WriteState(Path.Combine(directory, StateFileName), reader, end);
        var info = new SnapshotInfo
        {
            Id = id.ToString(),
            Position = id.Position,
            UnixMs = id.UnixMs,
            Size = size,
            Crc = crc,
            Count = reader.Meta.Count,
            Members = reader.Meta.Members,
            Labels = reader.Meta.Labels,
            Format = SnapshotMetaFile.FormatVersion,
        };

        Step(SaveStep.WriteMeta);
        var metaPath = Path.Combine(directory, SnapshotMetaFile.FileName);
        using (var file = PrivateFiles.OpenHandle(metaPath, FileMode.CreateNew, FileAccess.Write))
        {
            RandomAccess.Write(file, SnapshotMetaFile.Encode(info), 0);
            Step(SaveStep.SyncMeta);
            Libc.SyncAll(file, metaPath);
        }

        Step(SaveStep.SyncDirectory);
        Libc.SyncDirectory(directory);
        return info;
    }

    private (long Size, ulong Crc) WriteState(string path, ISnapshotReader reader, CancellationToken end)
    {
        var buffer = new byte[CopyBytes];
        var crc = Crc64Xz.Begin();
        using var file = PrivateFiles.OpenHandle(path, FileMode.CreateNew, FileAccess.Write);
        var writer = new BulkWriter(file);
        int count;
        while ((count = reader.Read(buffer)) > 0)
        {
            end.ThrowIfCancellationRequested();
            if (_room.SpareBytes < count)
            {
                throw new IOException("the log and the store need the rest of the disk", Linux.ENOSPC);
            }

            var bytes = buffer.AsSpan(0, count);
            writer.Append(bytes);
            crc.Append(bytes);
        }

        Step(SaveStep.SyncState);
        Libc.SyncAll(file, path);
        return (writer.Length, crc.GetCurrentHashAsUInt64());
    }

    private void Step(SaveStep step) => Failpoint?.Invoke(step);

    /// <summary>Best effort: the error that brought us here matters more, and the next start tries again.</summary>
    private static void RemoveLeftover(string temporary, Func<bool> isUrgent)
    {
        try
        {
            if (Directory.Exists(temporary))
            {
                LargeFile.DeleteDirectory(temporary, isUrgent);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Nothing depends on it.
        }
    }

    /// <summary>
    /// Removes complete snapshots of ours beyond the number to keep, never the one just made. Damaged ones, and those
    /// of the original kvnode, do not count and stay for a person to see.
    /// </summary>
    private void RemoveOld(SnapshotId saved, CancellationToken end)
    {
        var kept = 1;
        foreach (var info in List())
        {
            if (info.Format == 0 || info.Id == saved.ToString() || ++kept <= _keep)
            {
                continue;
            }

            var path = Path.Combine(_root, info.Id);
            try
            {
                Rename.Directory(path, path + TemporarySuffix);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The new snapshot is safe all the same; this one is tried again at the next save.
                continue;
            }

            // A power loss may keep the removal of files and lose a rename before it: the rename must be durable first,
            // or what is left looks like a damaged snapshot.
            Libc.SyncDirectory(_root);
            RemoveLeftover(path + TemporarySuffix, () => end.IsCancellationRequested);
        }
    }

    private static List<string> Names(string root)
    {
        var names = new List<string>();
        if (Directory.Exists(root))
        {
            foreach (var path in Directory.GetDirectories(root))
            {
                names.Add(Path.GetFileName(path));
            }
        }

        names.Sort(StringComparer.Ordinal);
        return names;
    }

    private static SnapshotCheck Examine(string root, string id, bool content)
    {
        SnapshotInfo? info = null;
        try
        {
            info = ReadMeta(Path.Combine(root, id, SnapshotMetaFile.FileName));
            return new SnapshotCheck(id, FindProblem(root, id, info, content), info);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return new SnapshotCheck(id, e.Message, info);
        }
    }

    private static string? FindProblem(string root, string id, SnapshotInfo info, bool content)
    {
        if (info.Id != id)
        {
            return $"{SnapshotMetaFile.FileName} belongs to {info.Id}";
        }

        var path = Path.Combine(root, id, StateFileName);
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, CopyBytes);
        if (file.Length != info.Size)
        {
            return $"{StateFileName} has {file.Length} bytes, {SnapshotMetaFile.FileName} says {info.Size}";
        }

        if (!content)
        {
            return null;
        }

        var crc = Crc64Xz.Begin();
        crc.Append(file);
        return crc.GetCurrentHashAsUInt64() == info.Crc ? null : $"{StateFileName} is damaged: its CRC is wrong";
    }

    private static SnapshotInfo ReadMeta(string path)
    {
        var length = new FileInfo(path).Length;
        return length <= SnapshotMetaFile.BytesMax
            ? SnapshotMetaFile.Decode(File.ReadAllBytes(path))
            : throw new SnapshotInvalidException($"{SnapshotMetaFile.FileName} has {length} bytes");
    }
}
