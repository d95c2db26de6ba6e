namespace KvNode.Native;

/// <summary>The twin of <see cref="Epoll"/>: a queue that the sockets' own tasks fill.</summary>
internal sealed class EventQueue : SocketEventSource
{
    private readonly Queue<(long Key, SocketEvents Events)> _events = new();

    public void Add(long key, SocketEvents events)
    {
        lock (_events)
        {
            _events.Enqueue((key, events));
            Monitor.Pulse(_events);
        }
    }

    public override void Wake() => Add(WakeKey, SocketEvents.Readable);

    public override int Wait(byte[] buffer, int timeoutMs)
    {
        lock (_events)
        {
            if (timeoutMs != 0 && _events.Count == 0)
            {
                _ = Monitor.Wait(_events, timeoutMs);
            }

            var count = 0;
            for (; count < EventsMax && _events.TryDequeue(out var next); count++)
            {
                Write(buffer.AsSpan(count * EventBytes), next.Key, next.Events);
            }

            return count;
        }
    }

    public override void Dispose()
    {
        // The queue holds no handle of the system.
    }
}
