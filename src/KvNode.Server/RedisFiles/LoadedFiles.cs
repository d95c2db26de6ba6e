using System.Globalization;
using System.IO.Hashing;
using System.Text;
using KvNode.Raft.Identity;

namespace KvNode.Server.RedisFiles;

/// <summary>Redis's files as a node has loaded or exported them. If one differs later, that Redis has run again, and each of both has writes of its own.</summary>
/// <remarks>PERSISTED, in the data directory. A copy of the directory may have other times, so the hash decides then.
/// <code>
/// redis-loaded:  for each file: bytes, blank, time of its last write in ticks, blank, XXH128 in hexadecimal, blank, path from here, line feed
/// </code>
/// While an export replaces a file, that file has a line for each version, and their paths end with <c>/either</c>. Release 1.5.0 finds no file
/// of such a path, so it checks neither line, and starts. The path of a file to which the node appends has that ending too. Its line has the offset of
/// its first <see cref="IncrementPieces">piece</see> for the bytes, 0 for the time, and <c>growing</c> for the hash.</remarks>
internal sealed class LoadedFiles(string directory)
{
    private const string Either = "/either";
    private const string Growing = "growing";

    public string NotePath { get; } = Path.Combine(directory, DataFiles.RedisLoaded);

    public static bool IsLine(string line) => line.Split(' ', 4).Length == 4;

    /// <summary>Empty: the node has loaded none.</summary>
    public string[] Read() => File.Exists(NotePath) ? File.ReadAllLines(NotePath) : [];

    /// <summary>The line for a file as it is now.</summary>
    public string Describe(string path) => Describe(path, HashOf(path), path);

    /// <summary>The line for a file that is about to be renamed.</summary>
    public string Describe(string path, string hash, string target)
    {
        var file = new FileInfo(path);
        return $"{file.Length} {file.LastWriteTimeUtc.Ticks} {hash} {Path.GetRelativePath(directory, target)}";
    }

    public string DescribeGrowing(string target, long start) => $"{start} 0 {Growing} {Path.GetRelativePath(directory, target)}{Either}";

    /// <returns>The offset of the first piece in a file to which only the node has appended. Null: no line describes it so.</returns>
    public long? FindPieces(string[] lines, string path) => WordsOf(lines, path)
        .Select(static words => words[2] == Growing && long.TryParse(words[0], CultureInfo.InvariantCulture, out var start) ? start : (long?)null)
        .FirstOrDefault(start => start is not null && IncrementPieces.Scan(path, start.Value) is not null);

    /// <summary>One of the lines is that of this file, which exists.</summary>
    public bool Describes(string[] lines, string path)
    {
        var file = new FileInfo(path);
        var candidates = WordsOf(lines, path).Where(words => words[0] == $"{file.Length}").ToList();
        if (candidates.Exists(words => words[1] == $"{file.LastWriteTimeUtc.Ticks}") || FindPieces(lines, path) is not null)
        {
            return true;
        }

        return candidates.Count > 0 && HashOf(path) is var hash && candidates.Exists(words => words[2] == hash);
    }

    /// <returns>The path of a file that differs from its lines; null: none does. A deleted one does not count.</returns>
    public string? FindChanged(string[] lines)
    {
        if (!Array.TrueForAll(lines, IsLine))
        {
            throw new InvalidDataException($"'{NotePath}' is damaged. To go on with the node's own data, delete '{Path.GetFullPath(NotePath)}'");
        }

        return lines.Select(line => Path.GetFullPath(Path.Combine(directory, NameOf(line)))).FirstOrDefault(path => File.Exists(path) && !Describes(lines, path));
    }

    public IEnumerable<string> Without(string[] lines, string[] paths) => lines.Where(line => !Array.Exists(paths, path => IsOf(line, path)));

    /// <summary>The note for the time in which each of these paths may have its present content or the next one.</summary>
    /// <param name="next">The lines of the new files.</param>
    public string[] AllowBoth(string[] lines, string[] paths, string[] next)
    {
        string[] others = [.. Without(lines, paths)];
        var unnoted = paths.Where(path => File.Exists(path) && !Describes(lines, path)).Select(Describe);
        var versions = lines.Except(others, StringComparer.Ordinal).Concat(unnoted).Concat(next);
        return [.. others, .. versions.Select(static line => line.EndsWith(Either, StringComparison.Ordinal) ? line : line + Either)];
    }

    /// <summary>This file has a line, or a file of this directory has.</summary>
    public bool Covers(string[] lines, string path) =>
        Array.Exists(lines, line => $"{line.Split(' ', 4)[^1]}/".StartsWith($"{Path.GetRelativePath(directory, path)}/", StringComparison.Ordinal));

    public void Save(string[] lines) => DurableFile.Replace(directory, DataFiles.RedisLoaded, Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n"));

    private static string NameOf(string line)
    {
        var name = line.Split(' ', 4)[^1];
        return name.EndsWith(Either, StringComparison.Ordinal) ? name[..^Either.Length] : name;
    }

    private static string HashOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var hash = new XxHash128();
        hash.Append(file);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    private IEnumerable<string[]> WordsOf(string[] lines, string path) => lines.Where(line => IsOf(line, path)).Select(static line => line.Split(' ', 4));

    private bool IsOf(string line, string path) => NameOf(line) == Path.GetRelativePath(directory, path);
}
