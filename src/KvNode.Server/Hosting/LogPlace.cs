using System.Text;
using KvNode.Raft.Identity;
using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>Tells a lost log from a forgotten <c>--log-dir</c>, so that <c>kvnode recover</c> does not give up a log that exists.</summary>
/// <remarks>PERSISTED: the text file <c>log-dir</c> in the data directory has the full path of a separate log directory, as of the last start.</remarks>
internal static class LogPlace
{
    private const string FileName = DataFiles.LogPlace;

    /// <summary>A failure, such as a full disk, must not keep the node from starting.</summary>
    public static void Note(string dataDirectory, string logDirectory)
    {
        var path = Path.Combine(dataDirectory, FileName);
        try
        {
            if (NodeOptions.IsSameDirectory(dataDirectory, logDirectory))
            {
                File.Delete(path);
            }
            else if (Read(path) != Path.GetFullPath(logDirectory))
            {
                using var file = PrivateFiles.Create(path);
                file.Write(Encoding.UTF8.GetBytes(Path.GetFullPath(logDirectory) + "\n"));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The recovery then only warns.
        }
    }

    /// <exception cref="DirectoryNotFoundException">This log directory has no log, and the node has used another one.</exception>
    public static void RefuseOther(string dataDirectory, string logDirectory)
    {
        var path = Path.Combine(dataDirectory, FileName);
        if (!OwnLog.IsPresent(logDirectory) && Read(path) is { Length: > 0 } noted && !NodeOptions.IsSameDirectory(noted, logDirectory))
        {
            throw new DirectoryNotFoundException(
                $"there is no log in '{logDirectory}', and the node last ran with --log-dir '{noted}'. Pass that flag. To go on without that log, delete '{path}'");
        }
    }

    /// <summary>The directory of the last start, if it has a log or one that was set aside, and this one has none. Otherwise this one.</summary>
    public static string Find(string dataDirectory, string logDirectory) =>
        !OwnLog.IsPresent(logDirectory) && Read(Path.Combine(dataDirectory, FileName)) is { Length: > 0 } noted && HasLogOrAside(noted) ? noted : logDirectory;

    private static bool HasLogOrAside(string directory) =>
        OwnLog.IsPresent(directory) || (Directory.Exists(directory) && Directory.GetDirectories(directory, DataFiles.AsidePrefix + "*").Length > 0);

    private static string? Read(string path) => File.Exists(path) ? File.ReadAllText(path).TrimEnd('\n') : null;
}
