using KvNode.Archive.Format;
using KvNode.Raft.Snapshots;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Tools;

/// <summary>A <c>state.bin</c> as the source of a restore. It stays open, so it may belong to another user than the node's.</summary>
internal sealed class BackupFile(FileStream file, RestoreOptions options, TextWriter output) : IRestoreSource
{
    /// <summary>False: there is no such file, but perhaps an archive.</summary>
    public static bool IsMeant(string from) => from == "-" || File.Exists(PathOf(from));

    /// <summary>Opens the file, the one in a backup's directory, or standard input.</summary>
    public static BackupFile Open(RestoreOptions options, TextWriter output)
    {
        if (options.From == "-")
        {
            using var input = Console.OpenStandardInput();
            return new BackupFile(ParseSnapshot.Spool(input), options, output);
        }

        var file = new FileStream(PathOf(options.From), FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        if (file.CanSeek)
        {
            return new BackupFile(file, options, output);
        }

        using (file)
        {
            return new BackupFile(ParseSnapshot.Spool(file), options, output);
        }
    }

    public RestorePlan Verify()
    {
        if (options is not { ToTimeMs: null, BeforeEntry: null, History: null, SkippedEntry.Index: 0 })
        {
            throw new MomentNotFoundException($"'{options.From}' is one backup, and holds one moment. Only the archive of --backup-to gives a choice");
        }

        if (ParseSnapshot.IsOfOtherProgram(file))
        {
            throw new SnapshotFormatException(
                $"'{options.From}' is a gzip file. Unpack a backup of KvNode first; load a snapshot of the original kvnode or of bitraft with --parse-snapshot");
        }

        // Somebody may have put the file into the directory of an encrypted archive.
        if (options is { KeyFile.Length: > 0, AllowsUnencrypted: false })
        {
            throw new ArchiveKeyException($"'{options.From}' is a state.bin that is not encrypted. Leave out --backup-key-file, or add --allow-unencrypted");
        }

        var backup = new VerifiedBackup(Rewind, file.Length, output);
        output.WriteLine($"verified the backup of entry {backup.Position}");
        return new RestorePlan(backup);
    }

    public void Dispose() => file.Dispose();

    private static string PathOf(string from) => Directory.Exists(from) ? Path.Combine(from, SnapshotDirectory.StateFileName) : from;

    private Rewound Rewind()
    {
        file.Position = 0;
        return new Rewound(file);
    }

    /// <summary>Its end leaves the file open.</summary>
    private sealed class Rewound(FileStream file) : InputStream
    {
        public override int Read(Span<byte> buffer) => file.Read(buffer);
    }
}
