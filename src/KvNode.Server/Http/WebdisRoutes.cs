using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using Microsoft.AspNetCore.Http.Features;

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
        var target = Target(context);
        return CommandPath.Parse(Encoding.UTF8.GetBytes(target is [] or ['?', ..] ? settings.DefaultRoot : target.ToString()));
    }

    /// <summary>The path as it came, without the prefix. <see cref="HttpRequest.Path"/> is decoded already.</summary>
    private ReadOnlySpan<char> Target(HttpContext context)
    {
        var target = context.Features.Get<IHttpRequestFeature>()!.RawTarget.AsSpan();
        if (!target.StartsWith('/'))
        {
            // The form that proxies get: http://host/path.
            var path = target.IndexOf("//") is >= 0 and var slashes ? target[(slashes + 2)..] : [];
            target = path.IndexOf('/') is >= 0 and var slash ? path[slash..] : "/";
        }

        var prefix = settings.PathPrefix.AsSpan(..^1);
        return !target.StartsWith(prefix) ? target[1..] : target[prefix.Length..] switch
        {
            ['/', .. var rest] => rest,
            [] or ['?', ..] => [],
            _ => target[1..],
        };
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
        // A base address that ends in a slash doubles it.
        var path = CommandPath.ParseLiteral(Encoding.UTF8.GetBytes(Target(context).TrimStart('/').ToString()));
        if (Subscription.IsFor(path.Word.Span))
        {
            // Upstash's clients ask for events, and send an empty array as the body.
            return RunAsync(context, caller, path, Subscription.IsAskedFor(context.Request) ? 0 : body.Length, new ReadOnlySequence<byte>(body));
        }

        return UpstashCommand.IsNamedBy(path) ? _json.AnswerAsync(context, caller, path, body)
            : JsonCommands.IsJson(body.Span) ? _json.AnswerAsync(context, caller, body)
            : RunAsync(context, caller, CommandPath.Parse(body.Span.StartsWith("/"u8) ? body[1..] : body));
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
        var answer = new WebdisAnswer(path.Word, path.Format, options, options.IsStrict ?? settings.IsStrict);
        if (!await caller.TrySelectAsync(settings.Database, path.Database.Span))
        {
            await answer.WriteAsync(context, new ReadOnlySequence<byte>("-ERR DB index is out of range\r\n"u8.ToArray()));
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
