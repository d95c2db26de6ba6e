using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvNode.Sockets;

namespace KvNode.Server.Options;

/// <summary>The address on which the node listens. The other members know it by this name.</summary>
/// <param name="Host">Name or number, without brackets; empty for every address of the machine.</param>
/// <param name="Port">0 lets the system choose.</param>
internal sealed record ListenAddress(string Host, int Port)
{
    public const int DefaultPort = 4920;

    /// <summary>The host is the <c>::</c> of Redis's <c>bind</c>, which leaves out IPv4. The <c>[::]</c> of a flag includes it.</summary>
    public bool IsIPv6Only { get; init; }

    /// <summary>The address at which this machine reaches a listener on every address.</summary>
    public IPAddress Loopback => IsIPv6Only ? IPAddress.IPv6Loopback : IPAddress.Loopback;

    /// <summary>Reads <c>host:port</c>, <c>1.2.3.4:port</c>, <c>[::1]:port</c>, or <c>:port</c> and its synonym <c>*:port</c>.</summary>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static string? TryParse(string text, out ListenAddress address)
    {
        address = new ListenAddress("", 0);
        if (text.Contains('@'))
        {
            return ValueParsers.NoLogin(text);
        }

        var colon = text.LastIndexOf(':');
        if (colon < 0)
        {
            return ushort.TryParse(text, out _)
                ? $"'{text}' has no host; write 127.0.0.1:{text}, or :{text} for all addresses"
                : $"'{text}' has no port; write host:port, [ipv6]:port or :port";
        }

        var host = text[..colon];
        if (host is ['[', .., ']'])
        {
            host = host[1..^1];
            if (!IPAddress.TryParse(host, out var ip) || ip.AddressFamily != AddressFamily.InterNetworkV6)
            {
                return $"'{host}' is not an IPv6 address";
            }
        }
        else if (host == "*")
        {
            host = "";
        }
        else if (host.Length > 0 && Uri.CheckHostName(host) is not (UriHostNameType.Dns or UriHostNameType.IPv4))
        {
            return $"'{host}' is not a host name or IPv4 address (IPv6 goes in brackets)";
        }

        var portText = text[(colon + 1)..];
        if (!ushort.TryParse(portText, NumberStyles.None, CultureInfo.InvariantCulture, out var port))
        {
            return $"'{portText}' is not a port from 0 to 65535";
        }

        address = new ListenAddress(host, port);
        return null;
    }

    /// <summary>The same; an empty text is no address.</summary>
    /// <inheritdoc cref="TryParse"/>
    public static string? TryParseOptional(string text, out ListenAddress? address)
    {
        address = null;
        return text.Length == 0 ? null : TryParse(text, out address);
    }

    /// <summary>Reads one or more of them, with commas between.</summary>
    /// <inheritdoc cref="TryParse"/>
    public static string? TryParseAll(string text, out ListenAddress[] addresses)
    {
        var parts = text.Split(',');
        addresses = new ListenAddress[parts.Length];
        for (var i = 0; i < parts.Length; i++)
        {
            if (TryParse(parts[i], out addresses[i]) is { } problem)
            {
                return problem;
            }
        }

        return null;
    }

    /// <summary>Every address of the machine: 0.0.0.0 or [::] too. It names no machine to others.</summary>
    public bool IsEveryAddress =>
        Host.Length == 0 || (IPAddress.TryParse(Host, out var address) && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any)));

    /// <summary>How others may reach what listens here: every address of the machine is named by the machine's name.</summary>
    public string Reachable() => IsEveryAddress ? $"{Dns.GetHostName()}:{Port}" : ToString();

    /// <summary>The address to bind. A name is looked up; its first address wins, IPv4 before IPv6.</summary>
    /// <exception cref="SocketException">The name is unknown.</exception>
    public async Task<IPEndPoint> ResolveAsync()
    {
        if (IsIPv6Only)
        {
            return new IPv6OnlyEndPoint(Port);
        }

        if (Host.Length == 0)
        {
            return new IPEndPoint(Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any, Port);
        }

        var found = await Resolver.FindAsync(Host, CancellationToken.None);
        var best = Array.Find(found, static a => a.AddressFamily == AddressFamily.InterNetwork) ?? found[0];
        return new IPEndPoint(best, Port);
    }

    /// <summary>As it is typed and as other members know it; an IPv6 address in brackets.</summary>
    public override string ToString() => Host.Contains(':') ? $"[{Host}]:{Port}" : $"{Host}:{Port}";
}
