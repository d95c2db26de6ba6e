using System.Net;
using System.Net.Sockets;

namespace KvNode.Sockets;

/// <summary>
/// Opens a TCP connection to a host that may have several addresses. .NET waits for each address in turn, so a silent one takes all the time.
/// Here the next attempt begins while the earlier ones go on, and the first connection wins (RFC 8305).
/// </summary>
/// <remarks>The caller limits the time with its token. The socket has <see cref="Socket.NoDelay"/>.</remarks>
public static class Dialer
{
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    /// <exception cref="SocketException">The name does not resolve, or every address has failed.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public static async Task<Socket> ConnectAsync(string host, int port, CancellationToken cancellation) =>
        await ConnectAsync(await Resolver.FindAsync(host, cancellation), port, isUnseen: false, cancellation);

    /// <param name="addresses">In the order of preference.</param>
    /// <param name="isUnseen">Keeps the socket from .NET's poller, for a <see cref="PolledSocket"/>. Each attempt then takes a thread.</param>
    /// <inheritdoc cref="ConnectAsync(string, int, CancellationToken)"/>
    public static Task<Socket> ConnectAsync(IPAddress[] addresses, int port, bool isUnseen, CancellationToken cancellation) =>
        RaceAsync(addresses, port, isUnseen, isFromLoopback: false, cancellation);

    /// <summary>Calls an address of this machine from the loopback address.</summary>
    /// <inheritdoc cref="ConnectAsync(string, int, CancellationToken)"/>
    public static async Task<Socket> ConnectFromLoopbackAsync(string host, int port, CancellationToken cancellation) =>
        await RaceAsync(await Resolver.FindAsync(host, cancellation), port, isUnseen: false, isFromLoopback: true, cancellation);

    private static async Task<Socket> RaceAsync(IPAddress[] addresses, int port, bool isUnseen, bool isFromLoopback, CancellationToken cancellation)
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var attempts = new List<Task<Socket>>();
        SocketException? failure = null;
        try
        {
            for (var next = 0; next < addresses.Length || attempts.Count > 0; next++)
            {
                cancellation.ThrowIfCancellationRequested();
                if (next < addresses.Length)
                {
                    attempts.Add(AttemptAsync(addresses[next], port, isUnseen, isFromLoopback, race.Token));
                }

                var any = Task.WhenAny(attempts);
                if (await Task.WhenAny(any, Task.Delay(next + 1 < addresses.Length ? AttemptDelay : Timeout.InfiniteTimeSpan, race.Token)) != any)
                {
                    continue;
                }

                var ended = await any;
                _ = attempts.Remove(ended);
                try
                {
                    return await ended;
                }
                catch (SocketException e)
                {
                    if (failure is null || WeightOf(e) >= WeightOf(failure))
                    {
                        failure = e;
                    }
                }
            }

            cancellation.ThrowIfCancellationRequested();
            throw failure ?? new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            await race.CancelAsync();
            attempts.ForEach(static lost => _ = CloseAsync(lost));
        }
    }

    /// <summary>Callers take a refusal for proof that no server runs. So it outweighs only an address that this machine cannot use, as one without IPv6.</summary>
    private static int WeightOf(SocketException failure) => failure.SocketErrorCode switch
    {
        SocketError.NetworkUnreachable or SocketError.AddressNotAvailable or SocketError.AddressFamilyNotSupported => 0,
        SocketError.ConnectionRefused => 1,
        _ => 2,
    };

    private static async Task<Socket> AttemptAsync(IPAddress address, int port, bool isUnseen, bool isFromLoopback, CancellationToken cancellation)
    {
        var target = new IPEndPoint(address.Unmapped(), port);
        var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.NoDelay = true;
            if (isFromLoopback)
            {
                socket.Bind(new IPEndPoint(target.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Loopback : IPAddress.IPv6Loopback, 0));
            }

            if (isUnseen)
            {
                // An asynchronous connect would show the socket to .NET's poller, which is then woken for each of its messages.
                await Task.Factory.StartNew(() => socket.Connect(target), cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                    .WaitAsync(cancellation);
            }
            else
            {
                await socket.ConnectAsync(target, cancellation);
            }

            return socket;
        }
        catch
        {
            // This also ends a connect that blocks.
            socket.Dispose();
            throw;
        }
    }

    /// <summary>An attempt that has lost may have connected all the same.</summary>
    private static async Task CloseAsync(Task<Socket> lost)
    {
        try
        {
            (await lost).Dispose();
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // It has closed its socket itself.
        }
    }
}
