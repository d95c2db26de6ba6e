using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Raft.Snapshots;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Upgrade;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>
/// <c>kvnode check DIR</c>: reads everything a stopped node has on disk and says what it found, a fact a line. Changes
/// nothing but the lock files, which keep a node from starting meanwhile. It also takes the last steps of an interrupted
/// <see cref="Conversion"/>, which only rename and remove files.
/// </summary>
/// <remarks>The last line is <c>sound</c> or <c>damaged</c>. LMDB keeps no checksums: a damaged page that is still well formed
/// shows only where one of our own rules is broken.</remarks>
internal static class CheckTool
{
    /// <returns>The process's exit code.</returns>
    /// <exception cref="DirectoryNotFoundException">There is nothing of a node there.</exception>
    /// <exception cref="DirectoryLockedException">A node, or another check, is running on it.</exception>
    public static int Run(string dataDirectory, string logDirectory, TextWriter output)
    {
        RequireDirectory(dataDirectory);
        RequireDirectory(logDirectory);
        RefuseAsideFolder(dataDirectory, logDirectory);
        Store.RequireOwnLayout(dataDirectory);
        RestoreTarget.RefuseUnfinished(dataDirectory);
        try
        {
            OwnLog.CheckPresent(logDirectory);
        }
        catch
        {
            // A running node has its log elsewhere. The advice for a lost log would be harmful there.
            DirectoryLock.HoldReadOnly(dataDirectory)?.Dispose();
            throw;
        }

        using var dataLock = DirectoryLock.Acquire(dataDirectory);
        using var logLock = NodeOptions.IsSameDirectory(dataDirectory, logDirectory) ? null : DirectoryLock.Acquire(logDirectory);

        var conversion = new Conversion(dataDirectory, logDirectory);
        var isEarlier = conversion.IsNeeded;
        if (!isEarlier && conversion.TryFinish())
        {
            output.WriteLine("an interrupted conversion of the files of release 0.1.0 was finished");
        }

        var isSound = isEarlier ? CheckEarlierFiles(dataDirectory, logDirectory, output) : CheckFiles(dataDirectory, logDirectory, output);
        (output as IJobProgress)?.Begin("verifying the snapshots");
        foreach (var root in new BackupPlaces(dataDirectory, logDirectory).Roots)
        {
            isSound &= WriteSnapshots(SnapshotDirectory.VerifyAll(root), output);
        }

        output.WriteLine(isSound ? "sound" : "damaged");
        return isSound ? ExitCodes.Ok : ExitCodes.BadData;
    }

    /// <summary>No node runs on such a folder, so the advice for a node's lost or damaged files would be harmful there.</summary>
    private static void RefuseAsideFolder(string dataDirectory, string logDirectory)
    {
        var folder = new DirectoryInfo(Path.TrimEndingDirectorySeparator(dataDirectory));
        var aside = folder.Name == DataFiles.Log ? folder.Parent : folder;
        if (aside is not null && AsideFolder.TimeOf(aside.Name) is not null)
        {
            throw new DirectoryNotFoundException(
                $"'{aside.FullName}' is a set-aside folder, which no node uses any more. kvnode log {OperatorCommands.WordOf(logDirectory)} lists the writes in its log");
        }
    }

    private static bool CheckFiles(string dataDirectory, string logDirectory, TextWriter output)
    {
        var progress = output as IJobProgress;
        var storeReport = Store.Verify(dataDirectory, DataTypes.Layouts, progress);
        var storeIsSound = storeReport.Findings.Count == 0;
        var applied = storeIsSound ? new EntryId(storeReport.AppliedTerm, storeReport.AppliedIndex) : (EntryId?)null;
        // After a crash right behind the install of a received snapshot the log has not heard of it yet.
        var installed = new EntryId(storeReport.InstalledTerm, storeReport.InstalledIndex);
        progress?.Begin("verifying the log");
        var logReport = OwnLog.Inspect(dataDirectory, logDirectory, applied, installed: applied == installed);
        WriteStore(storeReport, output);
        foreach (var finding in logReport.Findings)
        {
            output.WriteLine(finding);
        }

        var identityDamage = IdentityCopy.FindRestorableDamage(dataDirectory);
        if (identityDamage is not null)
        {
            output.WriteLine($"{identityDamage}. The next start restores it from '{DataFiles.IdentityCopy}'");
        }

        return storeIsSound && logReport.Sound && identityDamage is null;
    }

    private static bool CheckEarlierFiles(string dataDirectory, string logDirectory, TextWriter output)
    {
        output.WriteLine("these are files of release 0.1.0: the next start converts them");
        try
        {
            var store = new EarlierStore(dataDirectory);
            output.WriteLine($"store: {store.Keys} keys, up to entry {store.Applied}, in {store.FileBytes} bytes");
            var log = new EarlierLog(dataDirectory, logDirectory, store.Applied, store.IsInstalled);
            foreach (var finding in log.Report.Findings)
            {
                output.WriteLine(finding);
            }

            if (log.Report.Sound)
            {
                output.WriteLine(
                    $"the conversion needs about {store.CopyBytesNeeded} bytes for the store and {log.Measure(EarlierEntries.Translate)} for the log");
            }

            return log.Report.Sound;
        }
        catch (Exception e) when (Failure.Of(e).ExitCode == ExitCodes.BadData)
        {
            output.WriteLine(e.Message);
            return false;
        }
    }

    /// <summary>Says whether a directory is missing or only closed to this user, for whom all files in it seem to be missing.</summary>
    /// <exception cref="DirectoryNotFoundException">It is not there.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read it.</exception>
    internal static void RequireDirectory(string directory)
    {
        try
        {
            using var entries = Directory.EnumerateFileSystemEntries(directory).GetEnumerator();
            _ = entries.MoveNext() ? File.GetAttributes(entries.Current) : default;
        }
        catch (DirectoryNotFoundException e)
        {
            throw new DirectoryNotFoundException(File.Exists(directory)
                ? $"'{directory}' is a file. kvnode check takes a data directory or an archive; kvnode --parse-snapshot FILE >/dev/null verifies a backup"
                : $"there is no directory '{directory}'", e);
        }
    }

    private static void WriteStore(DiskVerifyReport report, TextWriter output)
    {
        foreach (var finding in report.Findings)
        {
            output.WriteLine($"store: {finding}");
        }

        output.WriteLine(
            $"store: {report.Keys} keys, up to entry {new EntryId(report.AppliedTerm, report.AppliedIndex)}, in {report.FileBytes} bytes");
    }

    private static bool WriteSnapshots(IReadOnlyList<SnapshotCheck> snapshots, TextWriter output)
    {
        var isSound = true;
        foreach (var snapshot in snapshots)
        {
            isSound &= snapshot.Problem is null;
            output.WriteLine(
                snapshot is { Problem: null, Info: { } info }
                    ? $"snapshot {snapshot.Id}: {info.Count} keys in {info.Size} bytes"
                    : $"snapshot {snapshot.Id}: {snapshot.Problem}");
        }

        return isSound;
    }
}
