namespace KvNode.Transfer.Sync.Files;

/// <summary>The files that the source of <c>kvnode sync</c> names, in the order in which Redis loads them.</summary>
internal sealed class FileSet : IDisposable
{
    private static readonly string[] Extensions = ["rdb", "rbd", "aof", "manifest", "dump", "resp", "bak", "txt", "gz", "bz2", "xz", "zst", "lz4"];

    private readonly List<FilePart> _parts = [];

    private FileSet()
    {
    }

    public IReadOnlyList<FilePart> Parts => _parts;

    public long Length => _parts.Sum(static part => part.Length);

    /// <summary>It is an incremental file without its base: its commands continue from what the target has.</summary>
    public bool IsIncrement { get; private set; }

    /// <summary>It is one of the files of an append-only directory, so Redis has further data.</summary>
    public bool IsOneOfSeveral { get; private set; }

    /// <summary>The text names a source that <see cref="Open"/> takes. A directory may have the name of a host, so it counts only with a manifest or a slash.</summary>
    public static bool Exists(string text) =>
        text == "-" || File.Exists(text) || (Directory.Exists(text) && (text.Contains('/', StringComparison.Ordinal) || text == "." || AofManifest.FindAll(text).Length > 0));

    /// <summary>Nobody means a host by this text, even if there is no such file.</summary>
    public static bool IsPath(string text) => !text.Contains(':', StringComparison.Ordinal)
        && (text.Contains('/', StringComparison.Ordinal) || text.StartsWith("appendonly", StringComparison.OrdinalIgnoreCase)
            || text.Split('.') is ["dump", _] || Extensions.Contains(Path.GetExtension(text).TrimStart('.'), StringComparer.OrdinalIgnoreCase));

    /// <param name="path">A file, a pipe, <c>-</c>, a manifest or a directory with one.</param>
    /// <param name="directory">For the copy of a pipe.</param>
    public static FileSet Open(string path, string directory)
    {
        var files = new FileSet();
        try
        {
            files.Add(path != "-" && Directory.Exists(path) ? AofManifest.Find(path) : path, directory);
            return files;
        }
        catch
        {
            files.Dispose();
            throw;
        }
    }

    public void Dispose() => _parts.ForEach(static part => part.Dispose());

    private void Add(string path, string directory)
    {
        if (path.EndsWith(AofManifest.Extension, StringComparison.OrdinalIgnoreCase))
        {
            AofManifest.Read(path).ForEach(part => _parts.Add(FilePart.Open(part, directory)));
            return;
        }

        _parts.Add(FilePart.Open(path, directory));
        if (_parts[0].Length == 0)
        {
            // A program that has failed leaves an empty pipe or file.
            throw new EndOfStreamException($"{_parts[0].Name} is empty");
        }

        IsIncrement = path.EndsWith(".incr.aof", StringComparison.Ordinal);
        IsOneOfSeveral = IsIncrement || path.EndsWith(".base.aof", StringComparison.Ordinal) || path.EndsWith(".base.rdb", StringComparison.Ordinal);
    }
}
