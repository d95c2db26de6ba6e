using System.Globalization;
using System.Text;
using KvNode.Protocol.Rdb;
using KvNode.Raft.Identity;

namespace KvNode.Server.RedisFiles;

/// <summary>Tells the node's own exports from the files of a Redis, which have the same names.</summary>
/// <remarks>A missing or damaged line only makes a file count as Redis's, so that the next export keeps it. PERSISTED, in the data directory:
/// <code>
/// redis-exported:  lines of a word, a blank and a value
///     cluster   the id of the cluster whose data the files have, in hexadecimal
///     format    the RDB version of the server that the node has replaced, if it is known
///     save      the node's save lines, if CONFIG SET has named that setting too
///     file      a line as in redis-loaded. While an export replaces a file, that file has two
/// </code></remarks>
internal sealed record ExportNote
{
    public ulong Cluster { get; init; }

    public RdbFormat? Format { get; init; }

    public string? SaveLines { get; init; }

    public NotedFile[] Files { get; init; } = [];

    public static string PathIn(string directory) => Path.GetFullPath(Path.Combine(directory, DataFiles.RedisExported));

    public static ExportNote Read(string directory)
    {
        string[] lines = File.Exists(PathIn(directory)) ? File.ReadAllLines(PathIn(directory)) : [];
        var values = lines.Select(static line => line.Split(' ', 2)).Where(static pair => pair.Length == 2)
            .ToLookup(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);
        return new ExportNote
        {
            Cluster = ulong.TryParse(values["cluster"].FirstOrDefault(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : 0,
            Format = int.TryParse(values["format"].FirstOrDefault(), NumberStyles.None, CultureInfo.InvariantCulture, out var version) ? new RdbFormat(version) : null,
            SaveLines = values["save"].FirstOrDefault(),
            Files = [.. values["file"].Select(NotedFile.Parse).OfType<NotedFile>()],
        };
    }

    public void Save(string directory)
    {
        string?[] lines =
        [
            $"cluster {Cluster:x16}",
            Format is { } format ? string.Create(CultureInfo.InvariantCulture, $"format {format.Version}") : null,
            SaveLines is null ? null : $"save {SaveLines}",
            .. Files.Select(static line => $"file {line}"),
        ];
        DurableFile.Replace(directory, DataFiles.RedisExported, Encoding.UTF8.GetBytes(string.Join('\n', lines.OfType<string>()) + "\n"));
    }
}
