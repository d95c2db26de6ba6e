using KvNode.Server.Admin;
using KvNode.Sockets;

namespace KvNode.Server.Http;

/// <summary>The interface of <c>--http</c>.</summary>
internal sealed class NodeRoutes(HttpGate gate, INodeControl node, WebdisRoutes webdis, WebSocketRoutes sockets)
{
    private readonly RequestTickets _tickets = new();

    public Task AnswerAsync(HttpContext context) => context.Request.Path.Value switch
    {
        // Without a login, as those who ask have none: an orchestrator, a load balancer.
        "/livez" => HealthCheck.AnswerAsync(context.Response, problem: null),
        "/readyz" => HealthCheck.AnswerAsync(context.Response, HealthCheck.Problem(node)),
        "/metrics" => MeasureAsync(context),
        _ when sockets.IsFor(context.Request) => sockets.AnswerAsync(context),
        _ => RunAsync(context),
    };

    private async Task MeasureAsync(HttpContext context)
    {
        if (await gate.AdmitAsync(context, isHealthCheck: true) is not { } caller)
        {
            return;
        }

        if (await caller.TryAsync("INFO"u8, "modules"u8))
        {
            await SocketLoop.LeaveAsync();
            await Metrics.AnswerAsync(context.Response, node);
        }
        else
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status403Forbidden, "the figures are for users who may run INFO");
        }
    }

    private async Task RunAsync(HttpContext context)
    {
        if (node.IsClusterMode && !await HttpConnection.TryFollowHeaderAsync(context))
        {
            return;
        }

        if (await gate.AdmitAsync(context) is not { } caller)
        {
            return;
        }

        if (_tickets.Refusal(context) is { } reason)
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status409Conflict, reason);
            return;
        }

        await webdis.AnswerAsync(context, caller);
    }
}
