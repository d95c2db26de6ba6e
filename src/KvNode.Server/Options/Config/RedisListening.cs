using System.Net;
using System.Net.Sockets;
using KvNode.Commands;

namespace KvNode.Server.Options;

/// <summary>The lines of a redis.conf that together decide who can connect: addresses, ports, client certificates and the socket's mode.</summary>
/// <remarks>Each member throws a <see cref="TextFileException"/> for a line that it cannot honour.</remarks>
/// <param name="namesRedis">The command line begins with <c>redis-server</c>, so Redis's address is the default.</param>
internal sealed class RedisListening(ConfigLines lines, bool namesRedis, List<string> warnings)
{
    public const int PortOfRedis = 6379;

    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private static readonly ValueParser<int> PortNumber = ValueParsers.Number(new Bounds(0, PortOfRedis, ushort.MaxValue));

    public bool HasTls => TlsPort > 0;

    /// <summary>The names of the lines over which <c>--addr</c> has won in <see cref="Addresses"/>.</summary>
    public IEnumerable<string> Overridden { get; private set; } = [];

    /// <summary>The port without TLS beside <c>tls-port</c>, as <see cref="Addresses"/> has found it; 0: none.</summary>
    private int PlainPort { get; set; }

    private int TlsPort => lines.Last("tls-port")?.Parse(PortNumber) ?? 0;

    public static string[] Names => ["bind", "port", "tls-port", "tls-auth-clients", "tls-cluster", "unixsocketperm"];

    public static bool Reads(string name) => Names.Contains(name);

    /// <summary>The addresses of <c>bind</c>, <c>port</c> and <c>tls-port</c>, with Redis's defaults.</summary>
    /// <param name="own">The addresses of <c>--addr</c>; null if it is not set. Only arguments win over it, and not if it is an argument too.</param>
    /// <returns>Null: no line counts. Empty: <c>port 0</c>.</returns>
    public ListenAddress[]? Addresses(ListenAddress[]? own, ConfigOrigin origin)
    {
        ConfigLine? Counting(string name) =>
            lines.Last(name) is { } line && (own is null || (line.Origin == ConfigOrigin.Argument && origin != ConfigOrigin.Argument)) ? line : null;

        Overridden = [.. lines.All.Select(static line => line.Name).Where(name => name is "bind" or "port" && Counting(name) is null)];
        var (bind, plain, hasTlsPort) = (Counting("bind"), Counting("port"), HasTls && Counting("tls-port") is not null);
        if (bind is null && plain is null && !hasTlsPort && (own is not null || !namesRedis))
        {
            return null;
        }

        var port = plain?.Parse(PortNumber) ?? own?[0].Port ?? PortOfRedis;
        if (HasTls && port > 0 && port != TlsPort)
        {
            // Redis would also open its default port. A node opens only one that somebody has asked for.
            PlainPort = namesRedis && plain is not null && !lines.IsDefault(plain) ? port : 0;
            if (PlainPort == 0)
            {
                warnings.Add($"The node listens only on tls-port {TlsPort}. A plain port {port} needs the word redis-server, and the setting port");
            }
        }

        port = HasTls ? TlsPort : port;
        var hosts = bind is not null ? HostsOf(bind) : own?.Select(static address => address.Host).Distinct(StringComparer.Ordinal) ?? [""];
        return port == 0 && plain is not null ? [] : [.. hosts.Select(host => new ListenAddress(host, port) { IsIPv6Only = bind is not null && host == $"{IPAddress.IPv6Any}" })];
    }

    /// <summary>Adds the rules for certificates and the mode of the Unix socket.</summary>
    /// <param name="hasClientRule"><c>--tls-require-client-cert</c> is set.</param>
    public NodeOptions Complete(NodeOptions options, bool hasClientRule)
    {
        if (!options.HasTcp && (options.UnixSocket.Length == 0 || options.HasJoin))
        {
            throw lines.Last("port")!.Error(!options.HasJoin ? "with port 0, a node needs unixsocket or tls-port" : "a member of a cluster needs a TCP port");
        }

        var security = options.Security;
        if (HasTls && (security.CertificateFile.Length == 0 || security.KeyFile.Length == 0))
        {
            throw lines.Last("tls-port")!.Error("tls-port needs tls-cert-file and tls-key-file");
        }

        if (lines.Last("tls-cluster") is { } cluster && cluster.Parse<bool>(ValueParsers.TrueOrFalse) && !security.HasTls)
        {
            throw cluster.Error("tls-cluster needs tls-port: nodes and clients use the same port");
        }

        // For Redis, a certificate of the authority proves only a client, so the file's author has not chosen it as the proof of a node.
        var refusesPeers = HasTls && !security.HasSecret && security.ExpectedPeerNames.Length == 0;
        if (refusesPeers)
        {
            warnings.Add("No other node can connect to this one: with tls-port, all nodes also need the same --cluster-secret-file, or tls-expected-peer-name");
        }

        var mustShow = hasClientRule ? security.MustClientsShowCertificate : MustClientsShowCertificate() && security.HasTls;
        if (HasTls && mustShow && security.AuthorityFile.Length == 0)
        {
            throw lines.Last("tls-port")!.Error("tls-port needs tls-ca-cert-file, or tls-auth-clients no");
        }

        if (PlainPort > 0 && options.IsClusterMode)
        {
            warnings.Add($"Redirects and the lists of nodes name tls-port {TlsPort}, also to the clients of port {PlainPort}");
        }

        return options with
        {
            PlainPort = PlainPort,
            Security = security with { MustClientsShowCertificate = mustShow, RefusesPeers = refusesPeers },
            UnixSocketMode = SocketMode() ?? options.UnixSocketMode,
        };
    }

    private static bool IsOfThisMachine(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static string HostOf(ConfigLine bind, string word) => word.TrimStart('-') switch
    {
        "*" => $"{IPAddress.Any}",
        "::*" => $"{IPAddress.IPv6Any}",
        var host when host.Contains(':') && IPAddress.TryParse(host, out var address) => $"{address}",
        var host when Uri.CheckHostName(host) is UriHostNameType.Dns or UriHostNameType.IPv4 => host,
        _ => throw bind.Error($"'{word}' is no address or host name. Write addresses without ports, and with blanks between them"),
    };

    private string[] HostsOf(ConfigLine bind)
    {
        var words = bind.Parts();
        var hosts = Array.ConvertAll(words, word => HostOf(bind, word));
        if (hosts.Contains($"{IPAddress.Any}") && hosts.Contains($"{IPAddress.IPv6Any}"))
        {
            return [""];
        }

        // A dash marks an address that the machine need not have.
        var missing = hosts.Where((host, at) => words[at][0] == '-' && IPAddress.TryParse(host, out var address) && !IsOfThisMachine(address)).ToArray();
        warnings.AddRange(missing.Select(host => $"{bind.Source}: this machine does not have the optional address {host}"));
        string[] present = [.. hosts.Except(missing, StringComparer.Ordinal)];
        return present.Length > 0 ? present : throw bind.Error("bind names no address of this machine, and a node needs one");
    }

    private bool MustClientsShowCertificate()
    {
        var line = lines.Last("tls-auth-clients");
        return line?.Value().ToLowerInvariant() switch
        {
            null => HasTls,
            "yes" => true,
            "no" or "optional" => false,
            var other => throw line.Error($"'{other}' is none of yes, no, optional"),
        };
    }

    /// <summary>Without a mode, the usual umask leaves Redis's socket to its owner.</summary>
    private UnixFileMode? SocketMode()
    {
        var line = lines.Last("unixsocketperm");
        var digits = line?.Value().TrimStart('0') ?? "";
        return digits.Length > 3 || digits.AsSpan().ContainsAnyExceptInRange('0', '7') ? throw line!.Error("unixsocketperm needs an octal mode, such as 770")
            : digits.Length > 0 ? (UnixFileMode)Convert.ToInt32(digits, 8)
            : lines.Last("unixsocket", "unix-socket") is { Name: "unixsocket" } ? OwnerOnly
            : null;
    }
}
