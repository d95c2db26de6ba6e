using KvNode.Raft.Snapshots;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Hosting;

/// <summary>A <c>state.bin</c> as the source of a restore. It stays open, so it may belong to another user than the node's.</summary>
internal sealed class BackupFile : IDisposable
{
    private readonly FileStream _file;

    private BackupFile(FileStream file) => _file = file;

    /// <param name="path">The file, its directory, or <c>-</c> for standard input.</param>
    /// <returns>Null: there is no such file, but perhaps an archive.</returns>
    public static BackupFile? TryOpen(string path)
    {
        if (path == "-")
        {
            using var input = Console.OpenStandardInput();
            return new BackupFile(ParseSnapshot.Spool(input));
        }

        path = Directory.Exists(path) ? Path.Combine(path, SnapshotDirectory.StateFileName) : path;
        if (!File.Exists(path))
        {
            return null;
        }

        var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        if (file.CanSeek)
        {
            return new BackupFile(file);
        }

        using (file)
        {
            return new BackupFile(ParseSnapshot.Spool(file));
        }
    }

    /// <exception cref="MomentNotFoundException">The options ask for another moment than the file's.</exception>
    /// <exception cref="SnapshotFormatException">The file is damaged, or not KvNode's.</exception>
    public RestorePlan Verify(RestoreOptions options, TextWriter output)
    {
        if (options.ToTimeMs is not null || options.BeforeEntry is not null)
        {
            throw new MomentNotFoundException($"'{options.From}' is one backup, and holds one moment. --to-time and --before-entry need the archive of --backup-to");
        }

        if (ParseSnapshot.IsOfOtherProgram(_file))
        {
            throw new SnapshotFormatException($"'{options.From}' is a snapshot of the original kvnode or of bitraft: load it with --parse-snapshot");
        }

        var backup = new VerifiedBackup(Rewind, _file.Length, output);
        output.WriteLine($"verified the backup of entry {backup.Position}");
        return new RestorePlan(backup);
    }

    public void Dispose() => _file.Dispose();

    private Rewound Rewind()
    {
        _file.Position = 0;
        return new Rewound(_file);
    }

    /// <summary>Its end leaves the file open.</summary>
    private sealed class Rewound(FileStream file) : InputStream
    {
        public override int Read(Span<byte> buffer) => file.Read(buffer);
    }
}
