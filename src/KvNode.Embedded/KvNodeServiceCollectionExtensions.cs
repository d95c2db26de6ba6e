using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace KvNode.Embedded;

/// <summary>Adds a node to an application with .NET's generic host, such as an ASP.NET service.</summary>
public static class KvNodeServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="KvNodeServer"/> as a singleton, a hosted service that runs it, and the health check <c>kvnode</c>.</summary>
    /// <remarks>The node takes its settings from <see cref="IOptions{TOptions}"/> of <see cref="KvNodeOptions"/>, which the host validates at its start.
    /// The node starts before the other hosted services, stops after them, and writes to the application's log.
    /// A failed start fails the host's start. A later fatal error only fails the health check.</remarks>
    /// <param name="services">The application's services.</param>
    /// <returns>The same services.</returns>
    /// <exception cref="InvalidOperationException">The services have a node already.</exception>
    public static IServiceCollection AddKvNode(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (services.Any(static service => service.ServiceType == typeof(HostedNode)))
        {
            throw new InvalidOperationException("AddKvNode was called twice. KvNodeServer.StartAsync starts further nodes.");
        }

        _ = services.AddOptionsWithValidateOnStart<KvNodeOptions, OptionsCheck>()
            .Configure<IServiceProvider>(static (options, provider) => options.LoggerFactory ??= provider.GetService<ILoggerFactory>());
        _ = services.AddSingleton<HostedNode>();
        _ = services.AddHostedService(static provider => provider.GetRequiredService<HostedNode>());
        _ = services.AddHealthChecks();
        _ = services.AddOptions<HealthCheckServiceOptions>().Configure<IOptions<KvNodeOptions>>(static (checks, options) => checks.Registrations.Add(
            new HealthCheckRegistration("kvnode", static provider => provider.GetRequiredService<HostedNode>(), failureStatus: null, options.Value.HealthCheckTags)));
        return services.AddSingleton(static provider => provider.GetRequiredService<HostedNode>().WaitForNode());
    }

    /// <inheritdoc cref="AddKvNode(IServiceCollection)"/>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Sets the options. A later <c>Configure</c> of the services overrides it.</param>
    public static IServiceCollection AddKvNode(this IServiceCollection services, Action<KvNodeOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        return services.AddKvNode().Configure(configure);
    }

    /// <inheritdoc cref="AddKvNode(IServiceCollection)"/>
    /// <param name="services">The application's services.</param>
    /// <param name="configuration">A section whose keys are the properties of <see cref="KvNodeOptions"/>. Any other key fails the start.</param>
    /// <param name="configure">Changes the options after they are bound. A later <c>Configure</c> of the services overrides both.</param>
    public static IServiceCollection AddKvNode(this IServiceCollection services, IConfiguration configuration, Action<KvNodeOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        return services.AddKvNode(options =>
        {
            Bind(configuration, options);
            configure?.Invoke(options);
        });
    }

    private static void Bind(IConfiguration configuration, KvNodeOptions options)
    {
        // The binder does not name a list that stands in the place of a text, and drops a text that stands in the place of a list.
        var flags = configuration.GetSection(nameof(KvNodeOptions.Flags));
        var tags = configuration.GetSection(nameof(KvNodeOptions.HealthCheckTags));
        string[] collections = [flags.Key, tags.Key];
        var texts = configuration.GetChildren().Where(section => !collections.Contains(section.Key, StringComparer.OrdinalIgnoreCase)).Concat(flags.GetChildren());
        if (texts.FirstOrDefault(static section => section.GetChildren().Any()) is { } nested)
        {
            throw new InvalidOperationException($"'{nested.Path}' is a section or a list. A setting of KvNode is one text, with commas between several values.");
        }

        if (!string.IsNullOrEmpty(tags.Value))
        {
            throw new InvalidOperationException($"'{tags.Path}' is a text. It has to be a list, such as [\"ready\"].");
        }

        configuration.Bind(options, static binder => binder.ErrorOnUnknownConfiguration = true);
    }
}
