using System.Buffers;
using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvNode.Raft.Transport;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Network;

/// <summary>TLS between the socket and whoever serves the connection, client or peer.</summary>
/// <remarks>Kestrel's own would do, but for its way out: sessions add replies while an earlier flush is under way, which Kestrel's writer
/// does not allow.</remarks>
/// <param name="peers">Says that a certificate was refused: only peers need one. Null: nobody is told.</param>
internal sealed class TlsConnections(TlsMaterial tls, ILogger log, IPeerAcceptor? peers)
{
    private static readonly StreamPipeReaderOptions InputOptions = new(
        bufferSize: Limits.TlsPieceBytes, leaveOpen: true, useZeroByteReads: true);

    /// <summary><c>--tls-require-client-cert</c>: nobody is served without one.</summary>
    public bool MustShowCertificate { get; set; }

    /// <summary>The port hands each connection that begins with <see cref="PeerMagic"/> to the handshake of nodes.</summary>
    public bool ServesPeers { get; init; }

    public async Task OnConnectedAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        // The loop that has accepted the connection serves other clients, and the options of a handshake copy certificates.
        await SocketLoop.LeaveAsync();
        var plain = connection.Transport;
        var carrier = new DuplexStream(plain);
        await using var stream = new SslStream(carrier);
        if (await TryAuthenticateAsync(stream, connection) is not { } proof)
        {
            return;
        }

        carrier.IsInHandshake = false;
        var output = new Pipe(new PipeOptions(
            readerScheduler: connection.Features.Get<PipeScheduler>(),
            writerScheduler: PipeScheduler.Inline,
            pauseWriterThreshold: Limits.TlsOutputBytesMax,
            resumeWriterThreshold: Limits.TlsOutputBytesMax / 2,
            useSynchronizationContext: false));
        var input = PipeReader.Create(stream, InputOptions);
        connection.Transport = new Duplex(input, output.Writer);
        using var certificate = stream.RemoteCertificate as X509Certificate2;
        connection.Features.Set(new TlsState(proof.IsClient, proof.IsNode, certificate));
        var pump = PumpAsync(output.Reader, stream);
        try
        {
            if (MayBeClient(proof) || (MayBePeer(proof) && await RespConnection.SpeaksAsPeerAsync(connection)))
            {
                await next(connection);
            }
            else
            {
                peers?.NoteRefused(connection.RemoteEndPoint, "it does not speak as a node, and its certificate lacks the usage clientAuth");
            }
        }
        finally
        {
            await output.Writer.CompleteAsync();
            await using var patience = new Timer(
            NodeWork.Guard(static connection => ((ConnectionContext)connection!).Abort()), connection, Limits.StreamLagMillisecondsMax, Timeout.Infinite);
            await pump;
            await input.CompleteAsync();
            connection.Transport = plain;
        }
    }

    private bool MayBeClient(CallerProof proof) => proof.IsClient || !MustShowCertificate;

    private bool MayBePeer(CallerProof proof) => proof.IsNode && ServesPeers;

    /// <returns>Null: the handshake has failed.</returns>
    private async ValueTask<CallerProof?> TryAuthenticateAsync(SslStream stream, ConnectionContext connection)
    {
        using var time = new CancellationTokenSource(Limits.TlsHandshakeMilliseconds);
        using var stay = connection.Features.Get<PendingConnections>()?.Enter(time);
        try
        {
            CallerProof proof = default;
            var options = tls.ServerOptions(reason => peers?.NoteRefused(connection.RemoteEndPoint, reason), shown =>
            {
                proof = shown;
                return MayBeClient(shown) || MayBePeer(shown);
            });

            // The end of the client's input does not cancel it: a whole handshake and a command may come before that end.
            await stream.AuthenticateAsServerAsync(options, time.Token);
            return proof;
        }
        catch (Exception e) when (e is IOException or AuthenticationException or OperationCanceledException or InvalidOperationException)
        {
            if (stay is not { AskedToGo: true })
            {
                Log.TlsRefused(log, connection.RemoteEndPoint?.ToString() ?? "?", e.GetBaseException().Message);
            }

            return null;
        }
    }

    /// <summary>Encrypts what is written to the pipe. Ends with the pipe, or with the connection, and then the pipe's writer
    /// learns it.</summary>
    private static async Task PumpAsync(PipeReader output, SslStream stream)
    {
        var piece = ArrayPool<byte>.Shared.Rent(Limits.TlsPieceBytes);
        try
        {
            while (true)
            {
                var result = await output.ReadAsync();
                var (bytes, end) = (result.Buffer, result.Buffer.End);
                while (!bytes.IsEmpty)
                {
                    var now = bytes.Slice(0, Math.Min(bytes.Length, Limits.TlsPieceBytes));
                    now.CopyTo(piece);
                    await stream.WriteAsync(piece.AsMemory(0, (int)now.Length));
                    bytes = bytes.Slice(now.End);
                }

                output.AdvanceTo(end);
                if (result.IsCompleted)
                {
                    await stream.ShutdownAsync();
                    break;
                }
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or InvalidOperationException or OperationCanceledException)
        {
            // The other end has gone; whoever reads from it finds out too.
        }
        finally
        {
            await output.CompleteAsync();
            ArrayPool<byte>.Shared.Return(piece);
        }
    }
}
