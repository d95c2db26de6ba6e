using System.Globalization;
using System.Text;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Storage;

/// <summary>Another process uses the directory.</summary>
/// <param name="processId">The holder, as it wrote it into the lock file; null when that could not be read.</param>
public sealed class DirectoryLockedException(string directory, int? processId) : IOException(Describe(directory, processId))
{
    private static string Describe(string directory, int? processId)
    {
        var holder = NodeScope.Current.IsGuest ? "node" : "process";
        if (processId is { } pid)
        {
            holder += $" (pid {pid})";
        }

        return $"'{directory}' is in use by another {holder}; two nodes must not share a data directory";
    }
}

/// <summary>The exclusive right to a data directory, held until disposed or until the process ends, however it ends.</summary>
/// <remarks>
/// A <see cref="FileLock"/> on the file <c>LOCK</c>, which holds the process id in decimal and stays behind: removing it would let
/// two processes lock two files of the same name. LMDB's own lock file only orders writers, it does not keep a second
/// node out.
/// </remarks>
public sealed class DirectoryLock : IDisposable
{
    public const string FileName = DataFiles.Lock;

    private readonly string _directory;
    private SafeFileHandle _file;

    private DirectoryLock(string directory, SafeFileHandle file) => (_directory, _file) = (Path.GetFullPath(directory), file);

    /// <summary>Creates the directory if need be and takes its lock without waiting.</summary>
    /// <exception cref="DirectoryLockedException">Another process, or another part of this one, holds it.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not write there.</exception>
    /// <exception cref="IOException">The lock file cannot be opened.</exception>
    public static DirectoryLock Acquire(string directory)
    {
        _ = PrivateFiles.CreateDirectory(directory);
        return new DirectoryLock(directory, Take(directory));
    }

    /// <summary>Keeps nodes out as <see cref="Acquire"/> does, but writes nothing. So it also works on a disk that has become read-only.</summary>
    /// <returns>Null: there is no lock file, so no node runs there.</returns>
    /// <exception cref="DirectoryLockedException">Another process holds the directory.</exception>
    public static IDisposable? HoldReadOnly(string directory)
    {
        try
        {
            // For this, .NET takes an exclusive flock(2).
            return File.OpenHandle(Path.Combine(directory, FileName), FileMode.Open, FileAccess.Read, FileShare.None);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (IOException e) when (SystemError.Of(e) == EAGAIN)
        {
            throw new DirectoryLockedException(directory, processId: null);
        }
    }

    /// <summary>Locks a new file if somebody has deleted or replaced the old one, which keeps nobody out any more. It must not overlap <see cref="Dispose"/>.</summary>
    /// <returns>The file's path; null: the old one is in its place.</returns>
    /// <inheritdoc cref="Acquire" path="/exception"/>
    public string? RenewIfLost()
    {
        var path = Path.Combine(_directory, FileName);
        if (!FileId.IsLost(path, FileId.Of(_file)))
        {
            return null;
        }

        var file = Take(_directory);
        Dispose();
        _file = file;
        return path;
    }

    /// <summary>Gives the directory free.</summary>
    public void Dispose()
    {
        if (!_file.IsClosed)
        {
            FileLock.Release(_file);
        }
    }

    private static SafeFileHandle Take(string directory)
    {
        var file = FileLock.TryTake(Path.Combine(directory, FileName), out var note) ?? throw new DirectoryLockedException(directory, ParseProcessId(note));
        try
        {
            WriteProcessId(file, directory);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private static void WriteProcessId(SafeFileHandle file, string directory)
    {
        try
        {
            // An empty file would give back its block, and a full disk has no other one.
            var text = Encoding.ASCII.GetBytes(Environment.ProcessId.ToString(CultureInfo.InvariantCulture) + "\n");
            RandomAccess.Write(file, text, 0);
            RandomAccess.SetLength(file, text.Length);
        }
        catch (IOException e) when (SystemError.IsDiskFull(e))
        {
            // A copy-on-write file system needs space for an overwrite too. The id only serves a message, and the node can still serve reads.
        }
        catch (IOException e)
        {
            // The system's message has no path.
            throw new IOException($"cannot write '{Path.Combine(directory, FileName)}': {e.Message}", e);
        }
    }

    private static int? ParseProcessId(ReadOnlySpan<byte> text) =>
        int.TryParse(text.TrimEnd((byte)'\n'), NumberStyles.None, CultureInfo.InvariantCulture, out var id) ? id : null;
}
