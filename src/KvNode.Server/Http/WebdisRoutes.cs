using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Commands in the path or the body of a request, as Webdis takes them.</summary>
internal sealed class WebdisRoutes(HttpSettings settings)
{
    private const string Methods = "GET,POST,PUT,OPTIONS";

    private readonly JsonCommands _json = new(settings);

    /// <summary>Answers a request of a client that was admitted.</summary>
    public Task AnswerAsync(HttpContext context, HttpCaller caller)
    {
        var (request, response) = (context.Request, context.Response);
        switch (request.Method)
        {
            case "GET" when settings.DefaultRoot.Length == 0 && Page.IsAskedFor(request):
                return Page.AnswerAsync(response);
            case "GET":
                return RunAsync(context, caller, PathOf(context));
            case "PUT":
                return PutAsync(context, caller);
            case "POST":
                return PostAsync(context, caller);
            case "OPTIONS":
                response.ContentType = "text/html";
                response.Headers.Allow = Methods;
                return Task.CompletedTask;
            default:
                response.StatusCode = StatusCodes.Status405MethodNotAllowed;
                response.Headers.Allow = Methods;
                return Task.CompletedTask;
        }
    }

    /// <summary>The command of a GET or a PUT.</summary>
    private CommandPath PathOf(HttpContext context)
    {
        var target = settings.TargetOf(context);
        return CommandPath.Parse(Encoding.UTF8.GetBytes(target is [] or ['?', ..] ? settings.DefaultRoot : target.ToString()));
    }

    /// <summary>The body is the last argument. If its length is known, it goes to the session as it arrives.</summary>
    private async Task PutAsync(HttpContext context, HttpCaller caller)
    {
        var path = PathOf(context);
        var body = context.Request.BodyReader;
        if (context.Request.ContentLength is not { } length)
        {
            var whole = await ReadAllAsync(body, caller);
            await RunAsync(context, caller, path, whole.Length, whole);
            body.AdvanceTo(whole.End);
            caller.Hold(0);
            return;
        }

        await RunAsync(context, caller, path, length, body: null);
    }

    private async Task PostAsync(HttpContext context, HttpCaller caller)
    {
        var body = await ReadAllAsync(context.Request.BodyReader, caller);
        var text = body.ToArray().AsMemory();
        context.Request.BodyReader.AdvanceTo(body.End);
        await PostAsync(context, caller, text);
        caller.Hold(0);
    }

    /// <summary>If the path names a command, the body is a value, and it must never run as a command. Otherwise the body is the command.</summary>
    private Task PostAsync(HttpContext context, HttpCaller caller, ReadOnlyMemory<byte> body)
    {
        var path = CommandPath.ParseLiteral(settings.TargetOf(context));
        if (Subscription.IsFor(path.Word.Span))
        {
            // Upstash's clients ask for events, and send an empty array as the body.
            return RunAsync(context, caller, path, Subscription.IsAskedFor(context.Request) ? 0 : body.Length, new ReadOnlySequence<byte>(body));
        }

        if (UpstashCommand.IsNamedBy(path))
        {
            return _json.AnswerPathAsync(context, caller, path, body);
        }

        if (JsonCommands.IsJson(body.Span))
        {
            return _json.AnswerBodyAsync(context, caller, path.Database, body);
        }

        var command = CommandPath.Parse(body.Span.StartsWith("/"u8) ? body[1..] : body);
        return RunAsync(context, caller, command.Database.IsEmpty ? command with { Database = path.Database } : command);
    }

    private async Task RunAsync(
        HttpContext context, HttpCaller caller, CommandPath path, long bodyBytes = 0, ReadOnlySequence<byte>? body = null)
    {
        var response = context.Response;
        if (path.Word.IsEmpty || !settings.Allow(path.Word.Span, path.First, context))
        {
            response.StatusCode = StatusCodes.Status403Forbidden;
            return;
        }

        if (TrustedNames.IsLink(context.Request) && !OnlyReads(path))
        {
            await HttpGate.RefuseAsync(response, StatusCodes.Status403Forbidden, "a link may only read: somebody else can have made it. The page at / can change keys");
            return;
        }

        var options = QueryOptions.Parse(context.Request.QueryString.Value);
        var answer = new WebdisAnswer(path.Word, path.Format, options, settings);
        if (!await caller.TrySelectAsync(settings.Database, path.Database.Span))
        {
            // Released clients know one body for all causes, so the web UI reads the cause from a header.
            context.Response.Headers["KvNode-Select-Error"] = Uri.EscapeDataString(caller.LastError);
            await answer.WriteAsync(context, new ReadOnlySequence<byte>(Encoding.ASCII.GetBytes($"-{caller.SelectError}\r\n")));
            return;
        }

        Add(caller, path, further: bodyBytes > 0 ? 1 : 0);
        if (bodyBytes > 0)
        {
            await caller.SendWholeAsync(SendBodyAsync(context, caller, bodyBytes, body));
        }

        var reply = await caller.RunAsync(1);
        if (Subscription.IsFor(path.Word.Span) && reply.FirstSpan[0] == (byte)'*')
        {
            await Subscription.RunAsync(context, caller, answer, reply);
            return;
        }

        try
        {
            caller.AnnounceClose(context.Response);
            await answer.WriteAsync(context, reply);
        }
        finally
        {
            // Otherwise no later request of this connection would get an answer.
            caller.Release();
        }
    }

    private static bool OnlyReads(CommandPath path)
    {
        using var command = new RespWriter();
        path.WriteTo(command, further: 0);
        return CommandTable.Default.TryFindForClients(CommandReader.Parse(command.Written), out var spec)
            && (spec.Flags & (CommandFlags.Write | CommandFlags.Admin)) == CommandFlags.None;
    }

    private static void Add(HttpCaller caller, CommandPath path, int further)
    {
        using var command = new RespWriter();
        path.WriteTo(command, further);
        caller.Add(command.Written);
    }

    private static async ValueTask SendBodyAsync(HttpContext context, HttpCaller caller, long bytes, ReadOnlySequence<byte>? body)
    {
        caller.Add(Encoding.ASCII.GetBytes($"${bytes}\r\n"));
        if (body is { } whole)
        {
            caller.Add(whole);
        }
        else
        {
            for (var left = bytes; left > 0;)
            {
                var result = await context.Request.BodyReader.ReadAsync();
                caller.Add(result.Buffer);
                left -= result.Buffer.Length;
                context.Request.BodyReader.AdvanceTo(result.Buffer.End);
                if (!await caller.TrySendAsync())
                {
                    return;
                }
            }
        }

        caller.Add("\r\n"u8);
    }

    private static async ValueTask<ReadOnlySequence<byte>> ReadAllAsync(PipeReader body, HttpCaller caller)
    {
        while (true)
        {
            var result = await body.ReadAsync();
            caller.Hold(result.Buffer.Length);

            // The session sees nothing of it yet, and must not take the client for idle.
            caller.Client.Info.LastActiveMs = Environment.TickCount64;
            if (result.IsCompleted)
            {
                await HttpCaller.LeaveLoopAsync(result.Buffer.Length);
                return result.Buffer;
            }

            body.AdvanceTo(result.Buffer.Start, result.Buffer.End);
        }
    }
}
