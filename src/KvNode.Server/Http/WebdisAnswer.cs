using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>The answer to one command, in the form that the request asked for.</summary>
/// <param name="word">The command as it was typed.</param>
internal readonly struct WebdisAnswer(ReadOnlyMemory<byte> word, HttpFormat format, QueryOptions options, HttpSettings settings)
{
    /// <summary>For the name of the command and what stands around the text.</summary>
    private const int RoomBytes = 512;

    public string ContentType => options.ContentType ?? format.ContentType;

    /// <summary>Errors have a status of their own.</summary>
    private bool IsStrict => options.IsStrict ?? settings.IsStrict;

    /// <summary>Answers with a reply in RESP2.</summary>
    public ValueTask WriteAsync(HttpContext context, in ReadOnlySequence<byte> reply)
    {
        // A buffer that grew would leave as much memory behind again.
        var body = new RespWriter(firstBytes: (int)reply.Length + RoomBytes);
        var bytes = reply.IsSingleSegment ? reply.FirstSpan : reply.ToArray();
        var status = WriteBody(body, bytes);
        if (status == StatusCodes.Status200OK && IsKnown(context, body.Written))
        {
            status = StatusCodes.Status304NotModified;
        }

        var response = context.Response;
        response.StatusCode = status;
        if (status == StatusCodes.Status304NotModified || (status == StatusCodes.Status404NotFound && body.Length == 0))
        {
            body.Dispose();
            return default;
        }

        response.ContentType = ContentType;
        if (ContentType != HttpFormat.Json.ContentType)
        {
            // A value can be a web page. It must not act in the name of the person who looks at it.
            response.Headers.ContentSecurityPolicy = "sandbox";
            response.Headers.XContentTypeOptions = "nosniff";
        }

        if (options.FileName is { } name)
        {
            var quoted = name.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);
            response.Headers.ContentDisposition = $"attachment; filename=\"{quoted}\"";
        }

        return HttpBody.WriteAsync(response, body);
    }

    /// <returns>The status.</returns>
    public int WriteBody(RespWriter body, ReadOnlySpan<byte> reply)
    {
        var form = options.ContentType is null ? format.Form : ReplyForm.Plain;
        switch (form)
        {
            case ReplyForm.Resp:
                body.Raw(reply);
                break;
            case ReplyForm.MessagePack:
                MessagePackReply.Write(body, word.Span, reply);
                break;
            case ReplyForm.Plain when !PlainReply.TryWrite(body, reply, options.Separator):
                return StatusCodes.Status404NotFound;
            case ReplyForm.Json when !TryWriteJson(body, reply) && IsStrict:
                return StatusCodes.Status406NotAcceptable;
            default:
                break;
        }

        return IsStrict ? StatusOf(reply) : StatusCodes.Status200OK;
    }

    /// <inheritdoc cref="JsonReply.TryWrite" path="/returns"/>
    private bool TryWriteJson(RespWriter body, ReadOnlySpan<byte> reply)
    {
        var strings = settings.StringsOf(options);
        if (options.Callback is not { } callback)
        {
            return JsonReply.TryWrite(body, word.Span, reply, strings);
        }

        body.Raw(callback);
        body.Raw("("u8);
        var isWritten = JsonReply.TryWrite(body, word.Span, reply, strings);
        body.Raw(");\n"u8);
        return isWritten;
    }

    /// <summary>Sets the ETag.</summary>
    /// <returns>True when the client has this answer already.</returns>
    private static bool IsKnown(HttpContext context, ReadOnlySpan<byte> body)
    {
        Span<byte> hash = stackalloc byte[MD5.HashSizeInBytes];
#pragma warning disable CA5351 // The tag names a body, and protects nothing. Webdis's clients compare it.
        _ = MD5.HashData(body, hash);
#pragma warning restore CA5351
        var tag = string.Create(hash.Length * 2 + 2, (ReadOnlySpan<byte>)hash, static (text, hash) =>
        {
            text[0] = text[^1] = '"';
            _ = Convert.TryToHexStringLower(hash, text[1..], out _);
        });
        context.Response.Headers.ETag = tag;
        return context.Request.Headers.IfNoneMatch == tag;
    }

    private static int StatusOf(ReadOnlySpan<byte> reply)
    {
        if (reply[0] != (byte)'-')
        {
            return reply.StartsWith("$-1"u8) || reply.StartsWith("*-1"u8) ? StatusCodes.Status404NotFound : StatusCodes.Status200OK;
        }

        var code = reply[1..];
        return Encoding.ASCII.GetString(code[..Math.Max(0, code.IndexOf((byte)' '))]) switch
        {
            "WRONGTYPE" or "BUSYGROUP" or "BUSYKEY" or "EXECABORT" => StatusCodes.Status409Conflict,
            "NOAUTH" => StatusCodes.Status401Unauthorized,
            "NOPERM" => StatusCodes.Status403Forbidden,
            "TRY" or "UNKNOWN" or "READONLY" or "TRYAGAIN" or "MOVED" or "CLUSTERDOWN" or "LOADING" or "BUSY" or "MISCONF" or "OOM" or "NOREPLICAS"
                or "SHARDDOWN" or "RETRY" => StatusCodes.Status503ServiceUnavailable,
            _ => StatusCodes.Status400BadRequest,
        };
    }
}
