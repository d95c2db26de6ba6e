using KvNode.Commands;

namespace KvNode.Server.Options;

/// <summary>The lines of a redis.conf that stand for <c>--announce</c>. As in Redis, those of Redis Cluster count in cluster mode, and those of a replica otherwise.</summary>
internal static class RedisAnnouncing
{
    // Port 0 is Redis's default: the port that the server listens on.
    private static readonly ValueParser<int> PortNumber = ValueParsers.Number(new Bounds(0, 0, ushort.MaxValue));

    /// <summary>Sets the address unless the flag has, and takes the lines that have given it off the ignored ones. A missing part is that of <c>--advertise</c>.</summary>
    /// <exception cref="TextFileException">A line is wrong.</exception>
    public static NodeOptions Complete(NodeOptions options, ConfigLines lines)
    {
        if (options.Announce.Length > 0)
        {
            return options;
        }

        var type = lines.Last("cluster-preferred-endpoint-type");
        var name = type?.Value().Equals("hostname", StringComparison.OrdinalIgnoreCase) == true ? Set("cluster-announce-hostname") : null;
        var host = options.IsClusterMode ? name ?? Set("cluster-announce-client-ipv4") ?? Set("cluster-announce-client-ipv6") ?? Set("cluster-announce-ip")
            : Set("replica-announce-ip", "slave-announce-ip");
        var tlsPort = options.Security.HasTls ? Set("cluster-announce-client-tls-port") ?? Set("cluster-announce-tls-port") : null;
        var port = options.IsClusterMode ? tlsPort ?? Set("cluster-announce-client-port") ?? Set("cluster-announce-port")
            : Set("replica-announce-port", "slave-announce-port");
        if ((host ?? port) is not { } first)
        {
            return options;
        }

        _ = ListenAddress.TryParse(options.Advertise, out var own);
        var address = new ListenAddress(host?.Value() ?? own.Host, port?.Parse(PortNumber) ?? own.Port).ToString();
        string?[] used = [host?.Name, port?.Name, name is not null && host == name ? type!.Name : null];
        return ValueParsers.Announced(address, out _) is { } problem ? throw first.Error($"{first.Name}: {problem}")
            : options with { Announce = address, IgnoredSettings = [.. options.IgnoredSettings.Where(ignored => !used.Contains(ignored))] };

        ConfigLine? Set(params string[] names) => lines.Last(names) is { } line && line.Value() is not ("" or "0") ? line : null;
    }
}
