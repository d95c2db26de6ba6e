namespace KvNode.Protocol.Client;

/// <summary>A running server, KvNode or Redis, and the login there.</summary>
/// <param name="User">Empty: the default one.</param>
/// <param name="Password">Empty: none.</param>
internal sealed record ServerAddress(string Host, int Port, string User = "", string Password = "")
{
    private const int DefaultPort = 6379;
    private const string TlsScheme = "rediss";

    /// <summary>The connection is encrypted, and the server needs a certificate that is trusted.</summary>
    public bool HasTls { get; init; }

    public TlsOptions Tls { get; init; } = TlsOptions.None;

    /// <param name="text"><c>host:port</c>, or <c>redis://user:password@host:port</c>; <c>rediss</c> is TLS, and its query has the <see cref="TlsOptions"/>.</param>
    /// <returns>Null: it is no address. A path belongs to a file that is missing, or to a database, and all of them are meant here.</returns>
    public static ServerAddress? Parse(string text)
    {
        text = text.Contains("://", StringComparison.Ordinal) ? text : "redis://" + text;
        if (!Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("redis" or TlsScheme) || uri.Host.Length == 0
            || uri.AbsolutePath is not ("" or "/"))
        {
            return null;
        }

        // The addresses of other tools have further options, and the log has such addresses.
        _ = TlsOptions.TryParse(uri.Query.TrimStart('?'), out var tls);
        var login = uri.UserInfo.Split(':', 2);
        return new ServerAddress(uri.IdnHost, uri.Port < 0 ? DefaultPort : uri.Port)
        {
            User = login.Length == 2 ? Uri.UnescapeDataString(login[0]) : "",
            Password = Uri.UnescapeDataString(login[^1]),
            HasTls = uri.Scheme == TlsScheme,
            Tls = tls,
        };
    }

    /// <exception cref="IOException">It is no address.</exception>
    public static ServerAddress Require(string text) =>
        Parse(text) ?? throw new IOException($"'{text}' is no address of a server: host:port or redis://user:password@host:port");

    /// <summary>Without the login: it is shown to people.</summary>
    public override string ToString() => $"{Host}:{Port}";
}
