using System.IO.Enumeration;
using KvNode.Native;
using KvNode.Raft.Snapshots;

namespace KvNode.Archive.Stores;

/// <summary>Objects as files that only their owner may read. Each is written as a draft, synced and renamed.</summary>
/// <param name="keepsReserve">It does not fill the disk, which may be that of the node's log.</param>
internal sealed class DirectoryStore(string directory, bool keepsReserve = true) : IObjectStore
{
    private const string DraftEnding = ".draft";

    public string Location { get; } = Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory));

    /// <summary>Gives the free space that an object in a folder must leave, where that is more than the usual bound.</summary>
    public Func<string, long> KeptFreeBytesIn { get; init; } = static _ => 0;

    public List<StoredObject> List(string folder, string after = "")
    {
        var options = new EnumerationOptions { IgnoreInaccessible = false };
        try
        {
            var found = new FileSystemEnumerable<StoredObject>(
                PathOf(folder),
                (ref file) => file.IsDirectory ? new StoredObject($"{folder}{file.FileName}/", 0) : new StoredObject($"{folder}{file.FileName}", file.Length),
                options)
            {
                // Before the length is asked for, which costs a system call.
                ShouldIncludePredicate = (ref file) => !file.FileName.EndsWith(DraftEnding, StringComparison.Ordinal)
                    && string.CompareOrdinal($"{folder}{file.FileName}", after) > 0,
            };
            return [.. found.OrderBy(static file => file.Name, StringComparer.Ordinal)];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    public Stream Open(string name)
    {
        try
        {
            return new FileStream(PathOf(name), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0, FileOptions.SequentialScan);
        }
        catch (DirectoryNotFoundException e)
        {
            throw new FileNotFoundException(e.Message, e);
        }
    }

    public IObjectWriter Create(string name, double urgency = 0)
    {
        var path = PathOf(name);
        var folder = Path.GetDirectoryName(path)!;
        MakeDirectory(folder);
        return new Draft(path, keepsReserve ? DiskRoom.Of(folder).Leaving(() => KeptFreeBytesIn(folder)) : null, urgency);
    }

    public void Delete(string name) => LargeFile.Delete(PathOf(name));

    public void DeleteDrafts(string folder)
    {
        foreach (var draft in Directory.Exists(PathOf(folder)) ? Directory.GetFiles(PathOf(folder), "*" + DraftEnding) : [])
        {
            LargeFile.Delete(draft);
        }
    }

    /// <summary>For a process that ends at once, while another thread may be writing the object.</summary>
    public void DeleteDraftsOf(string name)
    {
        foreach (var draft in Directory.GetFiles(Location, "*" + DraftEnding))
        {
            if (draft.StartsWith(PathOf(name) + ".", StringComparison.Ordinal))
            {
                File.Delete(draft);
            }
        }
    }

    public void Dispose()
    {
    }

    private static void MakeDirectory(string path)
    {
        if (Directory.Exists(path) || Path.GetDirectoryName(path) is not { } parent)
        {
            return;
        }

        MakeDirectory(parent);
        _ = PrivateFiles.CreateDirectory(path, PrivateFiles.OwnerOnly | UnixFileMode.UserExecute);
        Libc.SyncDirectory(parent);
    }

    private string PathOf(string name) => Path.Join(Location, name);

    private sealed class Draft : IObjectWriter
    {
        private readonly string _path;
        private readonly string _draft;
        private readonly FileStream _file;
        private readonly BulkWriter _writer;
        private readonly DiskRoom? _room;

        public Draft(string path, DiskRoom? room, double urgency)
        {
            // Two leaders may write the same object.
            (_path, _draft) = (path, $"{path}.{Guid.NewGuid():N}{DraftEnding}");
            var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 };
            _room = room;
            _file = PrivateFiles.Open(_draft, options, PrivateFiles.OwnerOnly);
            _writer = new BulkWriter(_file.SafeFileHandle) { Urgency = urgency };
        }

        public void Write(ReadOnlySpan<byte> bytes)
        {
            if (_room?.SpareBytes < bytes.Length)
            {
                throw new IOException($"the disk of '{Path.GetDirectoryName(_path)}' is nearly full");
            }

            _writer.Append(bytes);
        }

        public void Commit()
        {
            Libc.SyncAll(_file.SafeFileHandle, _draft);
            _file.Dispose();
            Rename.File(_draft, _path, overwrite: true);
            Libc.SyncDirectory(Path.GetDirectoryName(_path)!);
        }

        public void Dispose()
        {
            _file.Dispose();
            try
            {
                LargeFile.Delete(_draft);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // DeleteDrafts takes it later.
            }
        }
    }
}
