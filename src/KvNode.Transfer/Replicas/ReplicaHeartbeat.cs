using KvNode.Raft;

namespace KvNode.Transfer.Replicas;

/// <summary>Brings into the log what only the replicas of the nodes need: the beginning of their stream, a sign of life, and deletions of keys
/// that have expired.</summary>
internal sealed class ReplicaHeartbeat(IConsensusEngine engine, Proposer proposer, ReplicaStream stream)
{
    private long _askedAtMs;
    private long _grewAtMs;
    private long _end;
    private int _deletions;

    /// <summary>Lets the stream begin, if there is none, and completes when this node has applied that.</summary>
    /// <returns>False when the log has not taken it.</returns>
    public async Task<bool> BeginAsync()
    {
        _askedAtMs = Environment.TickCount64;
        return await OwnReply.ToAsync(proposer, "*1\r\n$8\r\nREPLICAS\r\n"u8) is [(byte)':', ..];
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        if (stream.Backlog is not { } backlog)
        {
            return;
        }

        var now = Environment.TickCount64;
        if (backlog.End != _end)
        {
            (_end, _grewAtMs) = (backlog.End, now);
        }

        if (stream.Replicas.All.Count > 0
            && ((now - _grewAtMs >= Limits.ReplicaSilenceMilliseconds && now - _askedAtMs >= Limits.ReplicaSilenceMilliseconds / 2)
                || now - _askedAtMs >= Limits.ReplicaLingerMilliseconds / 4))
        {
            _ = BeginAsync();
        }

        if (engine.Status.Role == RaftRole.Leader && Volatile.Read(ref _deletions) == 0)
        {
            DeleteExpired();
        }
    }

    /// <summary>Tells the replicas of the next expired keys.</summary>
    private void DeleteExpired()
    {
        var keys = stream.Expired.Some(Limits.ExpiredKeysMax);
        if (keys.Count == 0)
        {
            return;
        }

        var writes = new List<(int Database, byte[] Raw)>(keys.Count);
        foreach (var (database, key) in keys)
        {
            writes.Add((database, CommandArgs.Encode("EXPIRED"u8.ToArray(), key)));
        }

        Volatile.Write(ref _deletions, keys.Count);
        new Deletions(this).Propose(proposer, writes);
    }

    /// <summary>Counts the replies. After the last one the next keys may go.</summary>
    private sealed class Deletions(ReplicaHeartbeat keeper) : OwnReplies
    {
        protected override void Take(ReadOnlySpan<byte> replies, int operations)
        {
            if (Interlocked.Add(ref keeper._deletions, -operations) == 0 && replies.StartsWith(":"u8))
            {
                // Not here: the thread that delivers replies has others to deliver.
                _ = ThreadPool.UnsafeQueueUserWorkItem(static keeper => keeper.DeleteExpired(), keeper, preferLocal: false);
            }
        }
    }
}
