using System.Diagnostics.Metrics;

namespace KvNode;

/// <summary>Makes meters that no listener sees. Kestrel and the HTTP client publish metrics under fixed names, so a guest's connections and
/// requests would count as those of its host.</summary>
public sealed class MutedMeters : IMeterFactory
{
    /// <returns>The same handler.</returns>
    public static SocketsHttpHandler Mute(SocketsHttpHandler handler)
    {
        handler.MeterFactory = new MutedMeters();
        return handler;
    }

    /// <summary>A disposed meter publishes no instrument.</summary>
    public Meter Create(MeterOptions options)
    {
        var meter = new Meter(options);
        meter.Dispose();
        return meter;
    }

    public void Dispose()
    {
        // Each meter is disposed already.
    }
}
