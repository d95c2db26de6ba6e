using System.Net;
using Hangfire;
using Hangfire.Redis.StackExchange;
using KvNode.Embedded;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OpenTelemetry.Metrics;
using Orleans.Configuration;
using StackExchange.Redis;

/// <summary>One instance of an application: a node, an Orleans silo and a Hangfire server, which keep all their state in that node.</summary>
internal static class Service
{
    // A slow machine must fail no command.
    private const string Patient = ",connectTimeout=60000,syncTimeout=60000,asyncTimeout=60000";

    public static async Task RunAsync(string[] args)
    {
        var builder = WebApplication.CreateBuilder(args);
        var metrics = new List<MetricSnapshot>();
        builder.Services.AddKvNode(builder.Configuration.GetRequiredSection("KvNode"));
        builder.Services.AddOpenTelemetry().WithMetrics(meters => meters.AddMeter(KvNodeServer.MeterName).AddInMemoryExporter(metrics, reader =>
            reader.PeriodicExportingMetricReaderOptions.ExportIntervalMilliseconds = int.MaxValue));
        AddOrleans(builder);
        AddHangfire(builder.Services);

        // These two clients have all nodes in their connection strings. The first one is that of docs/clients.md.
        builder.AddRedisClient("kvnode", settings => settings.DisableHealthChecks = true);
        builder.Services.AddHealthChecks().AddCheck<ClusterCheck>("cluster");
        builder.AddKeyedRedisClient("aspire");

        var app = builder.Build();
        app.MapGet("/health/{name}", async (string name, HealthCheckService health) => $"{(await health.CheckHealthAsync(check => check.Name == name)).Entries[name].Status}");
        app.MapGet("/role", (KvNodeServer node) => $"{node.Role}");
        app.MapGet("/add/{counter}/{item}", async (string counter, string item, IGrainFactory grains) => $"{await grains.GetGrain<IItemSet>(counter).Add(item)}");
        app.MapGet("/silo/{counter}", (string counter, IGrainFactory grains) => grains.GetGrain<IItemSet>(counter).SiloPort());
        app.MapGet("/enqueue/{name}", (string name, IBackgroundJobClient jobs) => jobs.Enqueue<Jobs>(job => job.Run(name)));
        app.MapGet("/schedule/{name}", (string name, IBackgroundJobClient jobs) => jobs.Schedule<Jobs>(job => job.Run(name), TimeSpan.FromSeconds(3)));
        app.MapGet("/done", (OwnNode own) => own.Redis.GetDatabase().SetLengthAsync("done"));
        app.MapGet("/metric/{name}", (string name, MeterProvider provider) =>
        {
            metrics.Clear();
            provider.ForceFlush();
            var metric = metrics.Single(metric => metric.MeterName == "KvNode" && metric.Name == name);
            return metric.MetricType == MetricType.DoubleSum ? metric.MetricPoints.Single().GetSumDouble() : metric.MetricPoints.Single().GetGaugeLastValueDouble();
        });
        await app.RunAsync();
    }

    private static void AddOrleans(WebApplicationBuilder builder) => builder.UseOrleans(silo =>
    {
        silo.ConfigureEndpoints(IPAddress.Loopback, builder.Configuration.GetValue<int>("SiloPort"), gatewayPort: 0);
        silo.Configure<ClusterMembershipOptions>(membership => membership.ProbeTimeout = TimeSpan.FromSeconds(3));
        silo.UseRedisClustering(_ => { });
        silo.Services.AddOptions<Orleans.Clustering.Redis.RedisClusteringOptions>()
            .Configure<KvNodeServer>((options, node) => options.ConfigurationOptions = ConfigurationOptions.Parse(node.ConnectionString + Patient));
        silo.AddRedisGrainStorageAsDefault(storage =>
            storage.Configure<KvNodeServer>((options, node) => options.ConfigurationOptions = ConfigurationOptions.Parse(node.ConnectionString + Patient)));
    });

    /// <summary>The short times let the other servers soon take the jobs that the dead one had fetched.</summary>
    private static void AddHangfire(IServiceCollection services)
    {
        services.AddSingleton(provider => new OwnNode(ConnectionMultiplexer.Connect(provider.GetRequiredService<KvNodeServer>().ConnectionString + Patient)));
        services.AddHangfire((provider, hangfire) => hangfire.UseRedisStorage(
            provider.GetRequiredService<OwnNode>().Redis, new RedisStorageOptions { InvisibilityTimeout = TimeSpan.FromSeconds(10), FetchTimeout = TimeSpan.FromSeconds(1) }));
        services.AddHangfireServer(server => (server.WorkerCount, server.SchedulePollingInterval) = (2, TimeSpan.FromSeconds(1)));
    }
}

public sealed record OwnNode(IConnectionMultiplexer Redis);

public sealed class Jobs(OwnNode own)
{
    public void Run(string name) => own.Redis.GetDatabase().SetAdd("done", name);
}

public interface IItemSet : IGrainWithStringKey
{
    /// <returns>The number of items. A repeated call changes nothing.</returns>
    Task<int> Add(string item);

    Task<int> SiloPort();
}

public sealed class ItemSet(ILocalSiloDetails silo) : Grain<HashSet<string>>, IItemSet
{
    public async Task<int> Add(string item)
    {
        State.Add(item);
        await WriteStateAsync();
        return State.Count;
    }

    public Task<int> SiloPort() => Task.FromResult(silo.SiloAddress.Endpoint.Port);
}

sealed class ClusterCheck(IConnectionMultiplexer redis) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellation)
    {
        await redis.GetDatabase().KeyExistsAsync("health"); // an exception counts as unhealthy
        return HealthCheckResult.Healthy();
    }
}
