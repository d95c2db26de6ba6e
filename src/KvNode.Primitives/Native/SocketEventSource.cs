using System.Runtime.InteropServices;
using static KvNode.Native.Linux;

namespace KvNode.Native;

[Flags]
internal enum SocketEvents : uint
{
    None = 0,
    Readable = EPOLLIN,
    Writable = EPOLLOUT,
    Failed = EPOLLERR,
    Ended = EPOLLHUP,
    PeerEnded = EPOLLRDHUP,
}

/// <summary>The events of a loop's sockets, each told once when it happens. Any thread.</summary>
internal abstract class SocketEventSource : IDisposable
{
    /// <summary>The key of the event that <see cref="Wake"/> causes.</summary>
    public const long WakeKey = 0;

    protected const int EventsMax = 256;

    // A buffer holds events in the form that the kernel gives them.
    protected static readonly int DataOffset = LinuxAbi.Current.offsetof_epoll_event__data;
    protected static readonly int EventBytes = LinuxAbi.Current.sizeof_epoll_event;

    /// <exception cref="IOException">The kernel has no room for it.</exception>
    public static SocketEventSource Create() => Platform.IsPortable ? new EventQueue() : new Epoll();

    /// <summary>Room for what one thread waits for.</summary>
    public static byte[] NewBuffer() => new byte[EventsMax * EventBytes];

    public static (long Key, SocketEvents Events) Read(byte[] buffer, int index)
    {
        var item = buffer.AsSpan(index * EventBytes, EventBytes);
        return (MemoryMarshal.Read<long>(item[DataOffset..]), MemoryMarshal.Read<SocketEvents>(item));
    }

    /// <summary>Sleeps until something happens.</summary>
    /// <param name="timeoutMs"><see cref="Timeout.Infinite"/>: no limit.</param>
    /// <returns>The count of events, for <see cref="Read"/>. 0: the time is over, or a signal woke the thread.</returns>
    public abstract int Wait(byte[] buffer, int timeoutMs);

    /// <summary>Ends one <see cref="Wait"/>, the present one or the next.</summary>
    public abstract void Wake();

    /// <summary>No <see cref="Wait"/> may overlap or follow it.</summary>
    public abstract void Dispose();

    protected static void Write(Span<byte> item, long key, SocketEvents events)
    {
        MemoryMarshal.Write(item, events);
        MemoryMarshal.Write(item[DataOffset..], key);
    }
}
