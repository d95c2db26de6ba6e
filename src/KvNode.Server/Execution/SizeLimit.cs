using System.Diagnostics;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Holds the store within the cluster's <c>maxmemory</c>. Beyond it, writes that need space are refused.</summary>
/// <remarks>
/// <para>The leader deletes the keys that the policy names. The deletions go through the log, and each names the revision of its key: a key
/// that has changed since stays. Writers wait when they outrun the deletions by a tenth of the limit.</para>
/// <para>Only a flush tells the exact size. So a measurement holds until the writes since may have used up the room that it found. The next write
/// then waits for a new one. All this happens before the log: no entry depends on a node's file.</para>
/// </remarks>
internal sealed class SizeLimit(Store store, IConsensusEngine engine, Proposer proposer, ServerStats stats)
{
    private const int KeysAtOnce = 1000;

    // A byte of the write buffer takes about so many on disk at most, where pages are half full.
    private const int Growth = 2;

    // Writes may pass the limit by one in so many bytes. Without this, each write close to the limit would cost a flush.
    private const int SlackShare = 100;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan EvictionWaitMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan EvictionPoll = TimeSpan.FromMilliseconds(20);

    private readonly Lock _measuring = new();
    private readonly Lock _gate = new();
    private Task _settling = Task.CompletedTask;
    private int _isBusy;
    private volatile Measurement? _last;

    // Writers have waited for eviction in vain. They are refused at once until there is room.
    private volatile bool _hasGivenUp;

    /// <summary>Writes that need space are refused.</summary>
    public bool IsFull => _last is { IsFull: true } last && last.IsOf(stats.Settings);

    /// <summary><see cref="IsFull"/> may be outdated: a write that needs space should wait for <see cref="SettleAsync"/>. Cheap.</summary>
    public bool IsUnsettled => stats.Settings is { MaxMemoryBytes: > 0 } settings
        && (_last is not { } last || !last.IsOf(settings) || (last is { IsFull: true, HasVictims: true } ? !_hasGivenUp : store.WrittenBytes > last.WrittenBytesMax));

    /// <summary>Looks whether the store is within its limit, and evicts. Once a second; returns at once.</summary>
    public void Check()
    {
        if (Interlocked.Exchange(ref _isBusy, 1) == 0)
        {
            _ = Task.Run(EvictAsync);
        }
    }

    /// <summary>Ends when <see cref="IsFull"/> knows of all writes that were applied before the call. All callers share one measurement.</summary>
    public async Task SettleAsync()
    {
        // The first one may have begun before the caller's last write.
        for (var round = 0; round < 2 && IsUnsettled; round++)
        {
            Task settling;
            lock (_gate)
            {
                settling = _settling = _settling.IsCompleted ? Task.Run(AwaitRoomAsync) : _settling;
            }

            await settling;
        }
    }

    private async Task AwaitRoomAsync()
    {
        var began = Stopwatch.GetTimestamp();
        while (Measure(wantsVictims: false) is not null && _last is { HasVictims: true })
        {
            Check();
            if (!IsFull)
            {
                return;
            }

            if (Stopwatch.GetElapsedTime(began) > EvictionWaitMax)
            {
                _hasGivenUp = true;
                return;
            }

            await Task.Delay(EvictionPoll);
        }
    }

    private async Task EvictAsync()
    {
        try
        {
            while (await EvictExcessAsync())
            {
                // Writers at followers cannot ask for the next round, and would wait for the timer.
                for (var began = Stopwatch.GetTimestamp(); !IsUnsettled && Stopwatch.GetElapsedTime(began) < CheckInterval;)
                {
                    await Task.Delay(EvictionPoll);
                }
            }
        }
        finally
        {
            _ = Interlocked.Exchange(ref _isBusy, 0);
        }
    }

    /// <returns>False when nothing was evicted.</returns>
    private async Task<bool> EvictExcessAsync()
    {
        var hasEvicted = false;
        while (Measure(wantsVictims: true) is { Count: > 0 } victims && engine.Status.Role == RaftRole.Leader && await DeleteAsync(victims))
        {
            hasEvicted = true;
        }

        return hasEvicted;
    }

    /// <param name="wantsVictims">False: it need not draw a new sample if the last one had keys to evict.</param>
    /// <returns>The keys to evict next; null when there is no measurement.</returns>
    private IReadOnlyList<ExpiringKey>? Measure(bool wantsVictims)
    {
        lock (_measuring)
        {
            try
            {
                var (written, settings) = (store.WrittenBytes, ClusterSettings.Of(store));
                var (bytesMax, bytes) = (settings.MaxMemoryBytes, settings.MaxMemoryBytes == 0 ? 0 : FindSize(settings.MaxMemoryBytes));
                var evicts = bytes > bytesMax && settings.Evicts;
                var isKnown = evicts && !wantsVictims && _last is { HasVictims: true } last && last.IsOf(settings);
                var victims = evicts && !isKnown ? FindKeys(settings) : [];
                var hasVictims = isKnown || victims.Count > 0;
                var room = bytesMax - bytes + (settings.Evicts && (bytes <= bytesMax || hasVictims) ? bytesMax * 0.1 : 0);
                var allowed = room < 0 ? 0 : (long)(Math.Max(room, (double)bytesMax / SlackShare) / Growth);
                _last = new Measurement(bytesMax, settings.EvictionPolicy, IsFull: room < 0, hasVictims, written + allowed);
                _hasGivenUp = _hasGivenUp && room < 0;
                return victims;
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                // The node stops, or the disk is full. The node says so itself, and refuses all writes.
                return null;
            }
        }
    }

    /// <summary>The size is known of what has been flushed. So the write buffer is flushed where it could decide; else this is an upper bound.</summary>
    private long FindSize(long bytesMax)
    {
        var bound = (Growth * store.Status.BufferBytes) + store.LiveBytes;
        if (bound <= bytesMax)
        {
            return bound;
        }

        store.Checkpoint();
        return store.LiveBytes;
    }

    /// <summary>About as many keys as take the space beyond the limit. The next look finds out whether they did.</summary>
    private IReadOnlyList<ExpiringKey> FindKeys(ClusterSettings settings)
    {
        var keyBytes = Math.Max(1, store.LiveBytes / Math.Max(1, store.CountKeys()));
        var count = (int)Math.Clamp((store.LiveBytes - settings.MaxMemoryBytes) / keyBytes, 1, KeysAtOnce);
        return new EvictionChoice(store, settings, stats.KeyUses, Random.Shared).Choose(count);
    }

    /// <returns>False when they could not be deleted: another node leads by now.</returns>
    private async Task<bool> DeleteAsync(IReadOnlyList<ExpiringKey> keys)
    {
        var writes = new List<(int Database, byte[] Raw)>(keys.Count);
        foreach (var (database, key, revision) in keys)
        {
            writes.Add((database, CommandArgs.Encode("EVICT"u8.ToArray(), key, CommandNumbers.Text(revision))));
        }

        var deletions = new Deletions(keys.Count);
        deletions.Propose(proposer, writes);
        var deleted = await deletions.Done;
        _ = Interlocked.Add(ref stats.EvictedKeys, deleted);
        return deleted > 0;
    }

    /// <param name="WrittenBytesMax">It holds up to this <see cref="Store.WrittenBytes"/>.</param>
    private sealed record Measurement(long BytesMax, string Policy, bool IsFull, bool HasVictims, long WrittenBytesMax)
    {
        public bool IsOf(ClusterSettings settings) => BytesMax == settings.MaxMemoryBytes && Policy == settings.EvictionPolicy;
    }

    /// <summary>Counts the keys that were deleted.</summary>
    private sealed class Deletions(int count) : OwnReplies
    {
        private readonly TaskCompletionSource<int> _done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _answered;
        private int _deleted;

        public Task<int> Done => _done.Task;

        protected override void Take(ReadOnlySpan<byte> replies, int operations)
        {
            _deleted += replies.Count(":1\r\n"u8);
            _answered += operations;
            if (_answered == count)
            {
                _done.SetResult(_deleted);
            }
        }
    }
}
