using System.Text;
using System.Text.Unicode;

namespace KvNode.Commands;

/// <summary>A text file that a person wrote, in any form in which editors and shells save one.</summary>
/// <remarks>A file with UTF-16's byte order mark is converted to UTF-8. The bytes of any other file stay as they are, because they may belong
/// to a password. Bytes that are not UTF-8 are an error only for a caller that asks for <see cref="TextLine.Text"/>. Lines may end in LF, CRLF or CR.</remarks>
internal sealed class TextFile
{
    private TextFile(string path, ReadOnlyMemory<byte> bytes)
    {
        Bytes = bytes;
        Lines = Split(path, bytes);
    }

    /// <summary>The whole text as UTF-8, without the byte order mark at its start.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>All lines, the empty ones too.</summary>
    public IReadOnlyList<TextLine> Lines { get; }

    private static ReadOnlySpan<byte> ByteOrderMark => [0xEF, 0xBB, 0xBF];

    /// <summary>Reads a file or a pipe to its end.</summary>
    /// <exception cref="TextFileException">The file is too large, or it is not text.</exception>
    /// <exception cref="IOException">The file is missing or cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read the file, or it is a directory.</exception>
    public static TextFile Read(string path, int bytesMax) => Parse(path, ReadBytes(path, bytesMax));

    /// <summary>Reads the bytes as they are, for a file that need not be text.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static byte[] ReadBytes(string path, int bytesMax)
    {
        if (Directory.Exists(path))
        {
            throw new UnauthorizedAccessException($"'{path}' is a directory, not a file");
        }

        // A pipe has no length, and a device may have no end.
        using var file = File.OpenRead(path);
        using var bytes = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (file.Read(buffer) is > 0 and var count)
        {
            if (bytes.Length + count > bytesMax)
            {
                throw new TextFileException($"{path}: the file is larger than {bytesMax} bytes");
            }

            bytes.Write(buffer, 0, count);
        }

        return bytes.ToArray();
    }

    /// <param name="path">The name for error messages.</param>
    /// <exception cref="TextFileException">The bytes are not text.</exception>
    public static TextFile Parse(string path, byte[] bytes)
    {
        var utf8 = bytes is [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..] ? FromUtf16(path, bytes) : bytes;
        var file = new TextFile(path, WithoutByteOrderMarks(utf8));
        foreach (var line in file.Lines)
        {
            if (line.Bytes.Span.Contains((byte)0))
            {
                throw line.Error("the line has a NUL byte, as in a binary file, in UTF-32, or in UTF-16 without a byte order mark; save the file as UTF-8");
            }
        }

        return file;
    }

    /// <summary>Returns <see cref="Bytes"/> for a format that must be UTF-8, such as JSON.</summary>
    /// <exception cref="TextFileException">A line is not UTF-8.</exception>
    public ReadOnlyMemory<byte> RequireUtf8()
    {
        foreach (var line in Lines)
        {
            line.RequireUtf8();
        }

        return Bytes;
    }

    private static byte[] FromUtf16(string path, byte[] bytes)
    {
        var utf16 = new UnicodeEncoding(bigEndian: bytes[0] == 0xFE, byteOrderMark: false, throwOnInvalidBytes: true);
        try
        {
            return Encoding.Convert(utf16, Encoding.UTF8, bytes);
        }
        catch (DecoderFallbackException e)
        {
            throw new TextFileException($"{path}: the file begins as UTF-16, but is not UTF-16 near byte {e.Index}; save the file as UTF-8");
        }
    }

    private static ReadOnlyMemory<byte> WithoutByteOrderMarks(ReadOnlyMemory<byte> text)
    {
        while (text.Span.StartsWith(ByteOrderMark))
        {
            text = text[ByteOrderMark.Length..];
        }

        return text;
    }

    private static List<TextLine> Split(string path, ReadOnlyMemory<byte> text)
    {
        var lines = new List<TextLine>();
        while (!text.IsEmpty)
        {
            var end = text.Span.IndexOfAny((byte)'\r', (byte)'\n') is >= 0 and var at ? at : text.Length;

            // Files that were joined with `cat` have a byte order mark at the start of each part.
            lines.Add(new TextLine(path, lines.Count + 1, WithoutByteOrderMarks(text[..end])));
            text = text[Math.Min(text.Length, end + (text.Span[end..].StartsWith("\r\n"u8) ? 2 : 1))..];
        }

        return lines;
    }
}

/// <summary>One line of a <see cref="TextFile"/>.</summary>
/// <param name="Number">The first line is 1.</param>
/// <param name="Bytes">The line without its line end. Blanks are not trimmed.</param>
internal readonly record struct TextLine(string Path, int Number, ReadOnlyMemory<byte> Bytes)
{
    /// <summary><c>file:line</c>, for messages.</summary>
    public string Source => $"{Path}:{Number}";

    /// <summary>The line is blank, or its first character after blanks is <c>#</c>. A comment may be in any encoding.</summary>
    public bool IsBlankOrComment => Bytes.Span.TrimStart(" \t\v\f"u8) is [] or [(byte)'#', ..];

    /// <exception cref="TextFileException">The line is not UTF-8.</exception>
    public string Text
    {
        get
        {
            RequireUtf8();
            return Encoding.UTF8.GetString(Bytes.Span);
        }
    }

    /// <summary>Makes the exception that names this line.</summary>
    public TextFileException Error(string problem) => new($"{Source}: {problem}");

    /// <exception cref="TextFileException">The line is not UTF-8.</exception>
    public void RequireUtf8()
    {
        if (!Utf8.IsValid(Bytes.Span))
        {
            throw Error("the line is not UTF-8; save the file as UTF-8");
        }
    }
}

/// <summary>The content of a file that a person wrote is wrong. The message begins with the file and, if known, the line.</summary>
internal sealed class TextFileException(string message, Exception? cause = null) : Exception(message, cause);
