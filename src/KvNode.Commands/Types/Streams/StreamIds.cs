using System.Buffers.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Ids of entries as clients write them: <c>ms-number</c>, or <c>ms</c> alone.</summary>
internal static class StreamIds
{
    /// <summary>The longest text that <see cref="Format"/> writes.</summary>
    public const int TextBytesMax = 41;

    // Redis reads no longer ones.
    private const int InputBytesMax = 127;

    /// <summary>Reads an id; false after the error.</summary>
    /// <param name="missing">The number where there is none.</param>
    public static bool TryRead(ReadOnlySpan<byte> text, RespWriter reply, out StreamId id, ulong missing = 0) =>
        TryParse(text, missing, out id) || reply.Refuse(RespError.InvalidStreamId);

    public static bool TryParse(ReadOnlySpan<byte> text, ulong missing, out StreamId id)
    {
        id = default;
        var dash = text.IndexOf((byte)'-');
        if (text.Length > InputBytesMax || !TryParseNumber(dash < 0 ? text : text[..dash], out var ms))
        {
            return false;
        }

        var number = missing;
        var isRight = dash < 0 || TryParseNumber(text[(dash + 1)..], out number);
        id = new StreamId(ms, number);
        return isRight;
    }

    /// <summary>Reads an end of a range: an id, <c>-</c>, <c>+</c>, or <c>(</c> before an id that is left out; false after the
    /// error.</summary>
    /// <param name="isLast">It is the greater end.</param>
    public static bool TryReadBound(ReadOnlySpan<byte> text, bool isLast, RespWriter reply, out StreamId id)
    {
        if (text is [(byte)'-'] or [(byte)'+'])
        {
            id = text[0] == '-' ? default : StreamId.Last;
            return true;
        }

        var isExclusive = text.Length > 1 && text[0] == '(';
        if (!TryRead(isExclusive ? text[1..] : text, reply, out id, isLast ? ulong.MaxValue : 0))
        {
            return false;
        }

        if (!isExclusive)
        {
            return true;
        }

        if (id == (isLast ? default : StreamId.Last))
        {
            return reply.Refuse(isLast ? "ERR invalid end ID for the interval"u8 : "ERR invalid start ID for the interval"u8);
        }

        id = isLast ? id.Previous : id.Next;
        return true;
    }

    /// <summary>Writes an id as a bulk string.</summary>
    public static void Write(RespWriter reply, StreamId id)
    {
        Span<byte> text = stackalloc byte[TextBytesMax];
        reply.Bulk(text[..Format(text, id)]);
    }

    /// <returns>The length of the text.</returns>
    public static int Format(Span<byte> text, StreamId id)
    {
        _ = Utf8Formatter.TryFormat(id.Ms, text, out var dash);
        text[dash] = (byte)'-';
        _ = Utf8Formatter.TryFormat(id.Number, text[(dash + 1)..], out var digits);
        return dash + 1 + digits;
    }

    private static bool TryParseNumber(ReadOnlySpan<byte> text, out ulong number)
    {
        text = text is [(byte)'+', ..] ? text[1..] : text;
        number = 0;
        return !text.ContainsAnyExceptInRange((byte)'0', (byte)'9')
            && Utf8Parser.TryParse(text, out number, out var consumed) && consumed == text.Length;
    }
}
