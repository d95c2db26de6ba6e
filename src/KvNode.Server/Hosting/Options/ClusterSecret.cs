using System.Text;
using System.Text.Unicode;
using KvNode.Commands;
using KvNode.Raft.Transport;

namespace KvNode.Server.Hosting;

/// <summary>Makes the same secret of all forms in which editors and shells save the same text.</summary>
/// <remarks>Each secret comes with its <see cref="TransportSecurity.LiteralSecret"/>, which is empty if it would be the same.</remarks>
internal static class ClusterSecret
{
    /// <exception cref="SecurityFileException">The secret is too short.</exception>
    /// <exception cref="TextFileException">The file is too large.</exception>
    public static (byte[] Secret, byte[] Literal) OfFile(string path)
    {
        var bytes = TextFile.ReadBytes(path, Limits.SettingsFileBytesMax);
        var literal = bytes.AsSpan().TrimEnd("\r\n"u8).ToArray();
        return TooShort(literal.Length) is { } problem
            ? throw new SecurityFileException($"the secret in '{path}' {problem}")
            : Both(Normalize(bytes), literal, literal);
    }

    /// <param name="text">Empty for no secret.</param>
    /// <param name="literal">The text as release 1.0.0 reads it.</param>
    public static (byte[] Secret, byte[] Literal) OfText(string text, string literal)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        return Both(Normalize(bytes), bytes, Encoding.UTF8.GetBytes(literal));
    }

    /// <summary>The end of a sentence that refuses a secret of this length; null if it is long enough.</summary>
    public static string? TooShort(int bytes) => bytes < TransportSecurity.SecretBytesMin
        ? $"needs at least {TransportSecurity.SecretBytesMin} bytes, best random ones: openssl rand -hex 32"
        : null;

    private static (byte[] Secret, byte[] Literal) Both(byte[]? normal, byte[] otherwise, byte[] literal)
    {
        var secret = normal is { Length: >= TransportSecurity.SecretBytesMin } ? normal : otherwise;
        return (secret, secret.AsSpan().SequenceEqual(literal) ? [] : literal);
    }

    /// <summary>Drops byte order marks, empty lines and the blanks around each line, and joins the lines with LF.</summary>
    /// <returns>Null if the bytes are not text. Each byte of such a secret counts.</returns>
    private static byte[]? Normalize(byte[] bytes)
    {
        try
        {
            var file = TextFile.Parse("", bytes);
            if (!Utf8.IsValid(file.Bytes.Span))
            {
                return null;
            }

            var lines = file.Lines.Select(static line => line.Text.Trim()).Where(static line => line.Length > 0);
            return Encoding.UTF8.GetBytes(string.Join('\n', lines));
        }
        catch (TextFileException)
        {
            return null;
        }
    }
}
