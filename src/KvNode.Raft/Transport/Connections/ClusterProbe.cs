using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>Looks for a running node of a cluster, for a tool that has neither its secret nor its certificates.</summary>
/// <remarks>The answer is not authenticated. So it may be a reason to wait, and never one to go on.</remarks>
public static class ClusterProbe
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <returns>True: a node of that cluster answers, or the address accepts the connection and is silent.</returns>
    public static async Task<bool> MayRunAsync(string address, ulong cluster) => PeerDialer.TryParse(address, out var host, out var port)
        && (await AskAsync(host, port, cluster, usesTls: false) ?? await AskAsync(host, port, cluster, usesTls: true) ?? false);

    /// <returns>Null: the other end speaks another protocol.</returns>
    private static async Task<bool?> AskAsync(string host, int port, ulong cluster, bool usesTls)
    {
        using var time = new CancellationTokenSource(TransportLimits.LookupTimeout, RunningTime.Shared);
        var isConnected = false;
        try
        {
            var addresses = await Resolver.FindAsync(host, time.Token);
            time.CancelAfter(Timeout);
            using var socket = await Dialer.ConnectAsync(addresses, port, isUnseen: false, time.Token);
            isConnected = true;
            await using var stream = new NetworkStream(socket);
            return cluster == await (usesTls ? AskInTlsAsync(stream, host, time.Token) : PeerHandshake.AskClusterAsync(stream, time.Token));
        }
        catch (OperationCanceledException)
        {
            return isConnected;
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException or ArgumentException)
        {
            return isConnected ? null : false;
        }
    }

    private static async Task<ulong> AskInTlsAsync(Stream plain, string host, CancellationToken cancellation)
    {
        // Any certificate will do: the hello has no secret, and the answer grants nothing.
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = host,
            CertificateChainPolicy = new() { DisableCertificateDownloads = true, RevocationMode = X509RevocationMode.NoCheck },
            RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null,
        };
        await using var stream = new SslStream(plain);
        await stream.AuthenticateAsClientAsync(options, cancellation);
        return await PeerHandshake.AskClusterAsync(stream, cancellation);
    }
}
