using System.Text;
using KvNode.Raft;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>The interface of <c>--sync-http</c>: redis-GunYu's, so that scripts and dashboards for it go on working.</summary>
/// <remarks>Each order changes a setting of the cluster with CONFIG SET. So only users who may do that can steer, any node takes
/// it, and the next leader does the same.</remarks>
internal sealed class SyncRoutes(HttpGate gate, Store store, IConsensusEngine engine, SyncRunner runner, SourceState source)
{
    private static readonly (string Method, string Path)[] Known =
    [
        ("GET", "/syncer/status"), ("GET", "/syncer/config"), ("POST", "/syncer/pause"), ("POST", "/syncer/resume"), ("POST", "/syncer/restart"),
        ("POST", "/syncer/fullsync"), ("POST", "/syncer/handover"), ("POST", "/syncer/stop"), ("POST", "/storage/gc"), ("GET", "/storage/gc"),
        ("GET", "/prometheus"), ("GET", "/debug/health"), ("DELETE", "/"),
    ];

    private bool IsLeader => engine.Status.Role == RaftRole.Leader;

    public async Task AnswerAsync(HttpContext context)
    {
        var (request, response) = (context.Request, context.Response);
        var path = request.Path.Value ?? "";
        if (!Array.Exists(Known, route => route == (request.Method, path)))
        {
            await AnswerUnknownAsync(request, response, path);
        }
        else if (path == "/debug/health")
        {
            // Without a login, as those who ask have none.
        }
        else if (await gate.AdmitAsync(context) is { } caller)
        {
            await AnswerAsync(request, response, path, caller);
        }
    }

    private static Task AnswerUnknownAsync(HttpRequest request, HttpResponse response, string path)
    {
        if (path.Length > 1 && path[^1] == '/' && Array.Exists(Known, route => route == (request.Method, path[..^1])))
        {
            response.StatusCode = request.Method == "GET" ? StatusCodes.Status301MovedPermanently : StatusCodes.Status307TemporaryRedirect;
            response.Headers.Location = path[..^1];
            return request.Method == "GET"
                ? HttpBody.WriteAsync(response, "text/html; charset=utf-8", Encoding.UTF8.GetBytes($"<a href=\"{path[..^1]}\">Moved Permanently</a>.\n\n")) : Task.CompletedTask;
        }

        response.StatusCode = StatusCodes.Status404NotFound;
        return HttpBody.WriteAsync(response, "text/plain", "404 page not found"u8.ToArray());
    }

    private async Task AnswerAsync(HttpRequest request, HttpResponse response, string path, HttpCaller caller)
    {
        // Answers show parts of the setting, so they need the right to read it.
        if (await TryRunAsync(response, caller, "CONFIG", "GET", "sync-pairs"))
        {
            _ = await engine.ReadBarrierAsync(ReadLevel.Linearizable);
            await SocketLoop.LeaveAsync();
            var settings = ClusterSettings.Of(store);
            var inputs = SyncInput.All(settings, runner, source, IsLeader);
            await (path switch
            {
                "/syncer/status" => HttpBody.WriteAsync(response, "application/json; charset=utf-8", SyncText.Status(inputs, IsLeader)),
                "/syncer/config" when request.Query["format"] == "json" => HttpBody.WriteAsync(response, "application/json; charset=utf-8", SyncText.ConfigJson(inputs)),
                "/syncer/config" => HttpBody.WriteAsync(response, "application/x-yaml; charset=utf-8", SyncText.ConfigYaml(inputs)),
                "/prometheus" => HttpBody.WriteAsync(response, "text/plain; version=0.0.4; charset=utf-8", SyncText.Metrics(inputs)),

                // Nothing is kept for sources that nobody copies any more.
                "/storage/gc" => Task.CompletedTask,
                "/syncer/restart" or "/syncer/stop" => SaveAsync(response, caller, settings.SyncOrders with { Restarts = settings.SyncOrders.Restarts + 1 }),
                "/" => OrderAsync(response, caller, settings.SyncOrders, inputs, static order => order with { IsPaused = true }),
                _ => SteerAsync(request, response, path, caller, settings.SyncOrders, inputs),
            });
        }
    }

    private async Task SteerAsync(HttpRequest request, HttpResponse response, string path, HttpCaller caller, SyncOrders orders, List<SyncInput> inputs)
    {
        var names = request.Query["inputs"].ToString().Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        var chosen = names is ["all"] ? inputs : inputs.FindAll(input => names.Contains(input.Address));
        if (names.Length == 0 || (names is not ["all"] && chosen.Count != names.Distinct(StringComparer.Ordinal).Count()))
        {
            await HttpGate.RefuseAsync(response, StatusCodes.Status400BadRequest, "inputs has to name sources as the status shows them, or all");
            return;
        }

        switch (path)
        {
            case "/syncer/pause":
                await OrderAsync(response, caller, orders, chosen, static order => order with { IsPaused = true });
                break;
            case "/syncer/resume":
                await OrderAsync(response, caller, orders, chosen, static order => order with { IsPaused = false });
                break;
            case "/syncer/handover":
                await HandOverAsync(response, caller);
                break;
            default:
                await CopyAnewAsync(response, caller, orders, chosen, flushes: request.Query["flushdb"] == "yes");
                break;
        }
    }

    private static Task OrderAsync(HttpResponse response, HttpCaller caller, SyncOrders orders, List<SyncInput> inputs, Func<SyncOrder, SyncOrder> change) =>
        SaveAsync(response, caller, orders with { Sources = orders.Sources.SetItems(inputs.Select(input => KeyValuePair.Create(input.Address, change(input.Order)))) });

    private static Task SaveAsync(HttpResponse response, HttpCaller caller, SyncOrders orders) =>
        TryRunAsync(response, caller, "CONFIG", "SET", "sync-orders", orders.Text);

    /// <summary>The cluster's own link replaces all its keys in any case.</summary>
    private static async Task CopyAnewAsync(HttpResponse response, HttpCaller caller, SyncOrders orders, List<SyncInput> inputs, bool flushes)
    {
        foreach (var input in inputs.Where(static input => input.Target is null))
        {
            var colon = input.Address.LastIndexOf(':');
            if (!await TryRunAsync(response, caller, "RAFT", "FOLLOW", input.Address[..colon], input.Address[(colon + 1)..], "AGAIN"))
            {
                return;
            }
        }

        await OrderAsync(response, caller, orders, inputs, order => new SyncOrder(IsPaused: false, order.Copies + 1, flushes));
    }

    /// <summary>Another node leads then, and goes on. There may be no other one.</summary>
    private async Task HandOverAsync(HttpResponse response, HttpCaller caller)
    {
        if (IsLeader && engine.Status.Members.Count > 1)
        {
            _ = await TryRunAsync(response, caller, "RAFT", "TRANSFER");
        }
    }

    /// <summary>Runs a command by the rights of the caller. Answers the request if there is an error.</summary>
    private static async Task<bool> TryRunAsync(HttpResponse response, HttpCaller caller, params string[] words)
    {
        caller.Add(CommandArgs.Encode(Array.ConvertAll(words, Encoding.UTF8.GetBytes)));
        var reply = await caller.RunAsync(1);
        var isError = reply.FirstSpan[0] == (byte)'-';
        var text = isError ? Encoding.UTF8.GetString(reply.FirstSpan[1..]).Trim() : "";
        caller.Release();
        if (isError)
        {
            var isForbidden = text.StartsWith("NOPERM", StringComparison.Ordinal);
            await HttpGate.RefuseAsync(response, isForbidden ? StatusCodes.Status403Forbidden : StatusCodes.Status500InternalServerError, text);
        }

        return !isError;
    }
}
