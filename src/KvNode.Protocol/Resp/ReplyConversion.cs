namespace KvNode.Protocol.Resp;

/// <summary>A reply in RESP3 as RESP2 says the same.</summary>
internal static class ReplyConversion
{
    /// <param name="reply">One whole reply in RESP3, without attributes.</param>
    public static void WriteAsResp2(RespWriter writer, ReadOnlySpan<byte> reply)
    {
        var reader = new ReplyReader(reply);
        while (!reader.Rest.IsEmpty)
        {
            var token = reader.Rest;
            switch (reader.Read(out var text, out var count))
            {
                case (byte)'_':
                    writer.Raw("$-1\r\n"u8);
                    break;
                case (byte)'#':
                    writer.Integer(text[0] == (byte)'t' ? 1 : 0);
                    break;
                case (byte)',' or (byte)'(':
                    writer.Bulk(text);
                    break;
                case (byte)'%':
                    writer.ArrayHeader(2 * count);
                    break;
                case (byte)'~':
                    writer.ArrayHeader(count);
                    break;
                case (byte)'=':
                    // Three letters and a colon name the format of the text.
                    writer.Bulk(text[4..]);
                    break;
                default:
                    writer.Raw(token[..^reader.Rest.Length]);
                    break;
            }
        }
    }
}
