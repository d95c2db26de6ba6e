using KvNode.Commands;

namespace KvNode.Server.Options;

/// <summary>The settings of the files, variables and arguments in their order, with the settings of each included file in the place of its <c>include</c>.</summary>
internal sealed class ConfigLines
{
    private readonly List<ConfigLine> _lines = [];
    private readonly SettingFiles _source;
    private int _files;

    // Redis changes its working directory at each `dir`. The node does not, so that the paths of flags keep their meaning.
    private string _directory = "";

    // So many lines at the start are those of the file of defaults.
    private int _defaults;

    private ConfigLines(SettingFiles source) => _source = source;

    public IReadOnlyList<ConfigLine> All => _lines;

    public bool HasFile => _files > 0;

    /// <summary>A file has a line that is no default of the container image.</summary>
    public bool HasOwnFileLine => _lines.Skip(_defaults).Any(static line => line.Origin == ConfigOrigin.File);

    /// <summary>The directory that the <c>dir</c> lines lead to; empty without one.</summary>
    public string RedisDirectory => Path.TrimEndingDirectorySeparator(_directory);

    /// <param name="beginsWithDefaults">The first file has the defaults of a container image.</param>
    /// <exception cref="TextFileException">A line is wrong, or an included file cannot be read.</exception>
    /// <exception cref="IOException">One of these files cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read one of these files.</exception>
    public static ConfigLines Read(SettingFiles source, IEnumerable<string> paths, IEnumerable<ConfigLine> later, bool beginsWithDefaults = false)
    {
        var lines = new ConfigLines(source);
        foreach (var (index, path) in paths.Index())
        {
            if (path.Length == 0)
            {
                throw new TextFileException("the name of the file with the settings is empty");
            }

            lines.Add(path);
            if (index == 0 && beginsWithDefaults)
            {
                lines._defaults = lines._lines.Count;
            }
        }

        foreach (var line in later)
        {
            lines.Add(line);
        }

        return lines;
    }

    /// <summary>The last line with one of these names; null if there is none.</summary>
    public ConfigLine? Last(params string[] names) => _lines.FindLast(line => names.Contains(line.Name));

    /// <summary>The line is a default of the container image, which its user has not written.</summary>
    public bool IsDefault(ConfigLine line) => _lines.IndexOf(line) < _defaults;

    /// <summary>Makes a path of one of Redis's settings relative to <c>dir</c>. An empty path stays empty.</summary>
    public string Resolve(string path) => path.Length == 0 ? "" : Path.Combine(_directory, path);

    private static string[] FilesOf(string pattern)
    {
        var name = Path.GetFileName(pattern);
        if (!name.AsSpan().ContainsAny('*', '?'))
        {
            return [pattern];
        }

        // As a shell does, this leaves out names that begin with a dot, such as an editor's copies.
        var options = new EnumerationOptions { IgnoreInaccessible = false, MatchCasing = MatchCasing.CaseSensitive };
        var directory = Path.GetDirectoryName(pattern) is { Length: > 0 } named ? named : ".";
        return name.Contains('[') ? throw new IOException("only * and ? are wildcards here")
            : [.. Directory.GetFiles(directory, name, options).Order(StringComparer.Ordinal)];
    }

    private void Add(string path)
    {
        _files++;
        foreach (var text in _source.ReadText(path).Lines)
        {
            if (!text.IsBlankOrComment && text.Text.Trim() is not ([] or ['#', ..]))
            {
                Add(new ConfigLine(text));
            }
        }
    }

    private void Add(ConfigLine line)
    {
        if (line.Name == "include")
        {
            Include(line);
            return;
        }

        _directory = line.Name == "dir" ? Resolve(line.Parse<string>(ValueParsers.Path)) : _directory;
        _lines.Add(line);
    }

    private void Include(ConfigLine line)
    {
        try
        {
            foreach (var file in _source.Match(Resolve(line.Parse<string>(ValueParsers.Path)), FilesOf))
            {
                Add(_files < Limits.IncludedFilesMax ? file
                    : throw line.Error($"more than {Limits.IncludedFilesMax} files are included. Does a file include itself?"));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw line.Error($"include: {e.Message}", e);
        }
    }
}
