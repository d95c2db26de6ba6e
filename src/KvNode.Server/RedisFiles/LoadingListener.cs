using System.Globalization;
using System.Net;
using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Raft.Transport;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.RedisFiles;

internal sealed record LoadProgress(long Bytes, long BytesInAll);

/// <summary>Answers clients with <c>-LOADING</c> at the node's addresses, while there is no node yet. <c>INFO</c> has the progress.</summary>
/// <remarks>It closes its connections at the end. So no client goes on after a refused AUTH or SELECT.
/// A subscription gets no reply before that end, and its library then sends it again. Redis accepts subscriptions while it loads, so libraries
/// expect no error when they renew theirs: one would end the whole process of a Bull worker.</remarks>
internal sealed class LoadingListener(Func<LoadProgress> progress) : IAsyncDisposable
{
    private const int CommandBytesMax = 64 * 1024;

    private readonly CancellationTokenSource _stop = new();
    private readonly List<ConnectionServer> _servers = [];

    // Client libraries know Redis's words.
    private static ReadOnlySpan<byte> Loading => "LOADING Redis is loading the dataset in memory"u8;

    /// <param name="progress">Any thread may call it.</param>
    public static async Task<LoadingListener> StartAsync(NodeOptions options, TlsMaterial? material, Func<LoadProgress> progress, ILogger log)
    {
        List<EndPoint> endPoints = [.. await Listeners.FurtherEndPointsAsync(options)];
        if (options.HasTcp)
        {
            endPoints.Add(await options.Listen.ResolveAsync());
        }

        if (options.Balancer is { } balancer)
        {
            endPoints.Add(await balancer.ResolveAsync());
        }

        var tls = material is null ? null : new TlsConnections(material, log, peers: null) { MustShowCertificate = options.Security.MustClientsShowCertificate };
        var room = new ConnectionLimiter(OpenFiles.ClientsAllowed(options.MaxClients, OpenFiles.Max(), options.Threads));
        var listener = new LoadingListener(progress);
        var transport = new SocketTransport(room, loops: 1, options.UnixSocketMode);
        try
        {
            listener._servers.Add(await ConnectionServer.StartAsync([.. endPoints], listener.ServeAsync, transport, tls));
            foreach (var address in options.PlainAddresses)
            {
                listener._servers.Add(await ConnectionServer.StartAsync([await address.ResolveAsync()], listener.ServeAsync, transport, tls: null));
            }

            return listener;
        }
        catch
        {
            await listener.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        using var grace = new CancellationTokenSource(CommandLimits.StopGraceMilliseconds);
        await Task.WhenAll(_servers.Select(server => server.StopAsync(grace.Token)));
        _stop.Dispose();
    }

    private async Task ServeAsync(ConnectionContext connection)
    {
        var input = connection.Transport.Input;
        await using var stopping = _stop.Token.Register(connection.Abort);
        using var reader = new CommandReader(new RespLimits { ValueBytesMax = CommandBytesMax, CommandBytesMax = CommandBytesMax });
        using var replies = new RespWriter();
        try
        {
            // Another member would take -LOADING for a broken handshake, and a closed connection for a refusal.
            if (await PeerSniffer.IsPeerAsync(input, CancellationToken.None))
            {
                _ = await connection.Transport.Output.WriteAsync(PeerMagic.LoadingReply(), CancellationToken.None);
                return;
            }

            var hasSubscribed = false;
            for (var isOpen = true; isOpen; replies.Reset())
            {
                var received = await input.ReadAsync(CancellationToken.None);
                foreach (var piece in received.Buffer)
                {
                    isOpen = isOpen && TryAnswer(reader, piece.Span, replies, ref hasSubscribed);
                }

                input.AdvanceTo(received.Buffer.End);
                var sent = await connection.Transport.Output.WriteAsync(replies.Written.ToArray(), CancellationToken.None);
                isOpen &= !received.IsCompleted && !sent.IsCompleted;
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has left, or the load has ended.
        }
    }

    private static bool Subscribes(ReadOnlySpan<byte> name) =>
        Ascii.EqualsIgnoreCase(name, "SUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(name, "PSUBSCRIBE"u8) || Ascii.EqualsIgnoreCase(name, "SSUBSCRIBE"u8);

    /// <param name="hasSubscribed">No command gets a reply from then on.</param>
    /// <returns>False: the bytes are no command, or too long a one.</returns>
    private bool TryAnswer(CommandReader reader, ReadOnlySpan<byte> bytes, RespWriter replies, ref bool hasSubscribed)
    {
        while (!hasSubscribed && reader.TryRead(bytes, out var taken, out var args) is not ReadStatus.NeedMore and var status)
        {
            if (status != ReadStatus.Command)
            {
                return replies.Refuse(Loading);
            }

            bytes = bytes[taken..];
            if (Subscribes(args[0]))
            {
                hasSubscribed = true;
            }
            else if (Ascii.EqualsIgnoreCase(args[0], "INFO"u8))
            {
                var (loaded, total) = progress();
                var percent = 100.0 * loaded / Math.Max(1, total);
                replies.Bulk(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture,
                    $"# Persistence\r\nloading:1\r\nloading_total_bytes:{total}\r\nloading_loaded_bytes:{loaded}\r\nloading_loaded_perc:{percent:F2}\r\n")));
            }
            else
            {
                replies.Error(Loading);
            }
        }

        return true;
    }
}
