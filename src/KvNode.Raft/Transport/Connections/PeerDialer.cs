using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvNode.Native;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>Calls a node: connects, with TLS where that is on, and goes through the handshake.</summary>
/// <param name="board">Hears of slow lookups.</param>
/// <param name="passwords">Gives the hashes for the <see cref="PasswordProof"/> of a call.</param>
internal sealed class PeerDialer(TransportOptions options, NoticeBoard? board = null, Func<PeerHello, IEnumerable<byte[]>?>? passwords = null)
{
    // How long sent bytes may stay unacknowledged.
    private const int UnacknowledgedMilliseconds = 10_000;
    private const int KeepAliveSeconds = 5;
    private const int KeepAliveProbes = 3;

    // For a peer, the IP address that last took a connection and then did not answer. The next call begins with the address after it.
    private readonly ConcurrentDictionary<string, IPAddress> _mute = new(StringComparer.Ordinal);

    /// <param name="resolved">Runs when the lookup of the host's name has ended. The time for connecting begins only then.</param>
    /// <exception cref="IOException">Not connected; nothing is left open.</exception>
    /// <exception cref="OperationCanceledException">The caller's token was cancelled.</exception>
    public async Task<(PeerChannel Channel, PeerIdentity Peer)> CallAsync(
        string address, PeerHello hello, CancellationToken cancellation, Action? resolved = null)
    {
        var target = await FindAsync(address, cancellation);
        resolved?.Invoke();
        var secrets = options.Security.Proofs;
        for (var i = 0; ; i++)
        {
            try
            {
                return await CallOnceAsync(target, hello, secrets[i], cancellation);
            }
            catch (PeerRefusedException refused) when (refused.Refusal == PeerRefusal.Proof && i + 1 < secrets.Count)
            {
                // The peer may know the next one.
            }
        }
    }

    private async Task<(PeerChannel Channel, PeerIdentity Peer)> CallOnceAsync(Target target, PeerHello hello, byte[] secret, CancellationToken cancellation)
    {
        PeerChannel? channel = null;
        IPAddress? reached = null;
        using var connectTime = new CancellationTokenSource(options.ConnectTimeout, options.Time);
        using var handshakeTime = new CancellationTokenSource(options.ConnectTimeout + options.HandshakeTimeout, options.Time);
        using var connecting = CancellationTokenSource.CreateLinkedTokenSource(cancellation, connectTime.Token);
        using var shaking = CancellationTokenSource.CreateLinkedTokenSource(cancellation, handshakeTime.Token);
        try
        {
            var socket = await ConnectAsync(target, connecting.Token);
            reached = (socket.RemoteEndPoint as IPEndPoint)?.Address;
            channel = options.Security.Tls is { } tls
                ? await SecureAsync(socket, tls, target.Host, shaking.Token)
                : new SocketChannel(socket);
            var peer = await PeerHandshake.CallAsync(channel, hello, options.Security, secret, () => passwords?.Invoke(hello) ?? [], shaking.Token);
            channel.RoundTrip = TcpTimes.ShortestRoundTripOf(socket);
            return (channel, peer);
        }
        catch (Exception failure)
        {
            channel?.Close();
            if (reached is not null && cancellation.IsCancellationRequested)
            {
                throw new PeerStalledException(failure, cancellation);
            }

            cancellation.ThrowIfCancellationRequested();
            if (reached is not null && failure is OperationCanceledException)
            {
                _mute[target.Address] = reached;
                failure = new PeerStalledException(failure, shaking.Token);
            }

            throw failure switch
            {
                IOException => failure,
                OperationCanceledException => new TransportException("it does not answer in time", failure),
                SocketException or AuthenticationException => new TransportException(failure.GetBaseException().Message, failure),

                // A host that is no name.
                ArgumentException => new TransportException($"'{target.Address}' cannot be called: {failure.Message}", failure),
                _ => failure,
            };
        }
    }

    /// <summary>Splits <c>host:port</c>, the host of an IPv6 address in brackets.</summary>
    public static bool TryParse(string address, out string host, out int port)
    {
        var colon = address.LastIndexOf(':');
        host = colon > 0 ? address[..colon] : "";
        port = 0;
        if (host.StartsWith('[') && host.EndsWith(']'))
        {
            host = host[1..^1];
        }

        return host.Length > 0
            && int.TryParse(address.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out port)
            && port is > 0 and <= ushort.MaxValue;
    }

    private async Task<Target> FindAsync(string address, CancellationToken cancellation)
    {
        if (!TryParse(address, out var host, out var port))
        {
            throw new TransportException($"'{address}' is not an address");
        }

        try
        {
            var lookup = Resolver.FindAsync(host, cancellation);
            await ((Task)lookup).WaitAsync(TransportLimits.SlowLookup, RunningTime.Shared, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!lookup.IsCompleted)
            {
                board?.Post(new PeerNotice(PeerNoticeKind.SlowLookup, 0, host, "", 0));
            }

            return new Target(address, host, port, await lookup.WaitAsync(TransportLimits.LookupTimeout, RunningTime.Shared, cancellation));
        }
        catch (TimeoutException e)
        {
            throw new TransportException($"the lookup of the name {host} does not end", e);
        }
        catch (SocketException e)
        {
            throw new TransportException($"the name {host} does not resolve: {e.Message}", e);
        }
        catch (ArgumentException e)
        {
            throw new TransportException($"'{address}' cannot be called: {e.Message}", e);
        }
    }

    private async Task<Socket> ConnectAsync(Target target, CancellationToken cancellation)
    {
        var (address, _, port, found) = target;
        if (found is [var only] && (only.Equals(IPAddress.Any) || only.Equals(IPAddress.IPv6Any)))
        {
            throw new TransportException($"'{address}' cannot be called: it stands for all addresses of a machine");
        }

        var first = _mute.TryGetValue(address, out var mute) ? Array.IndexOf(found, mute) + 1 : 0;
        var socket = await Dialer.ConnectAsync([.. found[first..], .. found[..first]], port, isUnseen: true, cancellation);
        try
        {
            // A machine that vanishes is noticed with something on the way to it as well as with nothing.
            new KeepAlive(socket, KeepAliveSeconds, IntervalSeconds: 1, KeepAliveProbes) { UnacknowledgedMilliseconds = UnacknowledgedMilliseconds }.Start();
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static async Task<StreamChannel> SecureAsync(
        Socket socket, TlsMaterial tls, string host, CancellationToken cancellation)
    {
        string? reason = null;
        var remote = socket.RemoteEndPoint;
        var plain = new PolledStream(new PolledSocket(socket));
        var stream = new SslStream(plain);
        try
        {
            await stream.AuthenticateAsClientAsync(tls.ClientOptions(host, text => reason = text), cancellation);
            plain.IsInHandshake = false;
            return new StreamChannel(stream, remote, isCertified: true);
        }
        catch (AuthenticationException e) when (reason is not null)
        {
            await stream.DisposeAsync();
            throw new TransportException(reason, e);
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    private sealed record Target(string Address, string Host, int Port, IPAddress[] Found);
}
