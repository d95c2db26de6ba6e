using System.Buffers;
using System.Net.WebSockets;
using System.Text;
using KvNode.Protocol.Resp;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvNode.Server.Http;

/// <summary>
/// WebSocket, as Webdis has it: at <c>/</c> and <c>/.json</c> each frame is a command as a JSON array, at <c>/.raw</c> one in RESP. Each
/// reply and each message is a frame. A number in front selects the database, as in <c>/3/.raw</c>.
/// </summary>
internal sealed class WebSocketRoutes
{
    private readonly HttpSettings _settings;
    private readonly HttpGate _gate;
    private readonly WebSocketMiddleware _handshake;

    public WebSocketRoutes(HttpSettings settings, HttpGate gate)
    {
        _settings = settings;
        _gate = gate;
        _handshake = new WebSocketMiddleware(ServeAsync, new OptionsWrapper<WebSocketOptions>(new()), NullLoggerFactory.Instance);
    }

    public bool IsFor(HttpRequest request) =>
        _settings.HasWebSockets && request.Headers.GetCommaSeparatedValues("Upgrade").Contains("websocket", StringComparer.OrdinalIgnoreCase);

    public Task AnswerAsync(HttpContext context) => _handshake.Invoke(context);

    private async Task ServeAsync(HttpContext context)
    {
        var path = CommandPath.ParseLiteral(_settings.TargetOf(context));
        var isRaw = Ascii.EqualsIgnoreCase(path.Word.Span, ".raw"u8);
        var isJson = path.Word.IsEmpty || path.Word.Span.SequenceEqual(".json"u8);
        if (!context.WebSockets.IsWebSocketRequest || path.Count > 1 || !(isRaw || isJson))
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        if (!await HttpConnection.TryFollowHeaderAsync(context) || await _gate.AdmitAsync(context) is not { } caller)
        {
            return;
        }

        if (!await caller.TrySelectAsync(_settings.Database, path.Database.Span))
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status400BadRequest, caller.SelectError);
            return;
        }

        using var socket = await context.WebSockets.AcceptWebSocketAsync();
        using var conversation = new Conversation(this, context, caller, socket, isRaw);
        await conversation.RunAsync();
    }

    /// <summary>One socket. Frames are read while replies and messages are sent.</summary>
    private sealed class Conversation(WebSocketRoutes routes, HttpContext context, HttpCaller caller, WebSocket socket, bool isRaw) : IDisposable
    {
        private const int PieceBytes = 4096;

        private readonly SemaphoreSlim _answered = new(0);
        private readonly SemaphoreSlim _sending = new(1, 1);

        // The command whose reply is to come.
        private byte[]? _word;
        private volatile bool _isOver;

        public async Task RunAsync()
        {
            await using var end = context.RequestAborted.UnsafeRegister(static caller => ((HttpCaller)caller!).Interrupt(), caller);
            var replies = SendRepliesAsync();
            try
            {
                await ReceiveAsync();
            }
            catch (BadHttpRequestException)
            {
                // There is no room for its frame.
                context.Abort();
            }
            catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
            {
                // The client has gone, or broke the rules.
            }

            _isOver = true;
            caller.Interrupt();
            await replies;
        }

        public void Dispose()
        {
            _answered.Dispose();
            _sending.Dispose();
        }

        private async Task ReceiveAsync()
        {
            var frame = new ArrayBufferWriter<byte>();
            while (true)
            {
                var result = await socket.ReceiveAsync(frame.GetMemory(PieceBytes), context.RequestAborted);
                if (result.MessageType == WebSocketMessageType.Close)
                {
                    await socket.CloseOutputAsync(socket.CloseStatus ?? WebSocketCloseStatus.NormalClosure, null, context.RequestAborted);
                    return;
                }

                frame.Advance(result.Count);
                caller.HoldFrame(frame.WrittenCount);
                if (frame.WrittenCount > routes._settings.RequestBytesMax)
                {
                    await socket.CloseOutputAsync(WebSocketCloseStatus.MessageTooBig, null, context.RequestAborted);
                    return;
                }

                if (!result.EndOfMessage)
                {
                    continue;
                }

                if (!await TryRunAsync(frame.WrittenMemory))
                {
                    await socket.CloseOutputAsync(WebSocketCloseStatus.InvalidPayloadData, null, context.RequestAborted);
                    return;
                }

                frame = frame.Capacity > Limits.HttpPipeBytesMax ? new ArrayBufferWriter<byte>() : frame;
                frame.ResetWrittenCount();
                caller.HoldFrame(0);
            }
        }

        /// <summary>Runs one command, and waits for its reply.</summary>
        /// <returns>False: the frame is no command.</returns>
        private async ValueTask<bool> TryRunAsync(ReadOnlyMemory<byte> frame)
        {
            using var command = new RespWriter();
            if (isRaw ? !TryReadRaw(frame.Span, command) : !JsonCommands.TryRead(frame.Span, command))
            {
                return false;
            }

            var isAllowed = IsAllowed(CommandReader.Parse(command.Written), out var word);
            var isSubscribing = Subscription.IsFor(word) || Subscription.IsEnd(word);
            if (!isAllowed)
            {
                await SendAsync(isRaw ? "-ERR Forbidden\r\n"u8.ToArray() : """{"error":true,"message":"Forbidden","http_status":403}"""u8.ToArray());
            }
            else if (!isSubscribing && caller.Client.IsSubscriber)
            {
                await SendAsync("Command not allowed after subscribe"u8.ToArray());
            }
            else
            {
                _word = isSubscribing ? null : word;
                caller.Add(command.Written);
                _ = await caller.TrySendAsync();
                await _answered.WaitAsync(context.RequestAborted);
            }

            return true;
        }

        private bool IsAllowed(CommandArgs args, out byte[] word)
        {
            word = args[0].ToArray();
            return routes._settings.Allow(word, args.Count > 1 ? args[1] : [], context, isSocket: true);
        }

        private static bool TryReadRaw(ReadOnlySpan<byte> frame, RespWriter command)
        {
            ArgRange[] ranges = [];
            command.Raw(frame);
            return CommandReader.TryParse(frame, ref ranges, out _, out var length) && length == frame.Length;
        }

        private async Task SendRepliesAsync()
        {
            using var text = new RespWriter();
            try
            {
                while (true)
                {
                    var reply = await caller.ReadAsync(1);
                    text.Reset();
                    var isMessage = Write(text, reply.IsSingleSegment ? reply.FirstSpan : reply.ToArray());
                    caller.Release();
                    await SendAsync(text.Written.ToArray());
                    if (!isMessage)
                    {
                        _ = _answered.Release();
                    }
                }
            }
            catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
            {
                // The session is over, or the client has gone. After a goodbye its frame is still on its way.
                if (!_isOver)
                {
                    context.Abort();
                }
            }
        }

        /// <returns>False: the reply answers a command.</returns>
        private bool Write(RespWriter text, ReadOnlySpan<byte> reply)
        {
            var word = Subscription.CommandOf(reply, _word is null, out var isMessage) ?? _word;
            _word = isMessage ? _word : null;
            if (isRaw)
            {
                text.Raw(reply);
            }
            else
            {
                _ = JsonReply.TryWrite(text, word, reply, routes._settings.StringsOf(QueryOptions.None));
            }

            return isMessage;
        }

        /// <summary>Both directions of the conversation may send.</summary>
        private async ValueTask SendAsync(ReadOnlyMemory<byte> frame)
        {
            await _sending.WaitAsync(context.RequestAborted);
            try
            {
                var type = System.Text.Unicode.Utf8.IsValid(frame.Span) ? WebSocketMessageType.Text : WebSocketMessageType.Binary;
                await socket.SendAsync(frame, type, endOfMessage: true, context.RequestAborted);
            }
            finally
            {
                _ = _sending.Release();
            }
        }
    }
}
