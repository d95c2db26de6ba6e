using System.Buffers.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Strings in JSON replies.</summary>
internal enum JsonStrings
{
    /// <summary>As Webdis writes them: a string ends at its first zero byte, and one that is not UTF-8 is left out.</summary>
    Webdis,

    /// <summary>Whole. Bytes that are not UTF-8 get a mark in their place.</summary>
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

    /// <param name="word">The command's word.</param>
    public static void Write(RespWriter json, ReadOnlySpan<byte> word, ReadOnlySpan<byte> reply, JsonStrings strings)
    {
        var writer = new JsonReply(json, reply, strings);
        json.Raw("{"u8);
        var start = json.Length;
        JsonText.Write(json, word);
        json.Raw(":"u8);
        if (!writer.TryWriteShaped(word) && !writer.TryWriteValue(isTop: true))
        {
            json.Truncate(start);
        }

        json.Raw("}"u8);
    }

    /// <summary>Writes <c>{"result":...}</c> or <c>{"error":"..."}</c>.</summary>
    public static void WriteResult(RespWriter json, ReadOnlySpan<byte> reply, JsonStrings strings)
    {
        var writer = new JsonReply(json, reply, strings);
        if (reply[0] == (byte)'-')
        {
            json.Raw("{\"error\":"u8);
            JsonText.Write(json, writer._reply.ReadText());
        }
        else
        {
            json.Raw("{\"result\":"u8);
            _ = writer.TryWriteValue();
        }

        json.Raw("}"u8);
    }

    /// <returns>False: the value is a string that is left out, and nothing was written.</returns>
    private bool TryWriteValue(bool isTop = false)
    {
        switch (_reply.Read(out var text, out var count))
        {
            case (byte)'+' when isTop:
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

    private readonly bool TryWriteString(ReadOnlySpan<byte> text)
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
            if (!System.Text.Unicode.Utf8.IsValid(text))
            {
                return false;
            }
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
