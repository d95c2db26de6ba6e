using System.Net.Security;
using System.Net.Sockets;

namespace KvNode.Sockets;

/// <summary>
/// The connections of each HTTP client. .NET would look up names and check certificates with blocking calls on the pool.
/// Such a check may download the certificate of an authority.
/// </summary>
public static class HttpDialer
{
    /// <param name="tls">The options for a host. Null: the machine's authorities count.</param>
    public static SocketsHttpHandler NewHandler(TimeSpan connectTimeout, Func<string, SslClientAuthenticationOptions>? tls = null) => new()
    {
        ConnectTimeout = connectTimeout,
        ConnectCallback = (call, cancellation) => ConnectAsync(call, tls, cancellation),
        AllowAutoRedirect = false,
        UseCookies = false,
    };

    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext call, Func<string, SslClientAuthenticationOptions>? tls, CancellationToken cancellation)
    {
        var (host, port) = (call.DnsEndPoint.Host.Trim('[', ']'), call.DnsEndPoint.Port);
        var plain = new NetworkStream(await Dialer.ConnectAsync(host, port, cancellation), ownsSocket: true);
        if (call.InitialRequestMessage.RequestUri is not { Scheme: "https" } target || target.IdnHost != host || target.Port != port)
        {
            // Plain HTTP, or a proxy: the handler goes on from there.
            return plain;
        }

        var secure = new SslStream(plain);
        try
        {
            return await BlockingCall.RunAsync("kv-tls", ShakeHands).WaitAsync(cancellation);
        }
        catch
        {
            // This also ends a handshake that blocks.
            await plain.DisposeAsync();
            throw;
        }

        Stream ShakeHands()
        {
            secure.AuthenticateAsClient(tls?.Invoke(host) ?? new SslClientAuthenticationOptions { TargetHost = host });
            return secure;
        }
    }
}
