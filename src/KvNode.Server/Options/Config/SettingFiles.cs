using System.Collections.Concurrent;
using KvNode.Commands;
using KvNode.Native;

namespace KvNode.Server.Options;

/// <summary>Reads each file of one command line once, and keeps its bytes. A restart within the process needs all of them again, and a daemon and
/// CONFIG REWRITE need those of pipes. Any thread.</summary>
internal sealed class SettingFiles
{
    // By full paths.
    private readonly ConcurrentDictionary<string, (byte[] Bytes, bool IsPipe)> _kept = new(StringComparer.Ordinal);

    // By the patterns of `include`.
    private readonly ConcurrentDictionary<string, string[]> _matches = new(StringComparer.Ordinal);

    public IEnumerable<string> Paths => _kept.Keys;

    /// <summary>The files that cannot be read again.</summary>
    public IEnumerable<string> Pipes => Paths.Where(path => _kept[path].IsPipe);

    public static SettingFiles Read(BinaryReader reader)
    {
        var files = new SettingFiles();
        foreach (var (path, bytes, isPipe) in reader.ReadList(() => (reader.ReadString(), reader.ReadBlock(), reader.ReadBoolean())))
        {
            files._kept[path] = (bytes, isPipe);
        }

        foreach (var (pattern, paths) in reader.ReadList(() => (reader.ReadString(), reader.ReadList(reader.ReadString))))
        {
            files._matches[pattern] = paths;
        }

        return files;
    }

    public void Write(BinaryWriter writer)
    {
        writer.WriteList(_kept.ToArray(), file =>
        {
            writer.Write(file.Key);
            writer.WriteBlock(file.Value.Bytes);
            writer.Write(file.Value.IsPipe);
        });
        writer.WriteList(_matches.ToArray(), match =>
        {
            writer.Write(match.Key);
            writer.WriteList(match.Value, writer.Write);
        });
    }

    public bool Has(string path) => !_kept.IsEmpty && path.Length > 0 && _kept.ContainsKey(Path.GetFullPath(path));

    /// <inheritdoc cref="TextFile.Read" path="/exception"/>
    public TextFile ReadText(string path, int bytesMax = Limits.SettingsFileBytesMax) => TextFile.Parse(path, ReadBytes(path, bytesMax));

    /// <inheritdoc cref="TextFile.Read" path="/exception"/>
    public byte[] ReadBytes(string path, int bytesMax = Limits.SettingsFileBytesMax)
    {
        if (!Has(path))
        {
            Keep(path, TextFile.ReadBytes(path, bytesMax));
        }

        return _kept[Path.GetFullPath(path)].Bytes;
    }

    /// <summary>The paths that a pattern has matched at its first use.</summary>
    public string[] Match(string pattern, Func<string, string[]> find) => _matches.GetOrAdd(pattern, find);

    /// <summary>The node uses these bytes of a file from now on.</summary>
    public void Keep(string path, byte[] bytes) =>
        _kept[Path.GetFullPath(path)] = (bytes, path == RedisArguments.StandardInput || (bytes.Length > 0 && FileStatus.Of(path) is { IsRegular: false }));

    /// <summary>Lets a function read files as they are now. Their bytes replace the kept ones unless it throws.</summary>
    public T Renew<T>(Func<SettingFiles, T> read)
    {
        var present = new SettingFiles();
        var result = read(present);
        foreach (var (path, file) in present._kept)
        {
            _kept[path] = file;
        }

        return result;
    }

    /// <summary>The files as a new process would find them, if one of them had these bytes and the pipes gave the same again.</summary>
    public SettingFiles With(string fullPath, byte[] bytes)
    {
        var files = new SettingFiles();
        foreach (var path in Pipes)
        {
            files._kept[path] = _kept[path];
        }

        files.Keep(fullPath, bytes);
        return files;
    }
}
