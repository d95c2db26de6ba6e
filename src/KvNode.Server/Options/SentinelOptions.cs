using System.Text;
using KvNode.Server.Admin;

namespace KvNode.Server.Options;

/// <summary>The flags for clients of Redis Sentinel.</summary>
internal sealed record SentinelOptions
{
    /// <summary><c>--sentinel-addr</c>; null: the node has no Sentinel port.</summary>
    public ListenAddress? Listen { get; init; }

    /// <summary><c>--sentinel-advertise</c>; empty for none.</summary>
    public string Advertise { get; init; } = "";

    /// <summary><c>--sentinel-name</c>, with commas between.</summary>
    public string Names { get; init; } = "";

    /// <summary>Reads one or more names, with commas between.</summary>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static string? TryParseNames(string text, out string names)
    {
        names = text;
        return Array.Find(text.Split(','), static name => !SentinelNames.IsName(Encoding.UTF8.GetBytes(name))) is { } wrong ? $"'{wrong}': {SentinelNames.Rule}" : null;
    }

    /// <summary>The address at which clients reach the Sentinel port. A port on the node's own host, or on all hosts, has the host by which clients know the node.</summary>
    /// <param name="port">The real one, if 0 was asked for.</param>
    public string AddressFor(NodeOptions node, int port)
    {
        var host = node.HostForClientsOf(Listen!);
        return Advertise.Length > 0 ? Advertise : new ListenAddress(host, port).ToString();
    }
}
