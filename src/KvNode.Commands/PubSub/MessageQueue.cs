namespace KvNode.Commands.PubSub;

/// <summary>Messages that wait for the thread pool. It works on them in their order, one thread at a time, while there are any.</summary>
internal abstract class MessageQueue<T> : INodeWorkItem
{
    private readonly Lock _lock = new();
    private List<T> _waiting = [];
    private List<T> _taken = [];
    private bool _isRunning;
    private long _waitingBytes;

    /// <summary>Of messages that are not delivered yet.</summary>
    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    NodeScope INodeWorkItem.Scope { get; } = NodeScope.Current;

    void INodeWorkItem.Run()
    {
        while (TakeWaiting())
        {
            Deliver(_taken);
            foreach (var message in _taken)
            {
                _ = Interlocked.Add(ref _waitingBytes, -SizeOf(message));
                End(message);
            }

            _taken.Clear();
        }
    }

    /// <summary>Takes messages over. Any thread.</summary>
    protected void Add(ReadOnlySpan<T> messages)
    {
        lock (_lock)
        {
            foreach (var message in messages)
            {
                if (IsWanted(message))
                {
                    _ = Interlocked.Add(ref _waitingBytes, SizeOf(message));
                    _waiting.Add(message);
                }
            }

            if (_isRunning || _waiting.Count == 0)
            {
                return;
            }

            _isRunning = true;
        }

        NodeWork.Queue(this);
    }

    /// <summary>Looks whether there is room for a message. False: it is left out.</summary>
    protected abstract bool IsWanted(T message);

    protected abstract int SizeOf(T message);

    protected abstract void Deliver(List<T> messages);

    /// <summary>The message has been delivered.</summary>
    protected virtual void End(T message)
    {
    }

    private bool TakeWaiting()
    {
        lock (_lock)
        {
            (_taken, _waiting) = (_waiting, _taken);
            return _isRunning = _taken.Count > 0;
        }
    }
}
