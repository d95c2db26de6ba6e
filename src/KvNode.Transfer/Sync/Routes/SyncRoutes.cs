using System.Net;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Sockets;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>One request of the interface of <c>--sync-http</c>: redis-GunYu's, so that scripts and dashboards for it go on working.</summary>
/// <remarks>Each order changes a setting of the cluster with CONFIG SET. So only users who may do that can steer, any node takes
/// it, and the next leader does the same. The answer waits until the jobs follow the order.</remarks>
internal sealed class SyncRoutes(IFeatureHost host, SyncControl control, IHttpRequest request)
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
            var inputs = SyncInput.All(settings, control.Find, host.State.Source, host.IsLeader);
            await (path switch
            {
                "/syncer/status" => request.AnswerAsync("application/json; charset=utf-8", SyncText.Status(inputs, host.IsLeader)),
                "/syncer/config" when request.Query("format") == "json" => request.AnswerAsync("application/json; charset=utf-8", SyncText.ConfigJson(inputs)),
                "/syncer/config" => request.AnswerAsync("application/x-yaml; charset=utf-8", SyncText.ConfigYaml(inputs)),
                "/prometheus" => request.AnswerAsync("text/plain; version=0.0.4; charset=utf-8", SyncText.Metrics(inputs)),

                // Nothing is kept for sources that nobody copies any more.
                "/storage/gc" => Task.CompletedTask,
                "/syncer/restart" or "/syncer/stop" => RestartAsync(inputs),
                "/" => OrderAsync(inputs, static order => order with { IsPaused = true }),
                _ => SteerAsync(path, inputs),
            });
        }
    }

    private async Task SteerAsync(string path, List<SyncInput> inputs)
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
                await OrderAsync(chosen, static order => order with { IsPaused = true });
                break;
            case "/syncer/resume":
                await OrderAsync(chosen, static order => order with { IsPaused = false });
                break;
            case "/syncer/handover":
                await HandOverAsync(chosen);
                break;
            default:
                await CopyAnewAsync(chosen, flushes: request.Query("flushdb") == "yes");
                break;
        }
    }

    private async Task OrderAsync(List<SyncInput> inputs, Func<SyncOrder, SyncOrder> change)
    {
        var saved = await SaveAsync(orders => orders with
        {
            Sources = orders.Sources.SetItems(inputs.Select(input => KeyValuePair.Create(input.Address, change(orders.Of(input.Address))))),
        });
        if (saved is null || !await ConfirmAsync(inputs))
        {
            return;
        }

        var present = ClusterSettings.Of(host.Store).SyncOrders;
        if (inputs.Find(input => present.Of(input.Address) != saved.Of(input.Address)) is { } replaced)
        {
            await request.RefuseAsync(HttpStatusCode.Conflict, $"another request has replaced the order for {replaced.Address}");
        }
    }

    private async Task RestartAsync(List<SyncInput> inputs)
    {
        if (await SaveAsync(static orders => orders with { Restarts = orders.Restarts + 1 }) is not null)
        {
            _ = await ConfirmAsync(inputs);
        }
    }

    /// <returns>The stored orders; null after the error has been sent.</returns>
    private async Task<SyncOrders?> SaveAsync(Func<SyncOrders, SyncOrders> change)
    {
        await control.Changing.WaitAsync();
        try
        {
            if (!await host.ReadBarrierAsync())
            {
                await request.RefuseAsync(HttpStatusCode.InternalServerError, "CLUSTERDOWN the order is not stored, because no leader answers");
                return null;
            }

            await SocketLoop.LeaveAsync();
            var orders = change(ClusterSettings.Of(host.Store).SyncOrders);
            return await request.TryRunAsync("CONFIG", "SET", "sync-orders", orders.Text) ? orders : null;
        }
        finally
        {
            _ = control.Changing.Release();
        }
    }

    /// <returns>False after another answer than 200 has been sent.</returns>
    private async Task<bool> ConfirmAsync(List<SyncInput> inputs)
    {
        if (await control.WaitAsync(inputs.Select(static input => input.Address)))
        {
            return true;
        }

        await request.RefuseAsync(HttpStatusCode.GatewayTimeout, "the order stands, but a job may still copy: its source, its target or the leader does not answer");
        return false;
    }

    /// <summary>The cluster's own link replaces all its keys in any case.</summary>
    private async Task CopyAnewAsync(List<SyncInput> inputs, bool flushes)
    {
        foreach (var input in inputs.Where(static input => input.Target is null))
        {
            var colon = input.Address.LastIndexOf(':');
            if (!await request.TryRunAsync("RAFT", "FOLLOW", input.Address[..colon], input.Address[(colon + 1)..], "AGAIN"))
            {
                return;
            }
        }

        await OrderAsync(inputs, order => new SyncOrder(IsPaused: false, order.Copies + 1, flushes));
    }

    /// <summary>Another node leads then, and goes on. There may be no other one.</summary>
    private async Task HandOverAsync(List<SyncInput> inputs)
    {
        if (host.IsLeader && host.Members.Count() > 1 && await request.TryRunAsync("RAFT", "TRANSFER"))
        {
            _ = await ConfirmAsync(inputs);
        }
    }
}
