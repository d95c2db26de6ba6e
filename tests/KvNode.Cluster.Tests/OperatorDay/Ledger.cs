using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>Knows the fate of each write, and finds the replies that contradict it. Each write has a key of its own. Any thread.</summary>
/// <remarks>Times are ticks of a counter, so they order the events of all threads.</remarks>
internal sealed class Ledger
{
    private readonly Lock _lock = new();
    private readonly List<Write> _writes = [];
    private long _ticks;
    private volatile string? _firstWrongReply;

    public string? FirstWrongReply => _firstWrongReply;

    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _writes.Count;
            }
        }
    }

    public static string KeyOf(int number) => $"write-{number:d6}";

    public long Tick() => Interlocked.Increment(ref _ticks);

    /// <summary>The acknowledged writes that were sent after this tick, by their numbers.</summary>
    public int[] AcknowledgedSince(long tick)
    {
        lock (_lock)
        {
            return [.. _writes.Where(write => write.IsAcknowledged && write.SentAt > tick).Select(static write => write.Number)];
        }
    }

    public (int Number, string Value) BeginWrite(int bytes)
    {
        lock (_lock)
        {
            var value = Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(bytes / 2));
            _writes.Add(new Write(_writes.Count, value, Tick()));
            return (_writes.Count - 1, value);
        }
    }

    /// <summary>The caller leaves this out if the connection broke. The write may then happen at any time.</summary>
    public void EndWrite(int number, RespValue reply, string node)
    {
        lock (_lock)
        {
            var write = _writes[number];
            if (reply.IsError ? Replies.FateOf(reply) == Fate.Unexpected : reply.Text != "OK")
            {
                NoteWrong($"{node} answers SET {KeyOf(number)} with {reply}");
            }
            else if (write.ReopenedAt == 0 && (!reply.IsError || Replies.FateOf(reply) == Fate.NotExecuted))
            {
                write.IsAcknowledged = !reply.IsError;
                Settle(write, exists: !reply.IsError, $"{node} answered its SET with {reply}");
            }
        }
    }

    /// <param name="reply">To a linearizable read of the key, which was sent after <paramref name="sentAt"/>.</param>
    public void EndRead(int number, long sentAt, RespValue reply, string node)
    {
        lock (_lock)
        {
            var write = _writes[number];
            if (reply.IsError ? Replies.FateOf(reply) == Fate.Unexpected : !reply.IsNull && reply.Text != write.Value)
            {
                NoteWrong($"{node} answers a read of {KeyOf(number)} with {reply}");
            }
            else if (!reply.IsError && sentAt > write.ReopenedAt && (!reply.IsNull || IsAbsenceFinal(write, sentAt)))
            {
                Settle(write, exists: !reply.IsNull, $"{node} answered a read with {(reply.IsNull ? "null" : "the value")}");
            }
        }
    }

    /// <summary>Forgets the fates that the cluster may have lost. The next read of such a key settles it again, for all nodes.</summary>
    /// <param name="mayBeLost">Of a write that was settled at this tick.</param>
    /// <returns>The number of acknowledged writes among them.</returns>
    public int Reopen(Func<long, bool> mayBeLost)
    {
        lock (_lock)
        {
            var now = Tick();
            var reopened = _writes.FindAll(write => mayBeLost(write.Exists is null ? now : write.SettledAt));
            foreach (var write in reopened)
            {
                write.Exists = null;
                write.ReopenedAt = now;
            }

            return reopened.Count(static write => write.IsAcknowledged);
        }
    }

    /// <summary>A write without a reply may still happen. An acknowledged one is in no node's queue, so it never comes back.</summary>
    private static bool IsAbsenceFinal(Write write, long readAt) =>
        (write.Exists is not null && write.SettledAt < readAt) || (write.ReopenedAt > 0 && write.IsAcknowledged);

    private void Settle(Write write, bool exists, string evidence)
    {
        if (write.Exists is null)
        {
            write.Exists = exists;
            write.SettledAt = Tick();
            write.Evidence = evidence;
        }
        else if (write.Exists != exists)
        {
            NoteWrong($"{KeyOf(write.Number)}: {write.Evidence}, and later {evidence}");
        }
    }

    private void NoteWrong(string finding) => _firstWrongReply ??= finding;

    private sealed record Write(int Number, string Value, long SentAt)
    {
        public bool IsAcknowledged { get; set; }

        /// <summary>Null: no reply has told yet.</summary>
        public bool? Exists { get; set; }

        public string Evidence { get; set; } = "";

        public long SettledAt { get; set; }

        public long ReopenedAt { get; set; }
    }
}
