using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using KvNode.Raft.Transport;

namespace KvNode.Server.Network;

/// <summary>Tries certificates by a real TLS handshake in memory. Each method returns why it fails, or null.</summary>
internal static class TrialHandshake
{
    // Both ends run on the caller's thread.
    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false);

    /// <summary>Calls as a client that takes any name and authority. The node does not know which ones its clients expect.</summary>
    public static string? AsClient(TlsMaterial called)
    {
        string? reason = null;
        var client = called.ClientOptions("");
        client.ClientCertificateContext = null;
        client.RemoteCertificateValidationCallback = (_, shown, _, _) =>
        {
            reason = TlsMaterial.IsOfNode(shown) ? null : "it lacks the usage serverAuth";
            return reason is null;
        };
        var failure = Run(client, called.ServerOptions(static _ => { }));
        return reason ?? failure;
    }

    /// <summary>Calls as a node, so each end judges the other.</summary>
    public static string? AsPeer(TlsMaterial caller, TlsMaterial called, string host)
    {
        string? reason = null;
        var failure = Run(caller.ClientOptions(host, text => reason ??= text), called.ServerOptions(text => reason ??= text, static proof => proof.IsNode));
        return reason ?? failure;
    }

    private static string? Run(SslClientAuthenticationOptions client, SslServerAuthenticationOptions server)
    {
        string? firstFailure = null;
        var (up, down) = (new Pipe(Inline), new Pipe(Inline));
        Task.WaitAll(
            RunEndAsync(new Duplex(up.Reader, down.Writer), stream => stream.AuthenticateAsServerAsync(server, CancellationToken.None)),
            RunEndAsync(new Duplex(down.Reader, up.Writer), stream => stream.AuthenticateAsClientAsync(client, CancellationToken.None)));
        return firstFailure;

        async Task RunEndAsync(Duplex end, Func<SslStream, Task> shakeHands)
        {
            await using var stream = new SslStream(new DuplexStream(end) { IsInHandshake = false });
            try
            {
                await shakeHands(stream);
            }
            catch (Exception e) when (e is AuthenticationException or IOException or CryptographicException or ArgumentException)
            {
                firstFailure ??= e.GetBaseException().Message;
            }
            finally
            {
                await end.Output.CompleteAsync();
            }
        }
    }
}
