using System.Globalization;
using System.Text;
using KvNode.Server.Configuration;
using KvNode.Server.Options;

namespace KvNode.Server.RedisFiles;

/// <summary>The names of Redis's append-only files in a data directory. Since Redis 7 a manifest lists a base and its increments, which are in
/// a folder. Earlier versions have a single file.</summary>
internal sealed class AppendOnlyFiles(string directory, RedisFileOptions names)
{
    public string Folder { get; } = Path.Combine(directory, names.AppendDirectory);

    public string Manifest => Path.Combine(Folder, names.AppendName + ".manifest");

    public string Single { get; } = Path.Combine(directory, names.AppendName);

    public bool IsSingle => !File.Exists(Manifest) && File.Exists(Single);

    /// <summary>The files that exist. Other servers may have theirs in the same folder.</summary>
    public string[] List()
    {
        if (IsSingle)
        {
            return [Single];
        }

        return Directory.Exists(Folder) ? Array.FindAll(Directory.GetFiles(Folder), IsOfThisServer) : [];
    }

    /// <summary>The file to which Redis would append, if the files have the names of an export.</summary>
    public string? FindIncrement()
    {
        if (!File.Exists(Manifest))
        {
            return IsSingle ? Single : null;
        }

        var manifest = File.ReadAllText(Manifest);
        return Array.Find(List(), path => path == IncrementOf(NumberOf(path)) && manifest == ManifestOf(NumberOf(path)));
    }

    /// <returns>0: the name has no sequence number.</returns>
    public long NumberOf(string path)
    {
        var name = Path.GetFileName(path);
        return name.StartsWith(names.AppendName, StringComparison.Ordinal)
            && name[names.AppendName.Length..].Split('.') is ["", var digits, "base" or "incr", "rdb" or "aof"]
            && long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;
    }

    public string BaseOf(long number) => Path.Combine(Folder, string.Create(CultureInfo.InvariantCulture, $"{names.AppendName}.{number}.base.rdb"));

    public string IncrementOf(long number) => Path.Combine(Folder, string.Create(CultureInfo.InvariantCulture, $"{names.AppendName}.{number}.incr.aof"));

    /// <summary>The manifest lists an increment, even an empty one. Redis would otherwise choose a name, and append to an old file that a crash may have left.</summary>
    public string ManifestOf(long number)
    {
        return string.Create(CultureInfo.InvariantCulture, $"file {Quote(BaseOf(number))} seq {number} type b\nfile {Quote(IncrementOf(number))} seq {number} type i\n");

        static string Quote(string path) => ConfigText.Quote(Encoding.UTF8.GetBytes(Path.GetFileName(path)));
    }

    /// <summary>Redis 7 moves a single file into the folder, as the first base.</summary>
    private bool IsOfThisServer(string path) =>
        NumberOf(path) > 0 || Path.GetFileName(path) == names.AppendName || Path.GetFileName(path) == Path.GetFileName(Manifest);
}
