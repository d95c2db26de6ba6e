using System.Buffers;
using System.Text;
using System.Text.Unicode;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>An answer without an end: a subscription's messages, as they come.</summary>
internal static class Subscription
{
    private const string EventStream = "text/event-stream";

    /// <summary>More than this is sent although further messages are there.</summary>
    private const int GatheredBytesMax = 16 * 1024;

    /// <summary>Whether the client wants server-sent events.</summary>
    public static bool IsAskedFor(HttpRequest request) => EventStream.Equals(request.Headers.Accept, StringComparison.OrdinalIgnoreCase);

    public static bool IsFor(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "SUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(word, "PSUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(word, "SSUBSCRIBE"u8);

    public static bool IsEnd(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "UNSUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(word, "PUNSUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(word, "SUNSUBSCRIBE"u8);

    /// <summary>The command that a message, or the confirmation of a subscription, belongs to.</summary>
    /// <param name="mayBeMessage">No reply to another command is due.</param>
    /// <returns>Null: it is the reply to another command.</returns>
    public static byte[]? CommandOf(ReadOnlySpan<byte> reply, bool mayBeMessage, out bool isMessage)
    {
        var reader = new ReplyReader(reply);
        isMessage = false;
        if (reader.ReadArray() < 3)
        {
            return null;
        }

        var kind = reader.ReadText();
        _ = reader.ReadText();
        if (reader.Next == (byte)':' && (IsFor(kind) || IsEnd(kind)))
        {
            return Encoding.ASCII.GetBytes(Encoding.ASCII.GetString(kind).ToUpperInvariant());
        }

        isMessage = mayBeMessage;
        return !mayBeMessage ? null : kind[0] switch
        {
            (byte)'p' => "PSUBSCRIBE"u8.ToArray(),
            (byte)'s' => "SSUBSCRIBE"u8.ToArray(),
            _ => "SUBSCRIBE"u8.ToArray(),
        };
    }

    /// <summary>Sends messages until the client goes, or the node stops.</summary>
    /// <param name="first">The reply to the command. It was no error.</param>
    public static async Task RunAsync(HttpContext context, HttpCaller caller, WebdisAnswer answer, ReadOnlySequence<byte> first)
    {
        context.Response.ContentType = IsAskedFor(context.Request) ? EventStream : answer.ContentType;
        context.Response.Headers.CacheControl = "no-store";
        await using var end = context.RequestAborted.UnsafeRegister(static caller => ((HttpCaller)caller!).Interrupt(), caller);
        try
        {
            await SendAsync(context, caller, answer, first);
        }
        catch (IOException)
        {
            // The session is over.
        }
    }

    private static async Task SendAsync(HttpContext context, HttpCaller caller, WebdisAnswer answer, ReadOnlySequence<byte> message)
    {
        var output = context.Response.BodyWriter;
        using var text = new RespWriter();
        while (true)
        {
            text.Reset();
            Write(text, answer, message, IsAskedFor(context.Request));
            caller.Release();
            HttpBody.Write(context.Response, text.Written);
            var next = caller.ReadAsync(1);
            if ((!next.IsCompleted || output.UnflushedBytes > GatheredBytesMax) && (await output.FlushAsync()).IsCompleted)
            {
                caller.Interrupt();
            }

            message = await next;
        }
    }

    private static void Write(RespWriter text, WebdisAnswer answer, in ReadOnlySequence<byte> message, bool isEvent)
    {
        var bytes = message.IsSingleSegment ? message.FirstSpan : message.ToArray();
        if (!isEvent)
        {
            _ = answer.WriteBody(text, bytes);
            return;
        }

        // The words with commas between, as Upstash's clients read them.
        using var words = new RespWriter();
        _ = PlainReply.TryWrite(words, bytes, ","u8);
        if (Utf8.IsValid(words.Written) && !words.Written.Contains((byte)'\r'))
        {
            WriteEvent(text, words.Written);
            return;
        }

        // A client would take a CR for an LF, and put a mark in the place of each byte that is not UTF-8.
        text.Raw("event: error\ndata: error,ERR an event cannot hold a CR or bytes that are not UTF-8. Its data follows in base64,"u8);
        text.Raw(Encoding.ASCII.GetBytes(Convert.ToBase64String(words.Written)));
        text.Raw("\n\n"u8);
    }

    /// <summary>Each line of the text is a data field of its own, and all are one event.</summary>
    private static void WriteEvent(RespWriter text, ReadOnlySpan<byte> rest)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            var end = rest.IndexOf((byte)'\n');
            var line = end < 0 ? rest : rest[..end];

            // Upstash's client takes each line behind "data: " for an event. The space is optional for all others.
            text.Raw(isFirst || !LooksLikeEvent(line) ? "data: "u8 : "data:"u8);
            text.Raw(line);
            text.Raw("\n"u8);
            if (end < 0)
            {
                text.Raw("\n"u8);
                return;
            }

            rest = rest[(end + 1)..];
        }
    }

    private static bool LooksLikeEvent(ReadOnlySpan<byte> line)
    {
        var kind = line[..Math.Max(0, line.IndexOf((byte)','))];
        return kind.SequenceEqual("message"u8) || kind.SequenceEqual("pmessage"u8) || IsFor(kind) || IsEnd(kind);
    }
}
