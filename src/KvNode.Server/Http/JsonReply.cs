using System.Buffers.Text;
using System.Text.Unicode;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Strings in JSON replies.</summary>
internal enum JsonStrings
{
    /// <summary>As Webdis writes them: a string ends at its first zero byte, and one that is not UTF-8 is left out.</summary>
    Webdis,

    /// <summary>Whole. A reply with a string that is not UTF-8 becomes an error.</summary>
    Whole,

    /// <summary>In base64.</summary>
    Base64,
}

/// <summary>Writes a reply as the JSON object of Webdis: one member, named as the command was typed.</summary>
internal ref partial struct JsonReply(RespWriter json, ReadOnlySpan<byte> reply, JsonStrings strings)
{
    private readonly RespWriter _json = json;
    private readonly JsonStrings _strings = strings;
    private ReplyReader _reply = new(reply);

    // A string of the reply is not UTF-8, so the text that was written must not be sent.
    private bool _isSpoiled;

    private static ReadOnlySpan<byte> ErrorAfterRead =>
        "\"ERR nothing was written: the reply is not UTF-8, so JSON cannot hold it. Ask for base64\""u8;

    private static ReadOnlySpan<byte> ErrorAfterOther =>
        "\"ERR the command has run, and its writes stay: the reply is not UTF-8, so JSON cannot hold it. The member base64 has it\""u8;

    /// <summary>The command only reads, so its client can repeat it in another format.</summary>
    public static bool IsRead(ReadOnlySpan<byte> word) => CommandTable.Default.TryFind(word, out var row) && row is ReadCommand or ChunkedCommand;

    /// <param name="word">The command's word.</param>
    /// <returns>False: JSON cannot hold the reply, and an error stands in its place.</returns>
    public static bool TryWrite(RespWriter json, ReadOnlySpan<byte> word, ReadOnlySpan<byte> reply, JsonStrings strings)
    {
        var writer = new JsonReply(json, reply, strings);
        json.Raw("{"u8);
        var start = json.Length;
        JsonText.Write(json, word);
        json.Raw(":"u8);
        var valueAt = json.Length;
        var isWritten = writer.TryWriteShaped(word) || writer.TryWriteValue(isTop: true);
        if (writer._isSpoiled)
        {
            json.Truncate(valueAt);
            json.Raw("[false,"u8);
            WriteUnfit(json, reply, IsRead(word), afterError: "]"u8);
        }
        else if (!isWritten)
        {
            json.Truncate(start);
        }

        json.Raw("}"u8);
        return !writer._isSpoiled;
    }

    /// <summary>Writes <c>{"result":...}</c> or <c>{"error":"..."}</c>.</summary>
    /// <param name="isRead">See <see cref="IsRead"/>.</param>
    /// <returns>False: it is an error.</returns>
    public static bool TryWriteResult(RespWriter json, ReadOnlySpan<byte> reply, JsonStrings strings, bool isRead)
    {
        var writer = new JsonReply(json, reply, strings);
        if (reply[0] == (byte)'-')
        {
            json.Raw("{\"error\":"u8);
            JsonText.Write(json, writer._reply.ReadText());
            json.Raw("}"u8);
            return false;
        }

        var start = json.Length;
        json.Raw("{\"result\":"u8);
        _ = writer.TryWriteValue();
        if (writer._isSpoiled)
        {
            json.Truncate(start);
            json.Raw("{\"error\":"u8);
            WriteUnfit(json, reply, isRead, afterError: []);
        }

        json.Raw("}"u8);
        return !writer._isSpoiled;
    }

    /// <summary>Writes the error for a reply that JSON cannot hold. The reply of a pop is the only copy of its value, so it follows in base64.</summary>
    private static void WriteUnfit(RespWriter json, ReadOnlySpan<byte> reply, bool isRead, ReadOnlySpan<byte> afterError)
    {
        json.Raw(isRead ? ErrorAfterRead : ErrorAfterOther);
        json.Raw(afterError);
        if (!isRead)
        {
            json.Raw(",\"base64\":"u8);
            _ = new JsonReply(json, reply, JsonStrings.Base64).TryWriteValue();
        }
    }

    /// <returns>False: the value is a string that is left out, and nothing was written.</returns>
    private bool TryWriteValue(bool isTop = false)
    {
        switch (_reply.Read(out var text, out var count))
        {
            case (byte)'+' when isTop:
                _isSpoiled = _strings != JsonStrings.Webdis && !Utf8.IsValid(text);
                return WriteOutcome("[true,"u8, text);
            case (byte)'+' when text.SequenceEqual("OK"u8):
                // Clients that want base64 expect this one as it is.
                _json.Raw("\"OK\""u8);
                return true;
            case (byte)'-':
                return WriteOutcome("[false,"u8, text);
            case (byte)':':
                _json.Raw(text);
                return true;
            case (byte)'$' or (byte)'*' when count < 0:
                _json.Raw("null"u8);
                return true;
            case (byte)'*':
                System.Runtime.CompilerServices.RuntimeHelpers.EnsureSufficientExecutionStack();
                WriteArray(count);
                return true;
            default:
                return TryWriteString(text);
        }
    }

    private readonly bool WriteOutcome(ReadOnlySpan<byte> start, ReadOnlySpan<byte> text)
    {
        _json.Raw(start);
        JsonText.Write(_json, text);
        _json.Raw("]"u8);
        return true;
    }

    private void WriteArray(long count)
    {
        _json.Raw("["u8);
        var list = new Separated(_json);
        for (; count > 0; count--)
        {
            list.Begin();
            list.End(TryWriteValue());
        }

        _json.Raw("]"u8);
    }

    private bool TryWriteString(ReadOnlySpan<byte> text)
    {
        if (_strings == JsonStrings.Base64)
        {
            var buffer = BufferPool.Rent<byte>(Base64.GetMaxEncodedToUtf8Length(text.Length));
            _ = Base64.EncodeToUtf8(text, buffer, out _, out var length);
            _json.Raw("\""u8);
            _json.Raw(buffer.AsSpan(0, length));
            _json.Raw("\""u8);
            BufferPool.Return(buffer);
            return true;
        }

        if (_strings == JsonStrings.Webdis)
        {
            var end = text.IndexOf((byte)0);
            text = end < 0 ? text : text[..end];
        }

        if (!Utf8.IsValid(text))
        {
            _isSpoiled = _strings == JsonStrings.Whole;
            return false;
        }

        JsonText.Write(_json, text);
        return true;
    }

    /// <summary>Puts commas between what is written, and takes back what is left out.</summary>
    private ref struct Separated(RespWriter json)
    {
        private readonly RespWriter _json = json;
        private bool _hasAny;
        private int _start;

        public void Begin()
        {
            _start = _json.Length;
            if (_hasAny)
            {
                _json.Raw(","u8);
            }
        }

        public void End(bool isWritten)
        {
            _hasAny |= isWritten;
            if (!isWritten)
            {
                _json.Truncate(_start);
            }
        }
    }
}
