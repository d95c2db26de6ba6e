using System.Buffers;
using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Writes strings in JSON.</summary>
internal static class JsonText
{
    private static readonly SearchValues<byte> Escaped = SearchValues.Create(
    [
        0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, (byte)'"', (byte)'\\',
    ]);

    /// <summary>Writes a string in quotes. Text that is not UTF-8 gets a mark in the place of each wrong byte.</summary>
    public static void Write(RespWriter json, ReadOnlySpan<byte> text)
    {
        json.Raw("\""u8);
        if (System.Text.Unicode.Utf8.IsValid(text))
        {
            WriteEscaped(json, text);
        }
        else
        {
            WriteEscaped(json, Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(text)));
        }

        json.Raw("\""u8);
    }

    private static void WriteEscaped(RespWriter json, ReadOnlySpan<byte> text)
    {
        Span<byte> code = stackalloc byte[6];
        while (text.IndexOfAny(Escaped) is >= 0 and var at)
        {
            json.Raw(text[..at]);
            json.Raw(Escape(text[at], code));
            text = text[(at + 1)..];
        }

        json.Raw(text);
    }

    private static ReadOnlySpan<byte> Escape(byte value, Span<byte> code)
    {
        var letter = value switch
        {
            (byte)'"' or (byte)'\\' => value,
            (byte)'\b' => (byte)'b',
            (byte)'\f' => (byte)'f',
            (byte)'\n' => (byte)'n',
            (byte)'\r' => (byte)'r',
            (byte)'\t' => (byte)'t',
            _ => (byte)0,
        };
        if (letter != 0)
        {
            (code[0], code[1]) = ((byte)'\\', letter);
            return code[..2];
        }

        "\\u00"u8.CopyTo(code);
        (code[4], code[5]) = ((byte)('0' + (value >> 4)), "0123456789ABCDEF"u8[value & 15]);
        return code;
    }
}
