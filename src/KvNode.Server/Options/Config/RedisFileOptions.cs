using System.Globalization;
using KvNode.Commands;
using KvNode.Raft.Engine;

namespace KvNode.Server.Options;

/// <summary>The files in which a Redis keeps its keys, as its settings name them.</summary>
internal sealed record RedisFileOptions
{
    private const string CorruptTailName = "aof-load-corrupt-tail-max-size";

    public static RedisFileOptions Default { get; } = new();

    /// <summary>The directory of that Redis; empty without its settings.</summary>
    public string Directory { get; private init; } = "";

    /// <summary><c>aof-load-truncated</c>.</summary>
    public bool AllowsTruncation { get; private init; } = true;

    /// <summary><c>aof-load-corrupt-tail-max-size</c>. A value that is no plain number allows no such tail.</summary>
    public long CorruptTailBytesLimit { get; private init; }

    /// <summary>The one that Redis would load comes first.</summary>
    public string[] Names => IsAppendOnly == false ? [DumpName, AppendDirectory, AppendName] : [AppendDirectory, AppendName, DumpName];

    /// <summary>Servers that share a directory differ in these.</summary>
    public string NamesText => $"dbfilename {DumpName}, appenddirname {AppendDirectory}, appendfilename {AppendName}";

    public string DumpName { get; private init; } = "dump.rdb";

    public string AppendName { get; private init; } = "appendonly.aof";

    public string AppendDirectory { get; private init; } = "appendonlydir";

    /// <summary>Null: nothing tells how that Redis was started.</summary>
    private bool? IsAppendOnly { get; init; }

    /// <param name="isComplete">These are the command or the file of that Redis, so a missing line means Redis's default.</param>
    public static RedisFileOptions Of(ConfigLines lines, bool isComplete)
    {
        return new RedisFileOptions
        {
            Directory = lines.Last("dir") is null ? "." : lines.RedisDirectory,
            AllowsTruncation = IsYes("aof-load-truncated") ?? true,
            CorruptTailBytesLimit = long.TryParse(lines.Last(CorruptTailName)?.Value(), CultureInfo.InvariantCulture, out var bytes) ? bytes : 0,
            IsAppendOnly = IsYes("appendonly") ?? (isComplete ? false : null),
            DumpName = lines.Last("dbfilename")?.Value() ?? Default.DumpName,
            AppendName = lines.Last("appendfilename")?.Value() ?? Default.AppendName,
            AppendDirectory = lines.Last("appenddirname")?.Value() ?? Default.AppendDirectory,
        };

        bool? IsYes(string name) => lines.Last(name)?.Value().Equals("yes", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Redis's users put a backup back by a copy into the directory, and the next SAVE would replace it.</summary>
    /// <exception cref="TextFileException">A new node would start beside a backup of KvNode.</exception>
    public static NodeOptions RefuseOwnDump(NodeOptions options)
    {
        var dump = Path.Combine(options.DataDirectory, NodeOptions.DumpFileName);
        if (!options.HasJoin && File.Exists(dump) && ClusterRestore.FindOtherNode(options.DataDirectory, options.LogDirectory, node: 0) is null)
        {
            throw new TextFileException(
                $"'{dump}' is a backup, and a node does not load it at its start. Move it out of the directory, and run: kvnode restore FILE --data {options.DataDirectory}");
        }

        return options;
    }

    /// <summary>These settings have an effect only in a directory that has files of a Redis.</summary>
    public string[] SettingsInUse(string directory) =>
        FindAny(directory) is null ? [] : ["aof-load-truncated", CorruptTailName, "appendonly", "dbfilename", "appendfilename", "appenddirname"];

    /// <summary>Any file or directory of such a name; null: there is none.</summary>
    public string? FindAny(string directory) => FindAll(directory).FirstOrDefault();

    public IEnumerable<string> FindAll(string directory) =>
        Names.Where(name => directory.Length > 0 && name.Length > 0).Select(name => Path.Combine(directory, name)).Where(Path.Exists);

    /// <summary>The dump, append-only file or manifest that Redis would load; null: it would start empty.</summary>
    /// <exception cref="TextFileException">That is not clear.</exception>
    public string? Choose(string directory, out bool isAppendOnly)
    {
        var dump = Path.Combine(directory, DumpName);
        var appended = IsAppendOnly == false ? null : FindAppended(directory);
        if (IsAppendOnly is null && appended is not null && File.Exists(dump))
        {
            throw new TextFileException($"'{dump}' and '{appended}' both have keys of a Redis. Add --appendonly yes or --appendonly no, as that Redis had it");
        }

        isAppendOnly = IsAppendOnly ?? appended is not null;
        return !isAppendOnly && File.Exists(dump) ? dump : appended;
    }

    private string? FindAppended(string directory)
    {
        // File.Exists would say no for a directory that this user may not read.
        var folder = Path.Combine(directory, AppendDirectory);
        var files = System.IO.Directory.Exists(folder) ? System.IO.Directory.GetFiles(folder) : [];
        var manifest = Path.Combine(folder, AppendName + ".manifest");
        if (File.Exists(manifest))
        {
            return manifest;
        }

        var single = Path.Combine(directory, AppendName);
        if (new FileInfo(single) is { Exists: true, Length: > 0 })
        {
            return single;
        }

        return files.Length == 0 ? null
            : throw new TextFileException($"'{folder}' has files of a Redis, but no '{manifest}'. Set --appendfilename as that Redis had it, or move them away");
    }
}
