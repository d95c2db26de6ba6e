using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Writes only the text of a reply, as a web page, a picture or a file.</summary>
internal static class PlainReply
{
    /// <param name="separator">Between the elements of an array.</param>
    /// <returns>False: there is no value.</returns>
    public static bool TryWrite(RespWriter body, ReadOnlySpan<byte> reply, ReadOnlySpan<byte> separator)
    {
        var reader = new ReplyReader(reply);
        var isArray = reader.Next == (byte)'*';
        for (var (left, hasAny) = (1L, false); left > 0; left--)
        {
            var kind = reader.Read(out var text, out var count);
            if (count < 0 && !isArray)
            {
                return false;
            }

            if (kind == (byte)'*')
            {
                left += Math.Max(0, count);
                continue;
            }

            body.Raw(hasAny ? separator : []);
            body.Raw(isArray ? [] : kind == (byte)'+' ? "+"u8 : kind == (byte)'-' ? "-"u8 : []);
            body.Raw(text);
            hasAny = true;
        }

        return !reply.StartsWith("*-"u8);
    }
}
