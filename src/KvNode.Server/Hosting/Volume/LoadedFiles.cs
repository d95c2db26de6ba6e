using System.IO.Hashing;
using System.Text;
using KvNode.Raft.Identity;

namespace KvNode.Server.Hosting;

/// <summary>The files of a Redis as a node has loaded them. If one differs later, that Redis has run again, and each of both has writes of its own.</summary>
/// <remarks>PERSISTED, in the data directory. A copy of the directory may have other times, so the hash decides then.
/// <code>
/// redis-loaded:  for each file: bytes, blank, time of its last write in ticks, blank, XXH128 in hexadecimal, blank, path from here, line feed
/// </code></remarks>
internal sealed class LoadedFiles(string directory)
{
    public string NotePath { get; } = Path.Combine(directory, DataFiles.RedisLoaded);

    /// <summary>Empty: the node has loaded none.</summary>
    public string[] Read() => File.Exists(NotePath) ? File.ReadAllLines(NotePath) : [];

    /// <summary>The line for a file as it is now.</summary>
    public string Describe(string path)
    {
        var file = new FileInfo(path);
        return $"{file.Length} {file.LastWriteTimeUtc.Ticks} {HashOf(path)} {Path.GetRelativePath(directory, path)}";
    }

    /// <returns>The path of a file that differs from its line; null: none does. A deleted one does not count.</returns>
    public string? FindChanged(string[] lines)
    {
        foreach (var line in lines)
        {
            if (line.Split(' ', 4) is not [var bytes, var ticks, var hash, var name])
            {
                throw new InvalidDataException($"'{NotePath}' is damaged. To go on with the node's own data, delete '{Path.GetFullPath(NotePath)}'");
            }

            var file = new FileInfo(Path.Combine(directory, name));
            if (file.Exists && ($"{file.Length}" != bytes || ($"{file.LastWriteTimeUtc.Ticks}" != ticks && HashOf(file.FullName) != hash)))
            {
                return file.FullName;
            }
        }

        return null;
    }

    /// <summary>This file has a line, or a file of this directory has.</summary>
    public bool Covers(string[] lines, string path) =>
        Array.Exists(lines, line => $"{line.Split(' ', 4)[^1]}/".StartsWith($"{Path.GetRelativePath(directory, path)}/", StringComparison.Ordinal));

    public void Save(string[] lines) => DurableFile.Replace(directory, DataFiles.RedisLoaded, Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n"));

    private static string HashOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var hash = new XxHash128();
        hash.Append(file);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }
}
