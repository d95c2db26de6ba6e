using System.Net;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Sockets;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>One request of the interface of <c>--sync-http</c>: redis-GunYu's, so that scripts and dashboards for it go on working.</summary>
/// <remarks>Each order changes a setting of the cluster with CONFIG SET. So only users who may do that can steer, any node takes
/// it, and the next leader does the same.</remarks>
internal sealed class SyncRoutes(IFeatureHost host, Func<string, SyncRun?> findRun, IHttpRequest request)
{
    private static readonly (string Method, string Path)[] Known =
    [
        ("GET", "/syncer/status"), ("GET", "/syncer/config"), ("POST", "/syncer/pause"), ("POST", "/syncer/resume"), ("POST", "/syncer/restart"),
        ("POST", "/syncer/fullsync"), ("POST", "/syncer/handover"), ("POST", "/syncer/stop"), ("POST", "/storage/gc"), ("GET", "/storage/gc"),
        ("GET", "/prometheus"), ("GET", "/debug/health"), ("DELETE", "/"),
    ];

    public async Task AnswerAsync()
    {
        var path = request.Path;
        if (!Known.Contains((request.Method, path)))
        {
            await AnswerUnknownAsync(path);
        }
        else if (path == "/debug/health")
        {
            // Without a login, as those who ask have none.
        }
        else if (await request.AdmitAsync())
        {
            await AnswerAsync(path);
        }
    }

    private Task AnswerUnknownAsync(string path)
    {
        if (path.Length <= 1 || path[^1] != '/' || !Known.Contains((request.Method, path[..^1])))
        {
            return request.AnswerAsync("text/plain", "404 page not found"u8.ToArray(), HttpStatusCode.NotFound);
        }

        var status = request.Method == "GET" ? HttpStatusCode.MovedPermanently : HttpStatusCode.TemporaryRedirect;
        request.Redirect(status, path[..^1]);
        return request.Method == "GET"
            ? request.AnswerAsync("text/html; charset=utf-8", Encoding.UTF8.GetBytes($"<a href=\"{path[..^1]}\">Moved Permanently</a>.\n\n"), status) : Task.CompletedTask;
    }

    private async Task AnswerAsync(string path)
    {
        // Answers show parts of the setting, so they need the right to read it.
        if (await request.TryRunAsync("CONFIG", "GET", "sync-pairs"))
        {
            _ = await host.ReadBarrierAsync();
            await SocketLoop.LeaveAsync();
            var settings = ClusterSettings.Of(host.Store);
            var inputs = SyncInput.All(settings, findRun, host.State.Source, host.IsLeader);
            await (path switch
            {
                "/syncer/status" => request.AnswerAsync("application/json; charset=utf-8", SyncText.Status(inputs, host.IsLeader)),
                "/syncer/config" when request.Query("format") == "json" => request.AnswerAsync("application/json; charset=utf-8", SyncText.ConfigJson(inputs)),
                "/syncer/config" => request.AnswerAsync("application/x-yaml; charset=utf-8", SyncText.ConfigYaml(inputs)),
                "/prometheus" => request.AnswerAsync("text/plain; version=0.0.4; charset=utf-8", SyncText.Metrics(inputs)),

                // Nothing is kept for sources that nobody copies any more.
                "/storage/gc" => Task.CompletedTask,
                "/syncer/restart" or "/syncer/stop" => SaveAsync(settings.SyncOrders with { Restarts = settings.SyncOrders.Restarts + 1 }),
                "/" => OrderAsync(settings.SyncOrders, inputs, static order => order with { IsPaused = true }),
                _ => SteerAsync(path, settings.SyncOrders, inputs),
            });
        }
    }

    private async Task SteerAsync(string path, SyncOrders orders, List<SyncInput> inputs)
    {
        var names = request.Query("inputs").Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        var chosen = names is ["all"] ? inputs : inputs.FindAll(input => names.Contains(input.Address));
        if (names.Length == 0 || (names is not ["all"] && chosen.Count != names.Distinct(StringComparer.Ordinal).Count()))
        {
            await request.RefuseAsync(HttpStatusCode.BadRequest, "inputs has to name sources as the status shows them, or all");
            return;
        }

        switch (path)
        {
            case "/syncer/pause":
                await OrderAsync(orders, chosen, static order => order with { IsPaused = true });
                break;
            case "/syncer/resume":
                await OrderAsync(orders, chosen, static order => order with { IsPaused = false });
                break;
            case "/syncer/handover":
                await HandOverAsync();
                break;
            default:
                await CopyAnewAsync(orders, chosen, flushes: request.Query("flushdb") == "yes");
                break;
        }
    }

    private Task<bool> OrderAsync(SyncOrders orders, List<SyncInput> inputs, Func<SyncOrder, SyncOrder> change) =>
        SaveAsync(orders with { Sources = orders.Sources.SetItems(inputs.Select(input => KeyValuePair.Create(input.Address, change(input.Order)))) });

    private Task<bool> SaveAsync(SyncOrders orders) =>
        request.TryRunAsync("CONFIG", "SET", "sync-orders", orders.Text);

    /// <summary>The cluster's own link replaces all its keys in any case.</summary>
    private async Task CopyAnewAsync(SyncOrders orders, List<SyncInput> inputs, bool flushes)
    {
        foreach (var input in inputs.Where(static input => input.Target is null))
        {
            var colon = input.Address.LastIndexOf(':');
            if (!await request.TryRunAsync("RAFT", "FOLLOW", input.Address[..colon], input.Address[(colon + 1)..], "AGAIN"))
            {
                return;
            }
        }

        await OrderAsync(orders, inputs, order => new SyncOrder(IsPaused: false, order.Copies + 1, flushes));
    }

    /// <summary>Another node leads then, and goes on. There may be no other one.</summary>
    private async Task HandOverAsync()
    {
        if (host.IsLeader && host.Members.Count() > 1)
        {
            _ = await request.TryRunAsync("RAFT", "TRANSFER");
        }
    }
}
