using System.IO.Pipelines;
using KvNode.Server.Http;
using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Requests without a web server.</summary>
public sealed class HttpCallerTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task ALongBodyDoesNotWaitForASessionThatHasEnded()
    {
        var caller = new HttpCaller(new HttpMemory(static () => long.MaxValue));
        caller.Add(new byte[Limits.HttpPipeBytesMax]);
        var sending = caller.TrySendAsync().AsTask();
        Assert.False(sending.IsCompleted);
        caller.NoteEnd();
        Assert.False(await sending.WaitAsync(Patience, TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task ARequestEndsWhenItsClientIsCutOff()
    {
        using var node = new LoneNode();
        node.HoldBatches();
        await ServeAsync(node, async (caller, clients) =>
        {
            caller.Add(Wire.Encode("SET"u8.ToArray(), "k"u8.ToArray(), "v"u8.ToArray()).Raw);
            var reply = caller.RunAsync(1).AsTask();
            clients.ForEach(static session => session.Connection.CutOff("it holds too much memory"));
            try
            {
                _ = await Assert.ThrowsAsync<IOException>(() => reply.WaitAsync(Patience));
            }
            finally
            {
                node.ReleaseBatches();
            }
        });
    }

    [Fact]
    public async Task AClientIsNotIdleWhileItsBodyArrives()
    {
        using var node = new LoneNode();
        await ServeAsync(node, async (caller, clients) =>
        {
            var body = new Pipe();
            var context = new DefaultHttpContext { Request = { Method = "POST", Body = body.Reader.AsStream() } };
            caller.Client.Info.LastActiveMs = 0;
            var answering = new WebdisRoutes(HttpSettings.Default).AnswerAsync(context, caller);
            _ = await body.Writer.WriteAsync("PI"u8.ToArray());
            Assert.True(SpinWait.SpinUntil(() => caller.Client.Info.LastActiveMs > 0, Patience));
            _ = await body.Writer.WriteAsync("NG"u8.ToArray());
            await body.Writer.CompleteAsync();
            await answering;
        });
    }

    /// <summary>A browser asks without the login, which it sends only when the answer allows it.</summary>
    [Theory]
    [InlineData("https://app.example", 200)]
    [InlineData("https://evil.example", 403)]
    public async Task ATrustedPageLearnsWithoutALoginThatItMaySendOne(string origin, int status)
    {
        var context = new DefaultHttpContext();
        context.Features.Set(new HttpCaller(new HttpMemory(static () => long.MaxValue)));
        context.Request.Method = "OPTIONS";
        context.Request.Headers.Origin = origin;
        context.Request.Headers.AccessControlRequestMethod = "POST";
        context.Request.Headers.AccessControlRequestHeaders = "authorization,upstash-encoding";
        Assert.Null(await new HttpGate(new TrustedNames([], ["https://app.example"]), AccessRules.None).AdmitAsync(context));
        Assert.Equal(status, context.Response.StatusCode);
        Assert.Equal(status == 200 ? "authorization,upstash-encoding" : "", context.Response.Headers.AccessControlAllowHeaders.ToString());
    }

    [Theory]
    [InlineData("", "text/html; charset=utf-8")]
    [InlineData("PING", "application/json")]
    public async Task ABrowserGetsThePageUnlessTheSettingsHaveACommandForIt(string root, string type)
    {
        using var node = new LoneNode();
        await ServeAsync(node, async (caller, _) =>
        {
            var context = new DefaultHttpContext { Request = { Method = "GET", Path = "/" } };
            context.Features.Get<IHttpRequestFeature>()!.RawTarget = "/";
            context.Request.Headers.Accept = "text/html";
            await new WebdisRoutes(new HttpSettings { DefaultRoot = root }).AnswerAsync(context, caller);
            Assert.Equal(type, context.Response.ContentType);
        });
    }

    private static async Task ServeAsync(LoneNode node, Func<HttpCaller, ClientList, Task> use)
    {
        var clients = new ClientList(node.Services.Stats, TimeSpan.Zero);
        var callers = new HttpCallers(node.Services, new RespConnection(node.Services, clients, NullLogger.Instance), clients, NullLogger.Instance);
        await using var connection = new DefaultConnectionContext("client");
        await callers.OnConnectedAsync(connection, connection => use(connection.Features.Get<HttpCaller>()!, clients))
            .WaitAsync(Patience, TestContext.Current.CancellationToken);
        Assert.Equal(0, clients.Count);
    }
}
