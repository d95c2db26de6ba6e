using KvNode.Commands;
using KvNode.Raft.Engine;

namespace KvNode.Server.Hosting;

/// <summary>The files in which a Redis keeps its keys. A node does not load them, and must not start empty beside them in silence.</summary>
/// <param name="Directory">The directory of that Redis; empty without a redis.conf.</param>
/// <param name="Names">The one that Redis would load comes first.</param>
internal sealed record RedisFiles(string Directory, string[] Names)
{
    public static RedisFiles Default { get; } = new("", ["appendonlydir", "appendonly.aof", "dump.rdb"]);

    /// <summary>The <c>dir</c> line, for messages.</summary>
    private string? Source { get; init; }

    public static RedisFiles Of(ConfigLines lines)
    {
        string[] settings = ["appenddirname", "appendfilename", "dbfilename"];
        string[] names = [.. settings.Select((setting, at) => lines.Last(setting)?.Value() ?? Default.Names[at])];

        // With `appendonly no` Redis loads the dump, and append-only files are left over from earlier.
        var loadsDump = lines.Last("appendonly")?.Value().Equals("yes", StringComparison.OrdinalIgnoreCase) != true;
        var dir = lines.Last("dir");
        return new RedisFiles(dir is null ? "." : lines.RedisDirectory, loadsDump ? [names[2], names[0], names[1]] : names) { Source = dir?.Source };
    }

    /// <summary>Adds a warning if there are such files.</summary>
    /// <exception cref="TextFileException">A new, empty node would take the place of a Redis that has keys.</exception>
    public NodeOptions Check(NodeOptions options)
    {
        // Redis's users put a backup back in this way, and the next SAVE would replace it.
        if (Path.Combine(options.DataDirectory, NodeOptions.DumpFileName) is var dump && !options.HasJoin && File.Exists(dump)
            && ClusterRestore.FindOtherNode(options.DataDirectory, options.LogDirectory, node: 0) is null)
        {
            throw new TextFileException(
                $"'{dump}' is a backup, and a node does not load it at its start. Move it out of the directory, and run: kvnode restore FILE --data {options.DataDirectory}");
        }

        var found = ((string[])[Directory, options.DataDirectory])
            .SelectMany(directory => Names.Where(name => directory.Length > 0 && name.Length > 0).Select(name => Path.Combine(directory, name)))
            .FirstOrDefault(Path.Exists);
        if (found is null)
        {
            return options;
        }

        var (fact, copy) = ($"'{found}' has the keys of a Redis, and a node does not load it", $"kvnode sync {found} {options.Advertise}");
        var staysEmpty = !options.HasJoin && options.Wanted?.Source is null && ClusterRecovery.IsNew(options.DataDirectory);
        return staysEmpty && Source is not null && NodeOptions.IsSameDirectory(Directory, options.DataDirectory)
            ? throw new TextFileException($"{Source}: {fact}. Start the node with another directory (--data DIR), then copy the keys: {copy}")
            : options with { Warnings = [.. options.Warnings, staysEmpty ? $"{fact}. This copies them: {copy}" : fact] };
    }
}
