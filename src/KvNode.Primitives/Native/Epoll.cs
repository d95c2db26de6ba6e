using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Events of file descriptors, each told once when it happens: epoll(7), edge triggered. Any thread.</summary>
internal sealed unsafe class Epoll : IDisposable
{
    /// <summary>The key of the event that <see cref="Wake"/> causes.</summary>
    public const long WakeKey = 0;

    private const int EventsMax = 256;

    private static readonly int DataOffset = LinuxAbi.Current.offsetof_epoll_event__data;
    private static readonly int EventBytes = LinuxAbi.Current.sizeof_epoll_event;

    private static readonly delegate* unmanaged<int, int> CreatePointer = (delegate* unmanaged<int, int>)Libc.Export("epoll_create1");

    private static readonly delegate* unmanaged<int, int, int, byte*, int> ControlPointer =
        (delegate* unmanaged<int, int, int, byte*, int>)Libc.Export("epoll_ctl");

    private static readonly delegate* unmanaged<int, byte*, int, int, int> WaitPointer =
        (delegate* unmanaged<int, byte*, int, int, int>)Libc.Export("epoll_wait");

    private static readonly delegate* unmanaged<uint, int, int> CreateEventPointer = (delegate* unmanaged<uint, int, int>)Libc.Export("eventfd");

    private static readonly delegate* unmanaged<int, ulong, int> WriteEventPointer = (delegate* unmanaged<int, ulong, int>)Libc.Export("eventfd_write");

    private readonly SafeFileHandle _file = new(CreatePointer(EPOLL_CLOEXEC), ownsHandle: true);

    // Each write is an edge, so nobody reads it.
    private readonly SafeFileHandle _wakeUp = new(CreateEventPointer(0, EFD_CLOEXEC | EFD_NONBLOCK), ownsHandle: true);

    /// <exception cref="IOException">The kernel has no room for it.</exception>
    public Epoll() => Add((int)_wakeUp.DangerousGetHandle(), WakeKey);

    [Flags]
    public enum Events : uint
    {
        None = 0,
        Readable = EPOLLIN,
        Writable = EPOLLOUT,
        Failed = EPOLLERR,
        Ended = EPOLLHUP,
        PeerEnded = EPOLLRDHUP,
        EdgeTriggered = EPOLLET,
    }

    /// <summary>Tells the events of a descriptor until it is closed, beginning with those that have happened already.</summary>
    /// <exception cref="IOException">The kernel has no memory for it.</exception>
    public void Add(int file, long key)
    {
        var item = stackalloc byte[EventBytes];
        *(Events*)item = Events.Readable | Events.Writable | Events.PeerEnded | Events.EdgeTriggered;
        *(long*)(item + DataOffset) = key;
        using var poll = new Descriptor(_file);
        if (ControlPointer(poll.Number, EPOLL_CTL_ADD, file, item) != 0)
        {
            throw new IOException("the socket cannot be polled", new Win32Exception(Marshal.GetLastSystemError()));
        }
    }

    /// <summary>Ends one <see cref="Wait"/>, the present one or the next.</summary>
    public void Wake()
    {
        try
        {
            using var wakeUp = new Descriptor(_wakeUp);
            _ = WriteEventPointer(wakeUp.Number, 1);
        }
        catch (ObjectDisposedException)
        {
            // Nobody waits any more.
        }
    }

    /// <summary>No <see cref="Wait"/> may overlap or follow it.</summary>
    public void Dispose()
    {
        _wakeUp.Dispose();
        _file.Dispose();
    }

    /// <summary>Room for what one thread waits for.</summary>
    public static byte[] NewBuffer() => new byte[EventsMax * EventBytes];

    /// <summary>Sleeps until something happens.</summary>
    /// <returns>The count of events, for <see cref="Read"/>. 0: a signal woke the thread.</returns>
    public int Wait(byte[] buffer, bool mayBlock = true)
    {
        fixed (byte* events = buffer)
        {
            return Math.Max(0, WaitPointer((int)_file.DangerousGetHandle(), events, EventsMax, mayBlock ? -1 : 0));
        }
    }

    public static (long Key, Events Events) Read(byte[] buffer, int index)
    {
        var item = buffer.AsSpan(index * EventBytes, EventBytes);
        return (MemoryMarshal.Read<long>(item[DataOffset..]), MemoryMarshal.Read<Events>(item));
    }
}
