using KvNode.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class HostingTests : IDisposable
{
    private readonly Nodes _nodes = new();

    public void Dispose() => _nodes.Dispose();

    [Fact]
    public async Task AnEarlierServiceHasTheNodeFromItsStartToItsStop()
    {
        using var host = Build("Flags:maxmemory=1mb", static services => services.AddHostedService<Counter>());
        await host.StartAsync();
        var node = host.Services.GetRequiredService<KvNodeServer>();
        Assert.Equal("maxmemory 1048576", Ask(node, "CONFIG", "GET", "maxmemory"));
        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(host)).Status);
        await host.StopAsync();
        Assert.True(node.Completion.IsCompletedSuccessfully);
        Assert.Equal("the node has stopped", (await CheckAsync(host)).Description);
        Assert.Equal("2", Ask(await _nodes.StartAsync(), "GET", "n"));
    }

    [Fact]
    public async Task AHostStartsWithoutItsClusterAndIsUnhealthy()
    {
        using (var host = Build($"Join=127.0.0.1:{Ports.Free()},127.0.0.1:{Ports.Free()}"))
        {
            await host.StartAsync();
            var health = await CheckAsync(host);
            Assert.Equal(HealthStatus.Unhealthy, health.Status);
            Assert.StartsWith("the node is in no cluster yet", health.Description);
        }

        // A host that was only disposed has released the directory too.
        Assert.Equal("PONG", Ask(await _nodes.StartAsync(join: "wait"), "PING"));
    }

    [Theory]
    [InlineData("Jion=127.0.0.1:1", "Jion")]
    [InlineData("Join:0=127.0.0.1:1", "Join")]
    [InlineData("Flags:sentinel-name:0=a", "sentinel-name")]
    [InlineData("Durability=total", "total")]
    public async Task AWrongSettingFailsTheHostsStart(string setting, string message)
    {
        using var host = Build(setting);
        Assert.Contains(message, (await Assert.ThrowsAnyAsync<SystemException>(() => host.StartAsync())).Message);
    }

    [Fact]
    public void ASecondNodeIsRefused() =>
        Assert.Throws<InvalidOperationException>(() => Build("Memory=1gb", static services => services.AddKvNode(new ConfigurationBuilder().Build())));

    private static async Task<HealthReportEntry> CheckAsync(IHost host) =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["kvnode"];

    private IHost Build(string setting, Action<IServiceCollection>? addFirst = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { Args = ["KvNode:Address=127.0.0.1:0", $"KvNode:{setting}"] });
        addFirst?.Invoke(builder.Services);
        _ = builder.Services.AddKvNode(builder.Configuration.GetRequiredSection("KvNode"), options => options.DataDirectory = _nodes.Path("a"));
        return builder.Build();
    }

    private sealed class Counter(KvNodeServer node) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.FromResult(Ask(node, "INCR", "n"));

        public Task StopAsync(CancellationToken cancellationToken) => StartAsync(cancellationToken);
    }
}
