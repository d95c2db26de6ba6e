using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Holds the store within the cluster's <c>maxmemory</c>. Beyond it, writes that need space are refused.</summary>
/// <remarks>
/// The leader deletes the keys that the policy names. The deletions go through the log, and each names the revision of its key: a key
/// that has changed since stays. Writes are then refused only when there is no such key, or when they
/// outrun the deletions by a tenth of the limit.
/// </remarks>
internal sealed class SizeLimit(Store store, IConsensusEngine engine, Proposer proposer, ServerStats stats)
{
    private const int KeysAtOnce = 1000;
    private int _isBusy;

    // The limit that the store was beyond; -1 for none. Another one may have been set since.
    private long _exceeded = -1;

    /// <summary>Writes that need space are refused.</summary>
    public bool IsFull => Volatile.Read(ref _exceeded) is >= 0 and var exceeded && exceeded == stats.Settings.MaxMemoryBytes;

    /// <summary>Looks whether the store is within its limit. Once a second; returns at once.</summary>
    public void Check()
    {
        if (Interlocked.Exchange(ref _isBusy, 1) == 0)
        {
            _ = Task.Run(HoldAsync);
        }
    }

    private async Task HoldAsync()
    {
        try
        {
            var settings = ClusterSettings.Of(store);
            while (IsBeyond(settings.MaxMemoryBytes) && settings.Evicts)
            {
                var left = FindKeys(settings);
                SetFull(settings, left.Count == 0 || store.LiveBytes > settings.MaxMemoryBytes / 10 * 11);
                if (left.Count == 0 || engine.Status.Role != RaftRole.Leader || !await DeleteAsync(left))
                {
                    return;
                }

                settings = ClusterSettings.Of(store);
            }

            SetFull(settings, IsBeyond(settings.MaxMemoryBytes));
        }
        catch (IOException)
        {
            // The disk is full. The node says so itself, and refuses all writes.
        }
        finally
        {
            _ = Interlocked.Exchange(ref _isBusy, 0);
        }
    }

    private void SetFull(ClusterSettings settings, bool isFull) => Volatile.Write(ref _exceeded, isFull ? settings.MaxMemoryBytes : -1);

    /// <summary>The size is known of what has been flushed. So the write buffer is flushed where it could decide.</summary>
    private bool IsBeyond(long bytesMax)
    {
        if (bytesMax == 0)
        {
            return false;
        }

        var buffered = store.Status.BufferBytes;
        if (buffered > 0 && store.LiveBytes + buffered > bytesMax)
        {
            store.Checkpoint();
        }

        return store.LiveBytes > bytesMax;
    }

    /// <summary>About as many keys as take the space beyond the limit. The next look finds out whether they did.</summary>
    private IReadOnlyList<ExpiringKey> FindKeys(ClusterSettings settings)
    {
        var keyBytes = Math.Max(1, store.LiveBytes / Math.Max(1, store.CountKeys()));
        var count = (int)Math.Clamp((store.LiveBytes - settings.MaxMemoryBytes) / keyBytes, 1, KeysAtOnce);
        return new EvictionChoice(store, settings, stats.KeyUses, Random.Shared).Choose(count, keyBytes);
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
