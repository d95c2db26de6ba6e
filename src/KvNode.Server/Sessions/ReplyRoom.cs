namespace KvNode.Server.Sessions;

/// <summary>The memory for long replies of writes. Such a write reserves its part before it enters the log, and keeps it until its client has
/// taken the reply. Otherwise the node would have to drop a client whose GETDEL has run. Any thread.</summary>
/// <param name="bytesMax">A longer reply is admitted alone.</param>
internal sealed class ReplyRoom(long bytesMax, TimeSpan patience)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<(long Bytes, TaskCompletionSource Admitted)> _waiting = [];
    private long _bytes;
    private long _releases;

    public static ReadOnlySpan<byte> Refusal => "TRYAGAIN The command was not executed: other clients have not read their long replies, which fill the node's memory"u8;

    /// <summary>These name long values and return short replies, as a script does that sets bits of a bitmap. They need no room.</summary>
    public ShortScripts Scripts { get; } = new();

    /// <summary>Writes are admitted in the order of their arrival. Pair with <see cref="Release"/> after success.</summary>
    /// <returns>False: the client is gone, or no other client has finished its reply for a long time.</returns>
    public async Task<bool> TryReserveAsync(long bytes, CancellationToken gone)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        LinkedListNode<(long, TaskCompletionSource)> place;
        lock (_lock)
        {
            place = _waiting.AddLast((bytes, admitted));
            Admit();
        }

        for (var seen = -1L; !admitted.Task.IsCompleted && seen != Volatile.Read(ref _releases);)
        {
            seen = Volatile.Read(ref _releases);
            await admitted.Task.WaitAsync(patience, gone).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
        }

        lock (_lock)
        {
            if (!admitted.Task.IsCompleted)
            {
                _waiting.Remove(place);
                Admit();
            }

            return admitted.Task.IsCompleted;
        }
    }

    public void Release(long bytes)
    {
        using var locked = _lock.EnterScope();
        _bytes -= bytes;
        _releases++;
        Admit();
    }

    // Under the lock.
    private void Admit()
    {
        while (_waiting.First is { Value: var first } && (_bytes == 0 || _bytes + first.Bytes <= bytesMax))
        {
            _waiting.RemoveFirst();
            _bytes += first.Bytes;
            first.Admitted.SetResult();
        }
    }
}
