using System.Collections.Concurrent;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>
/// One thread polls all sockets and runs, in place, the code that waits for them: no hand-over between a byte's arrival and its
/// command. .NET's own poller does the same, but tries to receive before each wait.
/// </summary>
/// <remarks>Code that waits for a socket must not block. Only the work after a pass may be held up by a disk now and then: see
/// <see cref="ReplaceIfStuck"/>.</remarks>
public sealed class SocketLoop
{
    /// <summary>Set to <c>dotnet</c>, it leaves the sockets to .NET, for tests of that way.</summary>
    private const string Switch = "KVNODE_POLLER";

    private readonly Epoll _epoll = new();
    private readonly ConcurrentDictionary<long, PolledSocket> _sockets = new();
    private Poller _poller;
    private long _lastKey;

    private SocketLoop() => _poller = new Poller(_epoll, _sockets);

    /// <summary>The process's loop. Null where .NET polls the sockets.</summary>
    internal static SocketLoop? Shared { get; } =
        OperatingSystem.IsLinux() && Environment.GetEnvironmentVariable(Switch) != "dotnet" ? new SocketLoop() : null;

    /// <summary>Stopwatch's time when the loop learned of the bytes that it deals with now. 0: the caller is not on the loop's thread.</summary>
    public static long PassBegan => Poller.PassBegan;

    /// <summary>Runs work once, as soon as all that has arrived by now is dealt with.</summary>
    /// <returns>False: the caller is not on the loop's thread.</returns>
    public static bool TryRunAfterPass(Action work) => Poller.TryRunAfterPass(work);

    /// <summary>Before work that takes long: goes on with a thread of the pool, if the caller is on the loop's.</summary>
    public static ValueTask LeaveAsync() => Poller.IsCurrent ? YieldAsync() : default;

    /// <summary>Another thread goes on with the polling when the present one is held up. To be called now and then, by one thread
    /// or by several.</summary>
    public static void ReplaceIfStuck()
    {
        if (Shared is { } loop && Volatile.Read(ref loop._poller).TryEndIfStuck())
        {
            Volatile.Write(ref loop._poller, new Poller(loop._epoll, loop._sockets));
        }
    }

    /// <returns>The key for <see cref="Remove"/>.</returns>
    /// <exception cref="IOException">The kernel has no memory for it.</exception>
    internal long Add(PolledSocket socket, int file)
    {
        // A descriptor's number is used again, and an event of the one before may still be on its way.
        var key = Interlocked.Increment(ref _lastKey);
        _sockets[key] = socket;
        try
        {
            _epoll.Add(file, key);
            return key;
        }
        catch
        {
            Remove(key);
            throw;
        }
    }

    internal void Remove(long key) => _ = _sockets.TryRemove(key, out _);

    private static async ValueTask YieldAsync() => await Task.Yield();
}
