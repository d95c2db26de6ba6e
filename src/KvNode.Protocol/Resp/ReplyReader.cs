using System.Buffers.Text;
using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>Walks over replies in RESP2 or RESP3, one token at a time. They are complete and well-formed: this process has written
/// them, or a <see cref="ReplyScanner"/> has checked them.</summary>
internal ref struct ReplyReader(ReadOnlySpan<byte> replies)
{
    private ReadOnlySpan<byte> _rest = replies;

    /// <summary>The kind of the next token: <c>+ - : $ *</c>, and in RESP3 also <c>_ # , ( = % ~</c>.</summary>
    public readonly byte Next => _rest[0];

    /// <summary>The bytes that have not been read.</summary>
    public readonly ReadOnlySpan<byte> Rest => _rest;

    /// <param name="replies">One whole reply, and maybe more behind it.</param>
    public static int LengthOfFirst(ReadOnlySpan<byte> replies)
    {
        var reader = new ReplyReader(replies);
        for (var left = 1L; left > 0; left--)
        {
            left += reader.Read(out _, out var count) switch
            {
                (byte)'%' => 2 * count,
                (byte)'*' or (byte)'~' => Math.Max(0, count),
                _ => 0,
            };
        }

        return replies.Length - reader._rest.Length;
    }

    /// <summary>The text of a status, an error, an integer or a string, with one character for each byte.</summary>
    public static string TextOf(ReadOnlySpan<byte> reply) => Encoding.Latin1.GetString(new ReplyReader(reply).ReadText());

    /// <returns>Null: the reply is null or an error.</returns>
    public static byte[][]? StringsIn(ReadOnlySpan<byte> reply)
    {
        var reader = new ReplyReader(reply);
        var count = reader.ReadArray();
        var strings = count < 0 ? null : new byte[count][];
        for (var i = 0; i < count; i++)
        {
            strings![i] = reader.ReadText().ToArray();
        }

        return strings;
    }

    /// <summary>Reads a status, an error, an integer's digits or a string. The header of an array, a set or a map gives an empty text.</summary>
    /// <param name="count">The elements or pairs that follow such a header; -1: null.</param>
    /// <returns>The kind of the token.</returns>
    public byte Read(out ReadOnlySpan<byte> text, out long count)
    {
        var kind = _rest[0];
        var end = _rest.IndexOf((byte)'\n');
        text = _rest[1..(end - 1)];
        _rest = _rest[(end + 1)..];
        count = 0;
        var isText = kind is (byte)'$' or (byte)'=';
        if (isText || kind is (byte)'*' or (byte)'%' or (byte)'~')
        {
            _ = Utf8Parser.TryParse(text, out count, out _);
            text = [];
        }

        if (isText && count >= 0)
        {
            text = _rest[..(int)count];
            _rest = _rest[((int)count + 2)..];
        }

        return kind;
    }

    /// <summary>Reads a string, or whatever stands in its place.</summary>
    public ReadOnlySpan<byte> ReadText()
    {
        _ = Read(out var text, out _);
        return text;
    }

    /// <summary>Reads the header of an array.</summary>
    /// <returns>-1: it is none, or null.</returns>
    public long ReadArray() => Read(out _, out var count) == (byte)'*' ? count : -1;
}
