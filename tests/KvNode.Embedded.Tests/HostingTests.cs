using KvNode.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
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
    [InlineData("HealthCheckTags=ready", "HealthCheckTags")]
    public async Task AWrongSettingFailsTheHostsStart(string setting, string message)
    {
        using var host = Build(setting);
        Assert.Contains(message, (await Assert.ThrowsAnyAsync<SystemException>(() => host.StartAsync())).Message);
    }

    [Theory]
    [InlineData("Durability=total", "total")]
    [InlineData("Flags:maxmemroy=1mb", "maxmemroy")]
    [InlineData("Flags:data=twice", "set twice")]
    public async Task AWrongValueFailsTheValidation(string setting, string message)
    {
        using var host = Build(setting);
        var validator = host.Services.GetRequiredService<IAsyncStartupValidator>();
        Assert.Contains(message, (await Assert.ThrowsAsync<OptionsValidationException>(() => validator.ValidateAsync())).Message);
        _ = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync());
        Assert.False(Directory.Exists(_nodes.Path("a")));
    }

    [Fact]
    public async Task TheApplicationsOwnValidationKeepsTheNodeFromStarting()
    {
        using var host = Build("Durability=low", static services => services.AddOptions<KvNodeOptions>().Validate(static options => options.Durability != "low", "too weak"));
        Assert.Contains("too weak", (await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync())).Message);
        Assert.False(Directory.Exists(_nodes.Path("a")));
    }

    [Fact]
    public async Task ALaterConfigureOverridesTheSectionAndPostConfigureOverridesAll()
    {
        using var host = Build(
            "Flags:maxmemory=1mb",
            static services => services.PostConfigure<KvNodeOptions>(static options => options.Flags["maxmemory"] = "3mb"),
            services => services.Configure<KvNodeOptions>(options => (options.DataDirectory, options.Flags["maxmemory"]) = (_nodes.Path("test"), "2mb")));
        await host.StartAsync();
        Assert.Equal("maxmemory 3145728", Ask(host.Services.GetRequiredService<KvNodeServer>(), "CONFIG", "GET", "maxmemory"));
        Assert.True(Directory.Exists(_nodes.Path("test")));
        Assert.False(Directory.Exists(_nodes.Path("a")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ADelegateOrTheOptionsAloneSetUpTheNode(bool hasDelegate)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { Args = ["Node:Address=127.0.0.1:0", $"Node:DataDirectory={_nodes.Path("bound")}"] });
        _ = builder.Services.AddOptions<KvNodeOptions>().BindConfiguration("Node");
        _ = hasDelegate ? builder.Services.AddKvNode(options => options.DataDirectory = _nodes.Path("delegate")) : builder.Services.AddKvNode();
        using var host = builder.Build();
        await host.StartAsync();
        Assert.Equal("PONG", Ask(host.Services.GetRequiredService<KvNodeServer>(), "PING"));
        Assert.Equal([_nodes.Path(hasDelegate ? "delegate" : "bound")], Directory.GetDirectories(_nodes.Path("")));
        Assert.Same(host.Services.GetRequiredService<ILoggerFactory>(), host.Services.GetRequiredService<IOptions<KvNodeOptions>>().Value.LoggerFactory);
    }

    [Fact]
    public async Task TheHealthCheckHasTheTagsOfTheOptions()
    {
        using var host = Build("HealthCheckTags:0=ready", static services => services.Configure<KvNodeOptions>(static options => options.HealthCheckTags.Add("db")));
        Assert.Equal(["db", "ready"], (await CheckAsync(host)).Tags.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void ASecondNodeIsRefused() =>
        Assert.Throws<InvalidOperationException>(() => Build("Memory=1gb", static services => services.AddKvNode(new ConfigurationBuilder().Build())));

    private static async Task<HealthReportEntry> CheckAsync(IHost host) =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["kvnode"];

    private IHost Build(string setting, Action<IServiceCollection>? addFirst = null, Action<IServiceCollection>? addLast = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { Args = ["KvNode:Address=127.0.0.1:0", $"KvNode:{setting}"] });
        addFirst?.Invoke(builder.Services);
        _ = builder.Services.AddKvNode(builder.Configuration.GetRequiredSection("KvNode"), options => options.DataDirectory = _nodes.Path("a"));
        addLast?.Invoke(builder.Services);
        return builder.Build();
    }

    private sealed class Counter(KvNodeServer node) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.FromResult(Ask(node, "INCR", "n"));

        public Task StopAsync(CancellationToken cancellationToken) => StartAsync(cancellationToken);
    }
}
