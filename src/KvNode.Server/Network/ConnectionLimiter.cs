using KvNode.Server.Sessions;

namespace KvNode.Server.Network;

/// <summary>
/// Keeps the number of open sockets bounded, whoever connects how fast. All listeners of a node share it. A connection is accepted only while
/// fewer than the limit are open; the others wait in the kernel's backlog. Not for long: as room runs short, whoever has been mute for longest
/// has to go, so that accepting never stops and another node gets in whatever else connects.
/// </summary>
/// <remarks>
/// A limit on clients alone is not enough: a listener accepts faster than connections over the limit are told so and closed,
/// and a burst of them takes every file descriptor. Without descriptors accepting fails, files cannot be opened, and the
/// .NET runtime ends the process.
/// </remarks>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class ConnectionLimiter(int openMax)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _places = new(openMax);
    private volatile int _openMax = openMax;

    public PendingConnections PendingConnections { get; } = new();

    /// <summary>The open connections, and one for each end point that accepts.</summary>
    public int Taken => _openMax - _places.CurrentCount;

    /// <summary>The limit never falls, because the places may be taken. One thread at a time.</summary>
    public void RaiseTo(int limit)
    {
        if (limit - _openMax is > 0 and var further)
        {
            _openMax = limit;
            _ = _places.Release(further);
        }
    }

    /// <summary>Takes the place of one connection. A little ahead of need: those asked to go take a moment to be gone.</summary>
    /// <exception cref="OperationCanceledException">Nobody listens any more.</exception>
    public async ValueTask TakeAsync(CancellationToken end)
    {
        if (_places.CurrentCount < Limits.AcceptRoomMin)
        {
            PendingConnections.AskOldestToGo();
        }

        while (!await _places.WaitAsync(Limits.AcceptPauseMilliseconds, end))
        {
            PendingConnections.AskOldestToGo();
        }
    }

    /// <summary>A connection is closed.</summary>
    public void Return() => _ = _places.Release();
}
