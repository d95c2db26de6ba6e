using System.Net;
using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvNode.Server.Network;

/// <summary>Kestrel as a web server at one address. Each HTTP interface of the node has one, with its own routes.</summary>
/// <remarks>Only Kestrel itself, without the host, the services and the middleware of a web application: a request costs half as much. It runs
/// on the sockets' own thread (<see cref="SocketLoop"/>), and long work leaves that.</remarks>
internal sealed class WebListener : IHttpApplication<DefaultHttpContext>, IAsyncDisposable
{
    private readonly RequestDelegate _answer;
    private readonly IServer _server;

    // The server itself, or its container.
    private readonly IDisposable _owner;
    private readonly ILogger _log;
    private readonly LogRateLimiter _defects = new(TimeSpan.FromSeconds(10), TimeProvider.System);

    private WebListener(IPEndPoint endPoint, HttpCallers callers, RequestDelegate answer, ConnectionLimiter room, TlsConnections? tls, ILogger log)
    {
        _answer = answer;
        _log = log;

        var settings = Settings(endPoint, callers, tls);
        var transport = new SocketTransport(room, callers.Loops);

        // The native program is never a guest. The first condition tells its compiler so, which then leaves the container out.
        if (RuntimeFeature.IsDynamicCodeSupported && NodeScope.Current.IsGuest)
        {
            var services = GuestKestrel.Build(settings, transport);
            _server = services.GetRequiredService<IServer>();
            _owner = services;
        }
        else
        {
            _server = new KestrelServer(new OptionsWrapper<KestrelServerOptions>(settings), transport, NullLoggerFactory.Instance);
            _owner = _server;
        }
    }

    /// <summary>The address on which it listens, with the real port when 0 was asked for.</summary>
    public string Address =>
        _server.Features.Get<IServerAddressesFeature>()!.Addresses.First().Replace("http://", "", StringComparison.Ordinal);

    /// <param name="callers">Makes each connection a client of the node.</param>
    /// <param name="answer">Answers every request.</param>
    /// <param name="room">Shared with the listener for RESP.</param>
    /// <param name="tls">Null: the port serves plain HTTP. Else HTTPS only.</param>
    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public static async Task<WebListener> StartAsync(
        ListenAddress address, HttpCallers callers, RequestDelegate answer, ConnectionLimiter room, ILogger log, TlsConnections? tls = null)
    {
        WebListener? listener = null;
        await Listener.OrSayWhereAsync(address, async endPoint =>
        {
            listener = new WebListener(endPoint, callers, answer, room, tls, log);
            await listener._server.StartAsync(listener, CancellationToken.None);
        });
        return listener!;
    }

    /// <summary>Accepts nobody any more, lets requests in progress end, and closes.</summary>
    public async ValueTask DisposeAsync()
    {
        using var grace = new CancellationTokenSource(CommandLimits.StopGraceMilliseconds);
        await _server.StopAsync(grace.Token);
        _owner.Dispose();
    }

    /// <summary>A connection's requests come one after another, and share one context.</summary>
    public DefaultHttpContext CreateContext(IFeatureCollection contextFeatures)
    {
        if (contextFeatures is not IHostContextContainer<DefaultHttpContext> container)
        {
            return new DefaultHttpContext(contextFeatures);
        }

        var context = container.HostContext ??= new DefaultHttpContext();
        context.Initialize(contextFeatures);
        return context;
    }

    public Task ProcessRequestAsync(DefaultHttpContext context)
    {
        var answering = _answer(context);
        return answering.IsCompletedSuccessfully ? answering : EndAsync(answering, context.Response);
    }

    public void DisposeContext(DefaultHttpContext context, Exception? exception)
    {
        // A client that is gone, or breaks the rules of HTTP, is ordinary.
        if (exception is not (null or IOException or OperationCanceledException) && _defects.TryLog(out _))
        {
            Log.RequestFailed(_log, exception, context.Request.Method, context.Connection.RemoteIpAddress?.ToString() ?? "?");
        }

        context.Uninitialize();
    }

    /// <summary>Kestrel names most breaches of HTTP itself. It takes the others, such as a chunk of 2^64 bytes, for failures of ours.</summary>
    private static async Task EndAsync(Task answering, HttpResponse response)
    {
        try
        {
            await answering;
        }
        catch (IOException e) when (e is not Microsoft.AspNetCore.Http.BadHttpRequestException && !response.HasStarted)
        {
            response.StatusCode = response.HttpContext.Features.Get<HttpCaller>() is { HasEnded: true }
                ? StatusCodes.Status503ServiceUnavailable
                : StatusCodes.Status400BadRequest;
            response.Headers.Connection = "close";
        }
    }

    private static KestrelServerOptions Settings(IPEndPoint endPoint, HttpCallers callers, TlsConnections? tls)
    {
        var options = new KestrelServerOptions { AddServerHeader = false };
        options.Limits.MaxRequestLineSize = Limits.HttpRequestLineBytesMax;
        options.Limits.MaxRequestBodySize = callers.RequestBytesMax;
        options.Limits.RequestHeadersTimeout = TimeSpan.FromMilliseconds(Limits.HttpHeadersMilliseconds);

        // A client that takes a long answer slowly keeps it in memory.
        options.Limits.MinResponseDataRate = new MinDataRate(
            Limits.StreamBytesPerSecondMin, TimeSpan.FromMilliseconds(Limits.StreamLagMillisecondsMax));
        options.Listen(endPoint, listen =>
        {
            listen.Protocols = HttpProtocols.Http1;
            _ = listen.Use(SocketTransport.KeepScope);
            if (tls is not null)
            {
                _ = listen.Use(next => connection => tls.OnConnectedAsync(connection, next));
            }

            _ = listen.Use(next => connection => callers.OnConnectedAsync(connection, next));
        });
        return options;
    }
}
