using System.Net.Sockets;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>Tells of a listening socket's connections, as the kernel's events do. It accepts one ahead, because .NET can wait for nothing less.</summary>
/// <param name="tell">Gets each event, on any thread.</param>
internal sealed class AcceptQueue(Socket listener, Action<SocketEvents> tell)
{
    private readonly Lock _lock = new();
    private Task<Socket>? _next;

    /// <returns>Null: an event tells of the next one.</returns>
    /// <exception cref="SocketException">The system could not accept one.</exception>
    public Socket? TryTake()
    {
        Task<Socket> accepted;
        lock (_lock)
        {
            if (_next is null)
            {
                _next = listener.AcceptAsync();
                _next.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(() => tell(SocketEvents.Readable));
            }

            if (!_next.IsCompleted)
            {
                return null;
            }

            (accepted, _next) = (_next, null);
        }

        return accepted.GetAwaiter().GetResult();
    }

    /// <summary>Closes the listening socket, and a connection that nobody has taken.</summary>
    public async Task CloseAsync()
    {
        Task<Socket>? last;
        lock (_lock)
        {
            listener.Dispose();
            (last, _next) = (_next, null);
        }

        try
        {
            (last is null ? null : await last)?.Dispose();
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The close has ended the wait.
        }
    }
}
