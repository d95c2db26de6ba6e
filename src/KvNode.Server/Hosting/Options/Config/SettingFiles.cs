using KvNode.Commands;
using KvNode.Native;

namespace KvNode.Server.Hosting;

/// <summary>Reads the files of one command line. It keeps the bytes of pipes, because a daemon and CONFIG REWRITE need that line a second time.</summary>
internal sealed class SettingFiles
{
    private readonly Dictionary<string, byte[]> _kept = new(StringComparer.Ordinal);

    /// <summary>The files that cannot be read again, by their paths.</summary>
    public IReadOnlyDictionary<string, byte[]> Pipes => _kept;

    /// <inheritdoc cref="TextFile.Read" path="/exception"/>
    public TextFile Read(string path)
    {
        if (!_kept.TryGetValue(path, out var bytes) && !_kept.TryGetValue(Path.GetFullPath(path), out bytes))
        {
            bytes = TextFile.ReadBytes(path, Limits.SettingsFileBytesMax);
            if (path == RedisArguments.StandardInput || (bytes.Length > 0 && FileStatus.Of(path) is { IsRegular: false }))
            {
                _kept[path] = bytes;
            }
        }

        return TextFile.Parse(path, bytes);
    }

    /// <summary>The same files, as if one of them had these bytes.</summary>
    public SettingFiles With(string fullPath, byte[] bytes)
    {
        var files = new SettingFiles();
        foreach (var (path, kept) in _kept)
        {
            files._kept[path] = kept;
        }

        files._kept[fullPath] = bytes;
        return files;
    }
}
