using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvNode.Server.Network;

/// <summary>Makes a Kestrel with <see cref="MutedMeters"/>. Its public constructor takes no factory of meters, so it has to come from a container.</summary>
internal static class GuestKestrel
{
    /// <returns>A container that has the server, and disposes it.</returns>
    public static ServiceProvider Build(KestrelServerOptions settings, IConnectionListenerFactory transport)
    {
        // An empty builder reads no variable and no file.
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory });
        _ = builder.WebHost.UseKestrelCore();
        return builder.Services
            .RemoveAll<IConnectionListenerFactory>()
            .AddSingleton(transport)
            .AddSingleton<IOptions<KestrelServerOptions>>(new OptionsWrapper<KestrelServerOptions>(settings))
            .AddSingleton<ILoggerFactory>(NullLoggerFactory.Instance)
            .AddSingleton<IMeterFactory, MutedMeters>()
            .BuildServiceProvider();
    }
}
