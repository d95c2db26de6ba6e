using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using KvNode.Raft.Transport;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Sessions;

/// <summary>
/// An accepted connection as the transport between nodes sees it. It is read through the listener's pipe, which is reading
/// already; what goes out is sent on the socket itself, past the pipe: one copy less, and the sender's thread learns at once
/// what the socket takes. Inside TLS both ways lead through the pipe.
/// </summary>
internal sealed class AcceptedPeer(ConnectionContext connection) : PeerChannel
{
    /// <summary>Inside TLS: copied into the pipe at a time.</summary>
    private const int PieceBytes = 64 * 1024;

    private readonly PolledSocket? _socket = connection.Features.Get<TlsState>() is null ? connection.Features.Get<PolledSocket>() : null;

    /// <summary>Also inside TLS.</summary>
    public PolledSocket? Socket { get; } = connection.Features.Get<PolledSocket>();

    public override EndPoint? Remote => connection.RemoteEndPoint;

    public override EndPoint? Local => connection.LocalEndPoint;

    public override bool IsCertified { get; } = connection.Features.Get<TlsState>() is { IsNode: true };

    public override bool HasHost(string host) => connection.Features.Get<TlsState>() is { Certificate: { } certificate } && CertificateNames.HasHost(certificate, host);

    public override int TrySend(ReadOnlySpan<byte> bytes) => _socket?.TrySend(bytes) ?? 0;

    public override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) =>
        _socket?.SendAsync(bytes, cancellation) ?? SendByPipeAsync(bytes, cancellation);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        try
        {
            var input = connection.Transport.Input;
            while (true)
            {
                var result = await input.ReadAsync(cancellation);
                var taken = result.Buffer.Slice(0, Math.Min(result.Buffer.Length, buffer.Length));
                var bytes = (int)taken.Length;
                taken.CopyTo(buffer.Span);

                // From here on the pipe has its memory back: nothing of the sequence may be asked any more.
                input.AdvanceTo(taken.End);
                if (bytes > 0 || result.IsCompleted)
                {
                    return bytes;
                }
            }
        }
        catch (Exception e) when (IsEnd(e, cancellation))
        {
            throw Broken(e);
        }
    }

    public override void Close() => connection.Abort(new ConnectionAbortedException("closed"));

    /// <summary>Inside TLS the last bytes may still be in the pipe, and an abort would drop them. The listener closes the connection when it has sent them.</summary>
    public override void CloseAfterSending()
    {
        if (_socket is not null)
        {
            Close();
        }
    }

    private async ValueTask SendByPipeAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        try
        {
            while (!bytes.IsEmpty)
            {
                var piece = bytes[..Math.Min(bytes.Length, PieceBytes)];
                var result = await connection.Transport.Output.WriteAsync(piece, cancellation);
                bytes = result.IsCompleted ? throw new IOException("the connection was closed") : bytes[piece.Length..];
            }
        }
        catch (Exception e) when (IsEnd(e, cancellation))
        {
            throw Broken(e);
        }
    }

    // An aborted connection is a cancelled operation to Kestrel.
    private static bool IsEnd(Exception exception, CancellationToken cancellation) =>
        exception is SocketException or ObjectDisposedException or InvalidOperationException
        || (exception is OperationCanceledException && !cancellation.IsCancellationRequested);

    private static IOException Broken(Exception cause) => new(cause.Message, cause);
}

/// <summary>A feature of connections that are inside TLS.</summary>
/// <param name="IsCertified">The other end has shown a client certificate that the cluster's authority signed.</param>
/// <param name="IsNode">It has shown a certificate that can be a node's.</param>
/// <param name="Certificate">The one that it has shown. It lives as long as the connection.</param>
internal sealed record TlsState(bool IsCertified, bool IsNode, X509Certificate2? Certificate);
