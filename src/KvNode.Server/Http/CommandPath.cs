using System.Buffers.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>
/// A command as Webdis has it in a path or a body: <c>[DATABASE/]COMMAND/argument/argument[.extension]</c>. Each argument is
/// percent-encoded, and a plus sign is a space.
/// </summary>
internal readonly struct CommandPath
{
    private readonly ReadOnlyMemory<byte> _arguments;
    private readonly bool _isPlusSpace;

    private CommandPath(ReadOnlyMemory<byte> text, bool isLiteral)
    {
        var end = text.Span.IndexOf((byte)'?');
        text = end < 0 ? text : text[..end];
        var slash = text.Span.IndexOf((byte)'/');
        if (slash > 0 && slash < text.Length - 1 && !text.Span[..slash].ContainsAnyExceptInRange((byte)'0', (byte)'9'))
        {
            Database = text[..slash];
            text = text[(slash + 1)..];
        }

        var format = HttpFormat.Json;
        text = isLiteral ? text : HttpFormat.Cut(text, out format);
        slash = text.Span.IndexOf((byte)'/');
        var word = slash < 0 ? text : text[..slash];
        Word = isLiteral ? Decode(word, isPlusSpace: false) : word;
        Count = 1 + text.Span.Count((byte)'/');
        Format = format;
        _arguments = slash < 0 ? default : text[(slash + 1)..];
        _isPlusSpace = !isLiteral;
    }

    /// <summary>Words, the command's own among them.</summary>
    public int Count { get; }

    /// <summary>Digits; empty for the usual one.</summary>
    public ReadOnlyMemory<byte> Database { get; }

    /// <summary>The command as it was typed.</summary>
    public ReadOnlyMemory<byte> Word { get; }

    /// <summary>The first argument.</summary>
    public ReadOnlySpan<byte> First =>
        Decode(_arguments.Span.IndexOf((byte)'/') is >= 0 and var slash ? _arguments[..slash] : _arguments, _isPlusSpace).Span;

    public HttpFormat Format { get; }

    /// <param name="text">Without the slash in front. A question mark ends the command.</param>
    public static CommandPath Parse(ReadOnlyMemory<byte> text) => new(text, isLiteral: false);

    /// <summary>Reads a path of Upstash's: a plus sign and an extension belong to their argument.</summary>
    /// <inheritdoc cref="Parse"/>
    public static CommandPath ParseLiteral(ReadOnlyMemory<byte> text) => new(text, isLiteral: true);

    /// <summary>Writes the command as RESP.</summary>
    /// <param name="further">Arguments that the caller adds.</param>
    public void WriteTo(RespWriter command, int further)
    {
        command.ArrayHeader(Count + further);
        command.Bulk(Word.Span);
        var rest = _arguments.Span;
        for (var left = Count - 1; left > 0; left--)
        {
            var slash = rest.IndexOf((byte)'/');
            WriteArgument(command, slash < 0 ? rest : rest[..slash], _isPlusSpace);
            rest = slash < 0 ? [] : rest[(slash + 1)..];
        }
    }

    /// <summary>Decodes one percent-encoded argument, and writes it as RESP.</summary>
    public static void WriteArgument(RespWriter command, ReadOnlySpan<byte> text, bool isPlusSpace)
    {
        if (!text.ContainsAny((byte)'%', (byte)'+'))
        {
            command.Bulk(text);
            return;
        }

        var buffer = BufferPool.Rent<byte>(text.Length);
        command.Bulk(buffer.AsSpan(0, Decode(text, buffer, isPlusSpace)));
        BufferPool.Return(buffer);
    }

    private static ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> text, bool isPlusSpace)
    {
        if (!text.Span.ContainsAny((byte)'%', (byte)'+'))
        {
            return text;
        }

        var decoded = new byte[text.Length];
        return decoded.AsMemory(0, Decode(text.Span, decoded, isPlusSpace));
    }

    /// <summary>A percent sign without two digits stays as it is.</summary>
    private static int Decode(ReadOnlySpan<byte> text, Span<byte> decoded, bool isPlusSpace)
    {
        var length = 0;
        while (!text.IsEmpty)
        {
            var (value, taken) = text[0] switch
            {
                (byte)'+' when isPlusSpace => ((byte)' ', 1),
                (byte)'%' when text.Length > 2 && Utf8Parser.TryParse(text[1..3], out byte code, out var digits, 'x') && digits == 2 => (code, 3),
                var other => (other, 1),
            };
            decoded[length++] = value;
            text = text[taken..];
        }

        return length;
    }
}
