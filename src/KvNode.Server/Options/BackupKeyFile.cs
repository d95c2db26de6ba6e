using System.Buffers;
using KvNode.Archive.Format;
using KvNode.Commands;

namespace KvNode.Server.Options;

/// <summary>The file of <c>--backup-key-file</c>: one key of 64 hex digits a line. No message shows any of its text.</summary>
internal static class BackupKeyFile
{
    public const string Flag = "--backup-key-file";

    private const int Digits = 2 * ArchiveKey.Bytes;
    private const string Advice = "A key is a line of 64 hex digits, as from: openssl rand -hex 32";

    private static readonly SearchValues<byte> HexDigits = SearchValues.Create("0123456789abcdefABCDEF"u8);

    /// <param name="files">Null: the file is read as it is.</param>
    /// <returns>Null for an empty path.</returns>
    /// <exception cref="TextFileException">The content is wrong.</exception>
    /// <exception cref="IOException">The file is missing or cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read it.</exception>
    public static ArchiveKeys? Read(string path, SettingFiles? files = null)
    {
        if (path.Length == 0)
        {
            return null;
        }

        try
        {
            ArchiveKey[] keys = [.. (files ?? new SettingFiles()).ReadText(path).Lines.Select(KeyIn).OfType<ArchiveKey>().DistinctBy(static key => key.Id)];
            return keys.Length > 0 ? new ArchiveKeys(keys) : throw new TextFileException($"{path}: the file has no key");
        }
        catch (TextFileException e)
        {
            throw new TextFileException($"{Flag}: {e.Message}. {Advice}");
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // Somebody may have put the key in the place of its file.
            throw new FileNotFoundException(
                path.Length == Digits && path.All(char.IsAsciiHexDigit) ? $"{Flag} takes the name of a file, and not the key" : $"{Flag}: there is no file '{path}'", e);
        }
        catch (UnauthorizedAccessException e)
        {
            throw new UnauthorizedAccessException($"{Flag}: {e.Message}", e);
        }
    }

    /// <summary>Reads the file again, if there is one. A file that cannot be used changes nothing.</summary>
    public static void Renew(string path, ArchiveKeys? keys, SettingFiles files, ILogger log)
    {
        try
        {
            if (keys is not null && files.Renew(present => Read(path, present)) is { } renewed)
            {
                keys.Replace(renewed);
                Log.BackupKeys(log, keys.Ids);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or TextFileException)
        {
            Log.BackupKeysNotRenewed(log, e.Message);
        }
    }

    private static ArchiveKey? KeyIn(TextLine line)
    {
        var bytes = line.Bytes.Span;
        var text = (line with { Bytes = line.Bytes[..(bytes.IndexOf((byte)'#') is >= 0 and var comment ? comment : bytes.Length)] }).Text.Trim();
        return text.Length == 0 ? null
            : System.Text.Encoding.UTF8.GetBytes(text).AsSpan().IndexOfAnyExcept(HexDigits) is >= 0 and var at ? throw line.Error($"character {at + 1} is no hex digit")
            : text.Length != Digits ? throw line.Error($"the line has {text.Length} digits")
            : new ArchiveKey(Convert.FromHexString(text));
    }
}
