using System.Collections.Concurrent;
using System.Diagnostics;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>The thread of a <see cref="SocketLoop"/>: passes over the sockets on which something has happened, and the work after
/// each pass.</summary>
internal sealed class Poller
{
    /// <summary>A pass that takes longer is held up by something.</summary>
    private const int StuckMilliseconds = 50;

    // Only on a poller's thread.
    [ThreadStatic]
    private static Queue<Action>? t_afterPass;

    [ThreadStatic]
    private static long t_passBegan;

    private readonly Epoll _epoll;
    private readonly ConcurrentDictionary<long, PolledSocket> _sockets;
    private readonly byte[] _events = Epoll.NewBuffer();

    // When the pass under way began. 0: the thread sleeps.
    private long _passBegan;
    private int _isEnded;

    public Poller(Epoll epoll, ConcurrentDictionary<long, PolledSocket> sockets)
    {
        _epoll = epoll;
        _sockets = sockets;
        new Thread(Run) { Name = "sockets", IsBackground = true }.Start();
    }

    /// <summary>The caller is on a poller's thread.</summary>
    public static bool IsCurrent => t_afterPass is not null;

    /// <inheritdoc cref="SocketLoop.PassBegan"/>
    public static long PassBegan => t_passBegan;

    /// <inheritdoc cref="SocketLoop.TryRunAfterPass"/>
    public static bool TryRunAfterPass(Action work)
    {
        if (t_afterPass is not { } afterPass)
        {
            return false;
        }

        if (!afterPass.Contains(work))
        {
            afterPass.Enqueue(work);
        }

        return true;
    }

    /// <summary>Ends the thread after its present pass, if that takes too long.</summary>
    /// <returns>True once: the caller puts another one in its place.</returns>
    public bool TryEndIfStuck() => Volatile.Read(ref _passBegan) is not 0 and var began
        && Stopwatch.GetElapsedTime(began).TotalMilliseconds > StuckMilliseconds && Interlocked.Exchange(ref _isEnded, 1) == 0;

    private void Run()
    {
        var afterPass = t_afterPass = new Queue<Action>();
        while (Volatile.Read(ref _isEnded) == 0)
        {
            var count = _epoll.Wait(_events);
            Volatile.Write(ref _passBegan, t_passBegan = Stopwatch.GetTimestamp());
            RunPass(count);
            while (afterPass.TryDequeue(out var work))
            {
                work();
            }

            Volatile.Write(ref _passBegan, 0);
        }
    }

    private void RunPass(int count)
    {
        for (var i = 0; i < count; i++)
        {
            var (key, events) = Epoll.Read(_events, i);
            if (_sockets.TryGetValue(key, out var socket))
            {
                socket.OnEvents(events);
            }
        }
    }
}
