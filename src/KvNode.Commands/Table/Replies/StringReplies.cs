using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Replies;

/// <summary>Stored strings in replies. The caller charges the meter.</summary>
internal static class StringReplies
{
    private static ReadOnlySpan<byte> LineEnd => "\r\n"u8;

    extension(RespWriter reply)
    {
        public void Bulk(StringValue value)
        {
            if (value.IsWhole)
            {
                reply.Bulk(value.Join());
            }
            else
            {
                reply.Bulk(value, 0, value.Length);
            }
        }

        /// <summary>A part of the string.</summary>
        public void Bulk(StringValue value, int offset, int count)
        {
            reply.BulkHeader(count);
            if (reply.TryExtend(count + LineEnd.Length, out var bytes))
            {
                value.CopyTo(offset, bytes[..count]);
                LineEnd.CopyTo(bytes[count..]);
            }
        }

        public void BulkOrNull(bool exists, StringValue value)
        {
            if (exists)
            {
                reply.Bulk(value);
            }
            else
            {
                reply.Null();
            }
        }

        /// <returns>The steps that write a long string; null: all is written.</returns>
        public IEnumerator<Pause>? BeginBulkOrNull(bool exists, StringValue value)
        {
            if (value.Length > CommandLimits.StringPieceBytes)
            {
                return reply.BulkInPieces(value, 0, value.Length);
            }

            reply.BulkOrNull(exists, value);
            return null;
        }

        /// <summary>A part of the string without a header.</summary>
        public void Raw(StringValue value, int offset, int count)
        {
            if (reply.TryExtend(count, out var bytes))
            {
                value.CopyTo(offset, bytes);
            }
        }

        /// <summary>Writes a part of a string of any length as a bulk string, one piece at each step.</summary>
        public IEnumerator<Pause> BulkInPieces(StringValue value, int offset, int count)
        {
            reply.BulkHeader(count);
            for (var done = 0; done < count; done += CommandLimits.StringPieceBytes)
            {
                if (done > 0)
                {
                    yield return default;
                }

                reply.Raw(value, offset + done, Math.Min(CommandLimits.StringPieceBytes, count - done));
            }

            reply.Raw(LineEnd);
        }
    }
}
