using System.Text;
using System.Text.Unicode;
using KvNode.Commands;
using KvNode.Raft.Transport;

namespace KvNode.Server.Options;

/// <summary>The secret of a flag or a file. All forms in which editors and shells save the same text make the same secret.</summary>
/// <param name="Forms">For a <see cref="SecretRing"/>. For a file of two lines, the last one is both lines together, as a flag may have them.</param>
/// <param name="Count">Of secrets: a file of two lines has two.</param>
internal sealed record ClusterSecret(byte[][] Forms, int Count)
{
    // A line that begins so is a comment or a header, which strangers can guess. It must never be a secret by itself.
    private static readonly string[] CommentStarts = ["#", ";", "//", "---"];

    /// <exception cref="SecurityFileException">The secret is too short.</exception>
    /// <exception cref="TextFileException">The file is too large.</exception>
    public static ClusterSecret OfFile(string path, SettingFiles files)
    {
        var bytes = files.ReadBytes(path);
        var literal = bytes.AsSpan().TrimEnd("\r\n"u8).ToArray();
        if (TooShort(literal.Length) is { } problem)
        {
            throw new SecurityFileException($"the secret in '{path}' {problem}");
        }

        var lines = LinesOf(bytes);
        var whole = Join(lines, otherwise: literal);
        return lines.Length == 2 && Array.TrueForAll(lines, IsSecretByItself)
            ? new ClusterSecret(Distinct([.. lines.Select(Encoding.UTF8.GetBytes), whole]), Count: 2)
            : new ClusterSecret([whole], Count: 1);
    }

    /// <param name="text">Empty for no secret.</param>
    public static ClusterSecret OfText(string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        return text.Length == 0
            ? new ClusterSecret([], Count: 0)
            : new ClusterSecret([Join(LinesOf(bytes), otherwise: bytes)], Count: 1);
    }

    /// <summary>The end of a sentence that refuses a secret of this length; null if it is long enough.</summary>
    public static string? TooShort(int bytes) => bytes < SecretRing.SecretBytesMin
        ? $"needs at least {SecretRing.SecretBytesMin} bytes, best random ones: openssl rand -hex 32"
        : null;

    private static bool IsSecretByItself(string line) =>
        TooShort(Encoding.UTF8.GetByteCount(line)) is null && !Array.Exists(CommentStarts, start => line.StartsWith(start, StringComparison.Ordinal));

    private static byte[][] Distinct(byte[][] forms) => [.. forms.DistinctBy(static form => Convert.ToBase64String(form), StringComparer.Ordinal)];

    private static byte[] Join(string[] lines, byte[] otherwise) =>
        Encoding.UTF8.GetBytes(string.Join('\n', lines)) is { Length: >= SecretRing.SecretBytesMin } joined ? joined : otherwise;

    /// <summary>Drops byte order marks, empty lines and the blanks around each line.</summary>
    /// <returns>None if the bytes are not text. Each byte of such a secret counts.</returns>
    private static string[] LinesOf(byte[] bytes)
    {
        try
        {
            var file = TextFile.Parse("", bytes);
            return Utf8.IsValid(file.Bytes.Span) ? [.. file.Lines.Select(static line => line.Text.Trim()).Where(static line => line.Length > 0)] : [];
        }
        catch (TextFileException)
        {
            return [];
        }
    }
}
