using System.Buffers;
using System.Text.Json;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>
/// Commands as JSON arrays: one to any path, several to <c>/pipeline</c>, a transaction to <c>/multi-exec</c>. Clients of Upstash's REST
/// interface speak so. An <see cref="UpstashCommand"/> gets the same answer.
/// </summary>
internal sealed class JsonCommands(HttpSettings settings)
{
    /// <summary>No command of Webdis begins so.</summary>
    public static bool IsJson(ReadOnlySpan<byte> body) => WithoutMark(body).TrimStart(" \t\r\n"u8).StartsWith("["u8);

    /// <summary>Translates one command.</summary>
    /// <returns>False: it is none.</returns>
    public static bool TryRead(ReadOnlySpan<byte> json, RespWriter command)
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            return reader.Read() && reader.TokenType == JsonTokenType.StartArray && AddWords(ref reader, command, isBase64: false) > 0 && !reader.Read();
        }
        catch (Exception e) when (IsWrong(e))
        {
            return false;
        }
    }

    /// <summary>Runs the commands in the body of a POST.</summary>
    /// <param name="database">Digits of the request's path, or nothing.</param>
    public async Task AnswerBodyAsync(HttpContext context, HttpCaller caller, ReadOnlyMemory<byte> database, ReadOnlyMemory<byte> body)
    {
        var path = context.Request.Path.Value ?? "";
        if (Permissions.AreAskedFor(path, WithoutMark(body.Span)))
        {
            await AnswerPermissionsAsync(context, caller, body);
            return;
        }

        var isTransaction = path.EndsWith("/multi-exec", StringComparison.Ordinal);
        var isList = isTransaction || path.EndsWith("/pipeline", StringComparison.Ordinal);
        using var text = new RespWriter();
        var problem = TryTranslate(WithoutMark(body.Span), isList, context, text, out var count)
            ?? (await caller.TrySelectAsync(settings.Database, database.Span) ? null : caller.SelectError);
        if (problem is not null)
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status400BadRequest, problem);
            return;
        }

        await RunAsync(context, caller, text, count, isTransaction, isList);
    }

    /// <summary>Runs the command in the path of a POST.</summary>
    public async Task AnswerPathAsync(HttpContext context, HttpCaller caller, CommandPath path, ReadOnlyMemory<byte> body)
    {
        using var text = new RespWriter();
        UpstashCommand.Write(text, path, body.Span, context.Request.QueryString.Value);
        var problem = !IsAllowed(CommandReader.Parse(text.Written), context) ? Forbid(context)
            : !await caller.TrySelectAsync(settings.Database, path.Database.Span) ? caller.SelectError
            : null;
        await (problem is null
            ? RunAsync(context, caller, text, count: 1, isTransaction: false, isList: false)
            : HttpGate.RefuseAsync(context.Response, StatusCodes.Status400BadRequest, problem));
    }

    /// <summary>Files that were saved on Windows may begin with a byte order mark.</summary>
    private static ReadOnlySpan<byte> WithoutMark(ReadOnlySpan<byte> body) => body is [0xEF, 0xBB, 0xBF, .. var rest] ? rest : body;

    /// <param name="text">The commands as RESP. It then takes the answer.</param>
    private static async Task RunAsync(HttpContext context, HttpCaller caller, RespWriter text, int count, bool isTransaction, bool isList)
    {
        var areReads = FindReads(text.Written, count);
        caller.Add(isTransaction ? "*1\r\n$5\r\nMULTI\r\n"u8 : text.Written);
        var replies = await caller.RunAsync(isTransaction ? 1 : count);
        if (isTransaction && replies.FirstSpan[0] != (byte)'-')
        {
            // Without a transaction, the commands would run one by one.
            caller.Release();
            text.Raw("*1\r\n$4\r\nEXEC\r\n"u8);
            caller.Add(text.Written);
            replies = await caller.RunAsync(count + 1);
        }

        text.Reset();
        var isBase64 = "base64".Equals(context.Request.Headers["Upstash-Encoding"], StringComparison.OrdinalIgnoreCase);
        var status = Write(
            text, replies.IsSingleSegment ? replies.FirstSpan : replies.ToArray(), areReads, isTransaction, isList, isBase64 ? JsonStrings.Base64 : JsonStrings.Whole);
        context.Response.StatusCode = status;
        context.Response.ContentType = "application/json";
        caller.AnnounceClose(context.Response);
        await HttpBody.WriteAsync(context.Response, text);
        caller.Release();
    }

    /// <returns>For each command, whether it only reads.</returns>
    private static bool[] FindReads(ReadOnlySpan<byte> commands, int count)
    {
        var areReads = new bool[count];
        for (var i = 0; i < count; i++)
        {
            var words = new ReplyReader(commands);
            _ = words.ReadArray();
            areReads[i] = JsonReply.IsRead(words.ReadText());
            commands = commands[ReplyReader.LengthOfFirst(commands)..];
        }

        return areReads;
    }

    /// <returns>The status.</returns>
    private static int Write(RespWriter json, ReadOnlySpan<byte> replies, bool[] areReads, bool isTransaction, bool isList, JsonStrings strings)
    {
        var list = isTransaction ? AfterQueueing(ref replies) : isList;
        if (!list)
        {
            return JsonReply.TryWriteResult(json, replies, strings, areReads[0]) ? StatusCodes.Status200OK : StatusCodes.Status400BadRequest;
        }

        json.Raw("["u8);
        for (var i = 0; !replies.IsEmpty; i++)
        {
            var length = ReplyReader.LengthOfFirst(replies);
            json.Raw(i == 0 ? [] : ","u8);
            _ = JsonReply.TryWriteResult(json, replies[..length], strings, areReads[i]);
            replies = replies[length..];
        }

        json.Raw("]"u8);
        return StatusCodes.Status200OK;
    }

    /// <summary>Leaves the replies that EXEC gave, or the error why there are none.</summary>
    /// <returns>False after an error.</returns>
    private static bool AfterQueueing(ref ReadOnlySpan<byte> replies)
    {
        var rest = replies;
        while (rest[0] is (byte)'+' or (byte)'-')
        {
            var length = ReplyReader.LengthOfFirst(rest);
            if (rest[0] == (byte)'-')
            {
                replies = rest[..length];
                return false;
            }

            rest = rest[length..];
        }

        replies = rest[(rest.IndexOf((byte)'\n') + 1)..];
        return true;
    }

    private async Task AnswerPermissionsAsync(HttpContext context, HttpCaller caller, ReadOnlyMemory<byte> body)
    {
        using RespWriter commands = new(), json = new();
        if (TryTranslate(WithoutMark(body.Span), isList: true, context, commands, out _, isRun: false) is { } problem)
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status400BadRequest, problem);
            return;
        }

        Permissions.Write(json, commands.Written, caller, args => IsAllowed(args, context));
        context.Response.ContentType = "application/json";
        await HttpBody.WriteAsync(context.Response, json);
    }

    /// <returns>The reason why the body is refused; null when it was translated.</returns>
    private string? TryTranslate(ReadOnlySpan<byte> body, bool isList, HttpContext context, RespWriter commands, out int count, bool isRun = true)
    {
        count = 0;
        try
        {
            var reader = new Utf8JsonReader(body);
            _ = reader.Read();
            if (!isList)
            {
                count = 1;
                return Translate(ref reader, context, commands, isRun) ?? ProblemOfRest(body, reader.BytesConsumed);
            }

            while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
            {
                count++;
                if (Translate(ref reader, context, commands, isRun) is { } problem)
                {
                    return problem;
                }
            }

            return count == 0 ? "ERR empty pipeline request" : ProblemOfRest(body, reader.BytesConsumed);
        }
        catch (Exception e) when (IsWrong(e))
        {
            return "ERR failed to parse the body: it is no JSON array of commands";
        }
        catch (FormatException)
        {
            return "ERR with arguments=base64 each string must be in base64";
        }
    }

    /// <summary>Text behind the array would be commands that never run.</summary>
    private static string? ProblemOfRest(ReadOnlySpan<byte> body, long end) =>
        body[(int)end..].ContainsAnyExcept(" \t\r\n"u8) ? "ERR the body has text behind its array" : null;

    /// <summary>The bytes are no JSON, or an escape in a text stands for half a character.</summary>
    private static bool IsWrong(Exception e) => e is JsonException or InvalidOperationException;

    /// <summary>Translates one command. The reader stands at its first bracket, and then at its last.</summary>
    private string? Translate(ref Utf8JsonReader reader, HttpContext context, RespWriter commands, bool isRun)
    {
        if (reader.TokenType != JsonTokenType.StartArray)
        {
            return "ERR a command must be an array";
        }

        var start = commands.Length;
        var isBase64 = context.Request.QueryString.HasValue && context.Request.Query["arguments"] == "base64";
        return AddWords(ref reader, commands, isBase64) == 0 ? "ERR empty command"
            : !isRun || IsAllowed(CommandReader.Parse(commands.Written[start..]), context) ? null
            : Forbid(context);
    }

    /// <summary>Upstash's clients expect status 400 for each refusal, so a header tells this one from the others.</summary>
    /// <returns>The error.</returns>
    private static string Forbid(HttpContext context)
    {
        context.Response.Headers["KvNode-Forbidden"] = "command";
        return "ERR this command is not allowed over HTTP";
    }

    /// <summary>A subscription has no end, and so no place among JSON replies.</summary>
    private bool IsAllowed(CommandArgs args, HttpContext context) =>
        !Subscription.IsFor(args[0]) && settings.Allow(args[0], args.Count > 1 ? args[1] : [], context);

    /// <returns>The number of words.</returns>
    private static int AddWords(ref Utf8JsonReader reader, RespWriter commands, bool isBase64)
    {
        var (start, words) = (commands.Length, 0);
        for (; reader.Read() && reader.TokenType != JsonTokenType.EndArray; words++)
        {
            if (isBase64 && reader.TokenType == JsonTokenType.String)
            {
                commands.Bulk(reader.GetBytesFromBase64());
            }
            else
            {
                AddWord(ref reader, commands);
            }
        }

        if (words > 0)
        {
            commands.InsertArrayHeader(start, words);
        }

        return words;
    }

    /// <summary>A number is taken as it is written, and an object or an array inside a command as its JSON.</summary>
    private static void AddWord(ref Utf8JsonReader reader, RespWriter commands)
    {
        if (reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray)
        {
            using var value = JsonDocument.ParseValue(ref reader);
            commands.Bulk(System.Text.Encoding.UTF8.GetBytes(value.RootElement.GetRawText()));
            return;
        }

        if (reader.TokenType != JsonTokenType.String || !reader.ValueIsEscaped)
        {
            commands.Bulk(reader.ValueSpan);
            return;
        }

        var buffer = BufferPool.Rent<byte>(reader.ValueSpan.Length);
        commands.Bulk(buffer.AsSpan(0, reader.CopyString(buffer)));
        BufferPool.Return(buffer);
    }
}
