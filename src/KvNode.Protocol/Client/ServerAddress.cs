using System.Net;
using System.Text;

namespace KvNode.Protocol.Client;

/// <summary>A running server, KvNode or Redis, and the login there.</summary>
/// <param name="User">One letter for each byte. Empty: the default one.</param>
/// <param name="Password">One letter for each byte. Empty: none.</param>
internal sealed record ServerAddress(string Host, int Port, string User = "", string Password = "")
{
    private const int DefaultPort = 6379;

    // redis-py takes the password there too.
    private const string PasswordOption = "password=";

    private const string Forms = "write HOST:PORT or redis://USER:PASSWORD@HOST:PORT";

    /// <summary>The connection is encrypted, and the server needs a certificate that is trusted.</summary>
    public bool HasTls { get; init; }

    public TlsOptions Tls { get; init; } = TlsOptions.None;

    /// <summary><see cref="Host"/> is the path of a Unix socket.</summary>
    public bool IsUnixSocket { get; private init; }

    /// <summary>The connection comes from the loopback address, so it reaches only addresses of this machine.</summary>
    public bool IsFromLoopback { get; init; }

    public static ServerAddress OfUnixSocket(string path) => new(path, Port: 0) { IsUnixSocket = true };

    /// <summary>Reads an address that <see cref="ProblemOf"/> has checked, or that a release has stored.</summary>
    /// <param name="text"><c>host:port</c>, or <c>redis://user:password@host:port/0</c>; <c>rediss</c> is TLS, and its query has the <see cref="TlsOptions"/>.</param>
    /// <returns>Null: it is no address.</returns>
    public static ServerAddress? Parse(string text)
    {
        if (UriOf(text) is not { Scheme: "redis" or "rediss" or "valkey" or "valkeys", AbsolutePath: "" or "/" or "/0" } uri)
        {
            return null;
        }

        // The addresses of other tools have further options, and the log has such addresses.
        _ = TlsOptions.TryParse(uri.Query.TrimStart('?'), out var tls);
        var login = uri.UserInfo.Split(':', 2);
        return new ServerAddress(uri.IdnHost, uri.Port < 0 ? DefaultPort : uri.Port)
        {
            User = login.Length == 2 ? Unescape(login[0]) : "",
            Password = Unescape(login[^1].Length > 0 ? login[^1] : Array.Find(uri.Query.TrimStart('?').Split('&'), IsPassword)?[PasswordOption.Length..] ?? ""),
            HasTls = uri.Scheme is "rediss" or "valkeys",
            Tls = tls,
        };
    }

    /// <summary>The text has a scheme, and so says whether the connection has TLS.</summary>
    public static bool IsUrl(string text) => text.Contains("://", StringComparison.Ordinal);

    /// <summary>Releases 1.0.0 and 1.1.0 read this address too.</summary>
    public static bool HasFirstForm(string text) => UriOf(text) is { Scheme: "redis" or "rediss", AbsolutePath: "" or "/" };

    /// <summary>The scheme, host and port of an address that <see cref="Parse"/> reads. The options go too, because one of them may be a password.</summary>
    public static string WithoutLogin(string text) => UriOf(text)!.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped);

    /// <summary>Checks an address that a person has written.</summary>
    /// <returns>The problem, without the password; null: there is none.</returns>
    public static string? ProblemOf(string text) =>
        ReasonAgainst(text) is { } reason ? $"'{Passwords.Hide(text)}' is no address of a server: {reason}" : null;

    /// <exception cref="IOException">It is no address.</exception>
    public static ServerAddress Require(string text) => ProblemOf(text) is { } problem ? throw new IOException(problem) : Parse(text)!;

    /// <summary>Takes a login from outside the address, such as a variable.</summary>
    /// <param name="user">Null: the user stays.</param>
    /// <param name="password">Null: the password stays.</param>
    public ServerAddress WithLogin(string? user, string? password) =>
        this with { User = user is null ? User : ByteText.Encode(user), Password = password is null ? Password : ByteText.Encode(password) };

    /// <summary>Without the login: it is shown to people.</summary>
    public override string ToString() => IsUnixSocket ? Host : $"{Host}:{Port}";

    private static bool IsPassword(string option) => option.StartsWith(PasswordOption, StringComparison.Ordinal);

    private static Uri? UriOf(string text) =>
        Uri.TryCreate(IsUrl(text) ? text : "redis://" + text, UriKind.Absolute, out var uri) && uri.Host.Length > 0 ? uri : null;

    private static string? ReasonAgainst(string text)
    {
        var uri = UriOf(text);
        var options = uri?.Query.TrimStart('?').Split('&') ?? [];

        // A login that ends early leaves a part of the password in the place of the host, and messages name the host.
        if (uri is null ? text.Contains('@') : $"{uri.AbsolutePath}{uri.Fragment}".Contains('@') || Array.Exists(options, IsRestOfLogin))
        {
            return $"{Forms}, and in a password %2F for /, %3F for ?, %23 for #, %40 for @ and %25 for %";
        }

        if (uri is not { Scheme: "redis" or "rediss" or "valkey" or "valkeys" })
        {
            return uri is null ? Forms : $"it must begin with redis:// or rediss://, and not with {uri.Scheme}://";
        }

        var database = Array.Find(options, static option => option.StartsWith("db=", StringComparison.Ordinal) && option != "db=0")?[3..] ?? uri.AbsolutePath.TrimStart('/');
        return database is "" or "0" ? Parse(text) is null ? Forms : null
            : !database.All(char.IsAsciiDigit) ? Forms
            : $"it names database {database}, but an address stands for all databases of a server. "
                + "Leave the number out; kvnode sync moves keys to another database with --database FROM=TO";

        static bool IsRestOfLogin(string option) => option.Contains('@') && !TlsOptions.TryParse(option, out _);
    }

    /// <summary>A password is any bytes, and a plus in it is no blank.</summary>
    private static string Unescape(string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text.Replace("+", "%2B", StringComparison.Ordinal));
        return Encoding.Latin1.GetString(WebUtility.UrlDecodeToBytes(bytes, 0, bytes.Length));
    }
}
