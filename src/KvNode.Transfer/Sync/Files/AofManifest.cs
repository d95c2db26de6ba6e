using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The list of files in the append-only directory of Redis 7 and later.</summary>
/// <remarks><code>
/// line = "file" NAME "seq" NUMBER "type" ("b" | "i" | "h")      the pairs in any order, perhaps with further ones
/// </code>
/// The base (b) comes first, then the increments (i). A rewrite has replaced the history (h).</remarks>
internal static class AofManifest
{
    public const string Extension = ".manifest";

    /// <summary>The manifests in a directory, or in the append-only directory that Redis makes there by default.</summary>
    public static string[] FindAll(string directory)
    {
        var found = In(directory);
        var inner = Path.Combine(directory, "appendonlydir");
        return found.Length == 0 && Directory.Exists(inner) ? In(inner) : found;

        // Redis writes the next manifest under a temporary name.
        static string[] In(string directory) =>
        [
            .. Directory.GetFiles(directory, "*" + Extension, new EnumerationOptions())
                .Where(static path => !Path.GetFileName(path).StartsWith("temp-", StringComparison.Ordinal)).Order(StringComparer.Ordinal),
        ];
    }

    /// <exception cref="FileNotFoundException">The directory has none, or several.</exception>
    public static string Find(string directory) => FindAll(directory) switch
    {
        [var only] => only,
        [] => throw new FileNotFoundException($"the directory {directory} has no manifest of append-only files; name one of its files"),
        var all => throw new FileNotFoundException($"the directory {directory} has several manifests; name one of them: {string.Join(", ", all)}"),
    };

    /// <returns>The paths of the files, in the order in which they are applied.</returns>
    /// <exception cref="TextFileException">A line is wrong.</exception>
    /// <exception cref="FileNotFoundException">One of the files is missing.</exception>
    public static List<string> Read(string path)
    {
        var paths = new List<string>();
        var (hasBase, last) = (false, 0L);
        foreach (var line in TextFile.Read(path, TransferLimits.AofManifestBytesMax).Lines.Where(static line => !line.IsBlankOrComment))
        {
            var (name, number, type) = Parse(line);
            if (type == "h")
            {
                continue;
            }

            if (type == "b" ? hasBase : number <= last)
            {
                throw line.Error(type == "b" ? "this is a second base file" : "the sequence number is not greater than the one before");
            }

            var file = Path.Combine(Path.GetDirectoryName(path)!, name);
            if (!File.Exists(file))
            {
                throw new FileNotFoundException($"{line.Source}: there is no such file: {PrintableText.Of(file)}");
            }

            paths.Insert(type == "b" ? 0 : paths.Count, file);
            (hasBase, last) = type == "b" ? (true, last) : (hasBase, number);
        }

        return paths.Count > 0 ? paths : throw new EndOfStreamException($"{path} names no files");
    }

    private static (string Name, long Number, string Type) Parse(TextLine line)
    {
        // Redis quotes a name as it does a word of an inline command.
        using var reader = new CommandReader(new RespLimits());
        var pairs = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        if (reader.TryRead((byte[])[.. line.Bytes.Span, (byte)'\n'], out _, out var words) == ReadStatus.Command && words.Count % 2 == 0)
        {
            for (var i = 0; i < words.Count; i += 2)
            {
                pairs[Encoding.UTF8.GetString(words[i])] = Encoding.UTF8.GetString(words[i + 1]);
            }
        }

        if (!pairs.TryGetValue("file", out var name) || !pairs.TryGetValue("type", out var type) || type is not ("b" or "i" or "h")
            || !long.TryParse(pairs.GetValueOrDefault("seq"), NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            throw line.Error("a line of a manifest is: file NAME seq NUMBER type b|i|h");
        }

        return name == Path.GetFileName(name) ? (name, number, type) : throw line.Error("a manifest names only files of its own directory");
    }
}
