using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace KvNode.Embedded;

/// <summary>Adds a node to an application with .NET's generic host, such as an ASP.NET service.</summary>
public static class KvNodeServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="KvNodeServer"/> as a singleton, a hosted service that runs it, and the health check <c>kvnode</c>.</summary>
    /// <remarks>The node starts before the other hosted services, stops after them, and writes to the application's log.
    /// A failed start fails the host's start. A later fatal error only fails the health check.</remarks>
    /// <param name="services">The application's services.</param>
    /// <param name="configuration">A section whose keys are the properties of <see cref="KvNodeOptions"/>. Any other key fails the start.</param>
    /// <param name="configure">Changes the options after they are bound.</param>
    /// <returns>The same services.</returns>
    /// <exception cref="InvalidOperationException">The services have a node already.</exception>
    public static IServiceCollection AddKvNode(this IServiceCollection services, IConfiguration configuration, Action<KvNodeOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        if (services.Any(static service => service.ServiceType == typeof(HostedNode)))
        {
            throw new InvalidOperationException("AddKvNode was called twice. KvNodeServer.StartAsync starts further nodes.");
        }

        _ = services.AddSingleton(provider =>
        {
            var options = Bind(configuration);
            options.LoggerFactory = provider.GetService<ILoggerFactory>();
            configure?.Invoke(options);
            return new HostedNode(options);
        });
        _ = services.AddHostedService(static provider => provider.GetRequiredService<HostedNode>());
        _ = services.AddHealthChecks().AddCheck<HostedNode>("kvnode");
        return services.AddSingleton(static provider => provider.GetRequiredService<HostedNode>().WaitForNode());
    }

    private static KvNodeOptions Bind(IConfiguration configuration)
    {
        // The binder does not name a list that stands in the place of a text.
        var flags = configuration.GetSection(nameof(KvNodeOptions.Flags));
        var texts = configuration.GetChildren().Where(section => !section.Key.Equals(flags.Key, StringComparison.OrdinalIgnoreCase)).Concat(flags.GetChildren());
        if (texts.FirstOrDefault(static section => section.GetChildren().Any()) is { } nested)
        {
            throw new InvalidOperationException($"'{nested.Path}' is a section or a list. A setting of KvNode is one text, with commas between several values.");
        }

        var options = new KvNodeOptions();
        configuration.Bind(options, static binder => binder.ErrorOnUnknownConfiguration = true);
        return options;
    }
}
