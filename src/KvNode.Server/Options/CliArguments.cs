using System.Net;
using System.Text;
using KvNode.Commands.Users;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary><c>kvnode cli [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS] COMMAND…</c>. The node's settings fill in what the line leaves out.</summary>
/// <remarks>The parser of the node's flags never sees these words: behind the command, each word is an argument.</remarks>
internal sealed record CliArguments
{
    public const string Name = "cli";
    public const string ShardsName = "shards";

    public const string Login = "The node's own variables and file give the address, the password and the certificates. REDISCLI_AUTH overrides the password.";

    private const string Usage = "write kvnode cli [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS] COMMAND [ARGUMENT ...]";

    /// <summary>The words for the parser of the node's flags.</summary>
    public string[] NodeFlags { get; private init; } = [];

    private string? UserName { get; init; }

    private int WaitSeconds { get; init; } = (int)Limits.CliWaitSeconds.Default;

    private string? Address { get; init; }

    private string[] Command { get; init; } = [];

    public static HelpEntry[] ConnectionEntries =>
    [
        new("ADDRESS", "", $"The path of a Unix socket, {ServerTools.AddressForms} Without it, the address of this machine's node."),
        new("--config", "FILE", "The node's file of settings.") { Variable = "KVNODE_CONFIG" },
        new("--user", "NAME", "The user to log in as.") { Variable = "KVNODE_CLI_USER" },
        new("--wait", "SECONDS", "Timeout for the connection and the reply; 0 is none.") { Default = $"{Limits.CliWaitSeconds.Default}" },
        new("-h", "HOST", "The host, in the place of ADDRESS."),
        new("-p", "PORT", "The port, in the place of ADDRESS."),
    ];

    public static ToolCommand Describe() => new(Name, "Send one command to a node.")
    {
        Usage = "[flags] [ADDRESS] COMMAND [ARGUMENT ...]",
        OtherEntries = [.. ConnectionEntries, new("COMMAND", "", "Each word after it is an argument, even one that begins with a dash.")],
        Details = $"{Login} The exit code is 1 for an error reply. See docs/reference/operation.md.",
        Examples = ["cli PING", "cli 10.0.0.2:4920 RAFT SERVER LIST"],
    };

    /// <param name="words">The words behind <see cref="Name"/>.</param>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static Invocation.Refuse? TryParse(string[] words, out CliArguments cli)
    {
        cli = new CliArguments();
        string? host = null, port = null;
        while (words is [['-', ..] word, .. var rest])
        {
            words = word.Split('=', 2) is [var flag, var value] ? [flag, value, .. rest] : words;
            switch (words)
            {
                case ["--help", ..] or ["-h"]:
                    cli = cli with { NodeFlags = ["--help"] };
                    return null;
                case ["--config", var file, ..]:
                    cli = cli with { NodeFlags = ["--config", file] };
                    break;
                case ["--user", var name, ..]:
                    cli = cli with { UserName = name };
                    break;
                case ["-h" or "-p", "", ..]:
                    return new Invocation.Refuse($"{words[0]}: it is empty");
                case ["-h" or "-p", var part, ..]:
                    (host, port) = words[0] == "-h" ? (part, port) : (host, part);
                    break;
                case ["--wait", var text, ..]:
                    if (ValueParsers.Number(Limits.CliWaitSeconds)(text, out var seconds) is { } problem)
                    {
                        return new Invocation.Refuse($"--wait: {problem}");
                    }

                    cli = cli with { WaitSeconds = seconds };
                    break;
                default:
                    return WithUsage($"cli has no flag '{words[0]}', or its value is missing");
            }

            words = words[2..];
        }

        if ((host ?? port) is not null)
        {
            host ??= $"{IPAddress.Loopback}";
            words = [$"{(host.Contains(':', StringComparison.Ordinal) ? $"[{host.Trim('[', ']')}]" : host)}:{port ?? $"{ListenAddress.DefaultPort}"}", .. words];
        }

        // No command has a colon or a slash in its name.
        cli = words is [var first, ..] && first.AsSpan().ContainsAny(':', '/') ? cli with { Address = first, Command = words[1..] } : cli with { Command = words };
        if (cli.Command is [] or [['-', ..], ..])
        {
            return WithUsage("cli needs a command, and its flags come first");
        }

        return cli.Address is { } address && !IsPath(address) && ServerAddress.ProblemOf(address) is { } wrong ? new Invocation.Refuse(wrong) : null;
    }

    /// <param name="node">The node that the variables and the file describe.</param>
    public Invocation For(NodeOptions node, Func<string, string?> environment)
    {
        if ((Address is null ? OwnAddress(node) : GivenAddress(Address, node.Security)) is not { } server)
        {
            return WithUsage("the node listens on port 0, so cli needs its address");
        }

        server = server.WithLogin(server.User.Length > 0 ? null : UserName ?? Variable("KVNODE_CLI_USER"), password: null);
        server = server.Password.Length > 0 ? server
            : (Variable("REDISCLI_AUTH") ?? Variable("VALKEYCLI_AUTH")) is { } password ? server.WithLogin(user: null, password)
            : WithPasswordOf(node.Security, server.User.Length > 0 ? server.User : User.DefaultName, server);
        return server is { User: not ("" or User.DefaultName), Password: "" }
            ? new Invocation.Refuse($"cli knows no password of the user '{server.User}': set REDISCLI_AUTH")
            : new Invocation.Cli(server, Command, TimeSpan.FromSeconds(WaitSeconds));

        string? Variable(string name) => environment(name) is { Length: > 0 } value ? value : null;
    }

    private static Invocation.Refuse WithUsage(string reason) => new($"{reason}: {Usage}", ShowsCliUsage: true);

    private static bool IsPath(string address) => address is ['/' or '.', ..];

    private static ServerAddress? OwnAddress(NodeOptions node)
    {
        ListenAddress[] addresses = node.HasTcp ? [node.Listen, .. node.ListenToo] : [];
        if (Array.Find(addresses, static address => address.Port > 0) is not { } listen)
        {
            return node.UnixSocket.Length > 0 ? ServerAddress.OfUnixSocket(node.UnixSocket) : null;
        }

        // The certificate of a single node may be good for a server only, and the node would refuse it.
        var security = node.Security;
        var tls = security.MustClientsShowCertificate ? FilesOf(security) : new TlsOptions { AuthorityFile = security.AuthorityFile };
        return new ServerAddress(listen.IsEveryAddress ? $"{listen.Loopback}" : listen.Host, listen.Port)
        {
            HasTls = security.HasTls,
            Tls = security.HasTls ? tls with { OwnCertificateFile = security.CertificateFile } : TlsOptions.None,
        };
    }

    /// <summary>The scheme of a URL decides about TLS, and its own files win.</summary>
    private static ServerAddress GivenAddress(string address, SecurityOptions security)
    {
        if (IsPath(address))
        {
            return ServerAddress.OfUnixSocket(address);
        }

        var (server, files) = (ServerAddress.Require(address), FilesOf(security));
        var (given, hasTls) = (server.Tls, address.Contains("://", StringComparison.Ordinal) ? server.HasTls : files != TlsOptions.None);
        given = given.AuthorityFile.Length > 0 ? given : given with { AuthorityFile = files.AuthorityFile };
        given = given.CertificateFile.Length > 0 ? given : given.WithNodeCertificate(files.CertificateFile, files.KeyFile);
        return hasTls ? server with { HasTls = true, Tls = given } : server;
    }

    private static TlsOptions FilesOf(SecurityOptions security) =>
        new TlsOptions { AuthorityFile = security.AuthorityFile }.WithNodeCertificate(security.CertificateFile, security.KeyFile);

    /// <summary>The login names the user, because AUTH without one is an error where the user default needs no password.</summary>
    private static ServerAddress WithPasswordOf(SecurityOptions security, string user, ServerAddress server)
    {
        var rule = (security.UserFile.Length > 0 ? AclFile.ReadLines(security.UserFile) : security.UserLines)
            .Where(line => line.Words is [var name, ..] && Encoding.Latin1.GetString(name) == user)
            .SelectMany(static line => line.Words.Skip(1))
            .LastOrDefault(static word => word is [(byte)'>', _, ..]);
        var usesFlag = user == User.DefaultName && security.Password.Length > 0 && (rule is null || security.UserFile.Length == 0);
        if (usesFlag)
        {
            return server.WithLogin(user, security.Password);
        }

        return rule is null ? server : server with { User = user, Password = Encoding.Latin1.GetString(rule.AsSpan(1)) };
    }
}
