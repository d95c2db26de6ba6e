using System.Globalization;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Transfer.Replicas;

namespace KvNode.Server.RedisFiles;

/// <summary>The form in which the node appends to Redis's files. It tells the node's bytes from those that a Redis has appended later.</summary>
/// <remarks>PERSISTED. Every Redis runs the PING without effect. The numbers are hexadecimal, and name the place in the stream for replicas behind the piece:
/// <code>
/// piece = PING "kvnode:" history 8 ":" offset 16 ":" bytes 16 | so many bytes of commands
/// </code>
/// The first piece is empty. A piece of offset -1 is the <see cref="Refusal"/>, and no other follows it.</remarks>
internal static class IncrementPieces
{
    public const int HeaderBytes = 70;

    private const int NumbersAt = 26;

    /// <summary>The place behind the <see cref="Refusal"/>.</summary>
    public static StreamPlace Nowhere => new(History: 0, Offset: -1);

    /// <summary>Redis does not start on a file with an unknown command, and logs up to 128 bytes of its name.</summary>
    public static byte[] Refusal { get; } = NewRefusal("KvNode has later writes: start and stop it once. To lose them instead, cut the last 189 bytes off this file");

    private static ReadOnlySpan<byte> Start => "*2\r\n$4\r\nPING\r\n$49\r\nkvnode:"u8;

    public static void WriteHeader(Span<byte> target, StreamPlace end, long bytes)
    {
        Start.CopyTo(target);
        var isWritten = System.Text.Unicode.Utf8.TryWrite(
            target[NumbersAt..HeaderBytes], CultureInfo.InvariantCulture, $"{end.History:x8}:{end.Offset:x16}:{bytes:x16}\r\n", out var count);
        Invariant.Check(isWritten && NumbersAt + count == HeaderBytes, "the header of a piece has a fixed length");
    }

    /// <summary>Moves the other commands together over each MULTI and EXEC.</summary>
    /// <returns>Their length.</returns>
    public static int RemoveTransactions(Span<byte> commands)
    {
        var length = 0;
        for (var rest = commands; !rest.IsEmpty;)
        {
            var command = rest[..ReplyReader.LengthOfFirst(rest)];
            rest = rest[command.Length..];
            if (!command.SequenceEqual("*1\r\n$5\r\nMULTI\r\n"u8) && !command.SequenceEqual("*1\r\n$4\r\nEXEC\r\n"u8))
            {
                command.CopyTo(commands[length..]);
                length += command.Length;
            }
        }

        return length;
    }

    /// <summary>Walks the pieces of a file. A crash may have cut the last one, or left zeros in its place.</summary>
    /// <param name="start">The offset of the first piece.</param>
    /// <returns>The end of the last whole piece, in the file and in the stream. Null: another program has written to the file.</returns>
    public static (long Length, StreamPlace Place)? Scan(string path, long start)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 64 << 10);
        Span<byte> header = stackalloc byte[HeaderBytes];
        var length = file.Length;
        (long Length, StreamPlace Place)? last = null;
        for (file.Position = start; file.Position < length;)
        {
            var read = header[..file.ReadAtLeast(header, HeaderBytes, throwOnEndOfStream: false)];
            if (!TryParse(read, out var place, out var bytes))
            {
                var written = read[..(read.IndexOf((byte)0) is >= 0 and var zero ? zero : read.Length)];
                return written.Length < HeaderBytes && Start.StartsWith(written[..Math.Min(written.Length, NumbersAt)]) ? last : null;
            }

            if (bytes > length - file.Position)
            {
                break;
            }

            last = (file.Seek(bytes, SeekOrigin.Current), place);
        }

        return last;
    }

    private static bool TryParse(ReadOnlySpan<byte> header, out StreamPlace place, out long bytes)
    {
        (place, bytes) = (default, 0);
        if (header.Length < HeaderBytes || !header.StartsWith(Start)
            || !uint.TryParse(header.Slice(NumbersAt, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var history)
            || !long.TryParse(header.Slice(NumbersAt + 9, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var offset))
        {
            return false;
        }

        place = new StreamPlace(history, offset);
        return long.TryParse(header.Slice(NumbersAt + 26, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out bytes) && bytes >= 0;
    }

    private static byte[] NewRefusal(string text)
    {
        var command = CommandArgs.Encode(Encoding.ASCII.GetBytes(text));
        byte[] piece = [.. new byte[HeaderBytes], .. command];
        WriteHeader(piece, Nowhere, command.Length);
        return piece;
    }
}
