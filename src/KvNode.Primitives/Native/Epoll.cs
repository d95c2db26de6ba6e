using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>The events of Linux: epoll(7), edge triggered.</summary>
internal sealed unsafe class Epoll : SocketEventSource
{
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

    /// <summary>Tells the events of a descriptor until it is closed, beginning with those that have happened already.</summary>
    /// <exception cref="IOException">The kernel has no memory for it.</exception>
    public void Add(int file, long key)
    {
        var item = stackalloc byte[EventBytes];
        Write(new Span<byte>(item, EventBytes), key, SocketEvents.Readable | SocketEvents.Writable | SocketEvents.PeerEnded | (SocketEvents)EPOLLET);
        using var poll = new Descriptor(_file);
        if (ControlPointer(poll.Number, EPOLL_CTL_ADD, file, item) != 0)
        {
            throw new IOException("the socket cannot be polled", new Win32Exception(Marshal.GetLastSystemError()));
        }
    }

    public override void Wake()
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

    public override void Dispose()
    {
        _wakeUp.Dispose();
        _file.Dispose();
    }

    public override int Wait(byte[] buffer, int timeoutMs)
    {
        fixed (byte* events = buffer)
        {
            return Math.Max(0, WaitPointer((int)_file.DangerousGetHandle(), events, EventsMax, timeoutMs));
        }
    }
}
