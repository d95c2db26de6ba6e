using System.IO.Hashing;
using System.Text;
using KvNode.Raft.Identity;

namespace KvNode.Server.RedisFiles;

/// <summary>Redis's files as a node has loaded or exported them. If one differs later, that Redis has run again, and each of both has writes of its own.</summary>
/// <remarks>PERSISTED: <c>redis-loaded</c> in the data directory has one <see cref="NotedFile"/> in each line.</remarks>
internal sealed class LoadedFiles(string directory)
{
    public string NotePath { get; } = Path.Combine(directory, DataFiles.RedisLoaded);

    /// <summary>The node has loaded or exported some files.</summary>
    public bool Exists => File.Exists(NotePath);

    /// <param name="isStrict">A damaged line is an <see cref="InvalidDataException"/>. Otherwise it is left out.</param>
    public NotedFile[] Read(bool isStrict)
    {
        var lines = Exists ? Array.ConvertAll(File.ReadAllLines(NotePath), NotedFile.Parse) : [];
        return isStrict && lines.Contains(null)
            ? throw new InvalidDataException($"'{NotePath}' is damaged. To go on with the node's own data, delete '{Path.GetFullPath(NotePath)}'")
            : [.. lines.OfType<NotedFile>()];
    }

    /// <summary>The line for a file as it is now.</summary>
    public NotedFile Describe(string path) => Describe(path, HashOf(path), path);

    /// <summary>The line for a file that is about to be renamed.</summary>
    public NotedFile Describe(string path, string hash, string target)
    {
        var file = new FileInfo(path);
        return new NotedFile(file.Length, file.LastWriteTimeUtc.Ticks, hash, NameOf(target));
    }

    public NotedFile DescribeGrowing(string target, long start) => new(start, Ticks: 0, NotedFile.Growing, NameOf(target));

    /// <returns>The offset of the first piece in a file to which only the node has appended. Null: no line describes it so.</returns>
    public long? FindPieces(NotedFile[] lines, string path) =>
        Array.Find(lines, line => line.Name == NameOf(path) && line.Hash == NotedFile.Growing && IncrementPieces.Scan(path, line.Bytes) is not null)?.Bytes;

    /// <summary>One of the lines is that of this file, which exists.</summary>
    public bool Describes(NotedFile[] lines, string path)
    {
        var file = new FileInfo(path);
        var candidates = Array.FindAll(lines, line => line.Name == NameOf(path) && line.Bytes == file.Length);
        if (Array.Exists(candidates, line => line.Ticks == file.LastWriteTimeUtc.Ticks) || FindPieces(lines, path) is not null)
        {
            return true;
        }

        return candidates.Length > 0 && HashOf(path) is var hash && Array.Exists(candidates, line => line.Hash == hash);
    }

    /// <returns>The path of a file that differs from its lines; null: none does. A deleted one does not count.</returns>
    public string? FindChanged(NotedFile[] lines) =>
        lines.Select(line => Path.GetFullPath(Path.Combine(directory, line.Name))).FirstOrDefault(path => File.Exists(path) && !Describes(lines, path));

    public IEnumerable<NotedFile> Without(NotedFile[] lines, string[] paths) => lines.Where(line => !Array.Exists(paths, path => line.Name == NameOf(path)));

    /// <summary>The note for the time in which each of these paths may have its present content or the next one.</summary>
    /// <param name="next">The lines of the new files.</param>
    public NotedFile[] AllowBoth(NotedFile[] lines, string[] paths, NotedFile[] next) =>
        [.. lines, .. paths.Where(path => File.Exists(path) && !Describes(lines, path)).Select(Describe), .. next];

    /// <summary>This file has a line, or a file of this directory has.</summary>
    public bool Covers(NotedFile[] lines, string path) => Array.Exists(lines, line => $"{line.Name}/".StartsWith($"{NameOf(path)}/", StringComparison.Ordinal));

    public void Save(NotedFile[] lines) => DurableFile.Replace(directory, DataFiles.RedisLoaded, Encoding.UTF8.GetBytes(string.Concat(lines.Select(static line => $"{line}\n"))));

    private static string HashOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var hash = new XxHash128();
        hash.Append(file);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    private string NameOf(string path) => Path.GetRelativePath(directory, path);
}
